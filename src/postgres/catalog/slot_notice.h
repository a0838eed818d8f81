// A relay's notice to the clean-up of other pipelines, which says what its slot's position is
// worth.
//
// A slot that was recreated or advanced looks like one that was read. Only its relay knows better,
// and that relay may run elsewhere, with its checkpoint in Kafka. So it holds three shared advisory
// locks whose keys carry the notice: every role sees them, and they need no grant or table. The
// keys include the walsender's pid, so a notice ends with its stream. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/lsn.h"
#include "config/config.h"

namespace outrider {

struct SlotNotice {
  Lsn since;                    ///< The relay has missed no row after this position.
  std::uint32_t selection = 0;  ///< Its selection_digest().

  bool operator==(const SlotNotice&) const = default;
};

/// Changes with the tables and the filter.
std::uint32_t selection_digest(const OutboxConfig& outbox);

/// Replaces the session's notice, or withdraws it.
std::string post_notice_sql(const std::optional<SlotNotice>& notice, int walsender_pid);
/// An expression, for take_notice(), of the slot with the alias `s`.
std::string read_notice_sql();
std::optional<SlotNotice> take_notice(std::string_view text);

}  // namespace outrider
