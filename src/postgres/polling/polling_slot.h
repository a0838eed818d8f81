// Decides whether a polling pipeline must stand by because the slot named in source.slot exists.
//
// `outrider change-over` switches from polling to WAL mode by creating that slot. A polling relay
// then stops polling, and reports ready only while another relay evidently streams its tables from
// the slot. A slot does not record its tables, so they are inferred from the publications. The
// relay and `outrider doctor` both use this. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/result.h"
#include "config/config.h"
#include "core/route/table_rule.h"
#include "postgres/client/query_result.h"

namespace outrider {

enum class PollingSlot : std::uint8_t {
  none,
  foreign,  ///< The slot cannot stream any of the outbox tables, so polling continues.
  relayed,  ///< The slot is active, and the pipeline's publication has the tables.
  unread,
  unclear,  ///< The slot is active, but its consumer may not be reading the outbox tables.
};

/// Returns the query for the slot's state and the tables' publications. It locks no table.
std::string polling_slot_sql(const TableRule& rule, const SourceConfig& source);
PollingSlot take_polling_slot(const QueryResult& rows);

/// Returns an error if this slot state means that the outbox rows may be going undelivered.
std::optional<Error> polling_slot_trouble(PollingSlot slot, const SourceConfig& source);
/// Returns the log message for a slot state that is not an error.
std::string polling_slot_news(PollingSlot slot, const SourceConfig& source);

}  // namespace outrider
