// Warnings for set-ups that run but do not publish what the application intends.
//
// WAL mode, polling mode and `outrider doctor` share these checks. Each warning includes a hint on
// how to fix it. Pure. Thread: any.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "postgres/preflight/preflight_judge.h"

namespace outrider {

inline constexpr std::uint32_t kOidOid = 26;

/// Warns if outrider.emit_message() is installed and the pipeline skips its messages untold.
std::optional<Error> skipped_messages_warning(bool installed, const SourceConfig& source,
                                              const OutboxConfig& outbox, const RouteConfig& route);

/// Warns if the payload column has type oid, as Hibernate maps a @Lob. Such a column holds only a
/// reference to the large object, not its content. A written outbox.payload_encoding accepts that.
std::optional<Error> large_object_warning(const QualifiedName& table,
                                          std::span<const Column> columns,
                                          const OutboxConfig& outbox, const RouteConfig& route);

std::vector<Error> event_warnings(const Case& known);

}  // namespace outrider
