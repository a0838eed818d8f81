// Event warnings: set-ups that run, and yet do not send what the application means to send.
//
// Judged alike by the stream's preflight, polling and doctor. Each has a hint. Pure. Thread: any.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "postgres/preflight/preflight_judge.h"

namespace outrider {

/// outrider.emit_message() is installed, and this pipeline passes over its messages.
std::optional<Error> skipped_messages_warning(bool installed, const SourceConfig& source,
                                              const OutboxConfig& outbox, const RouteConfig& route);

/// The payload is of type oid, which is what Hibernate makes of a @Lob.
std::optional<Error> large_object_warning(const QualifiedName& table,
                                          std::span<const Column> columns,
                                          const OutboxConfig& outbox, const RouteConfig& route);

std::vector<Error> event_warnings(const Case& known);

}  // namespace outrider
