// SQL for outrider.discards, which remembers the events that an operator has given up.
//
// A dead letter has a receipt too, so only this table tells a discarded event from a delivered one.
// Its rows therefore never expire. The columns `table_name` and `sent_at` are absent until `init`
// has added them, so the statements go through JSON where they can. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/config.h"
#include "core/route/table_rule.h"
#include "postgres/client/query_result.h"

namespace outrider {

struct Discard {
  std::string table;
  std::string event_id;
  std::int64_t time_ms = 0;
  /// False if `table` is none of the pipeline's, as after a rename. It may then concern any.
  bool is_placed = true;
  bool is_resent = false;  ///< The event was delivered all the same, from its row.
};

struct EventName {
  std::string table;
  std::string event_id;
};

/// The database that has the pipeline's discards.
const SecretText& discards_dsn(const PipelineConfig& config);

/// What the session's role finds in the database.
struct DiscardAccess {
  bool exists = false;
  bool is_readable = false;
  bool takes_resends = false;
  bool has_letters = false;  ///< The role may read outrider.dead_letters.

  static std::string sql();
  static DiscardAccess of(const QueryResult& rows);
};

/// An INSERT of the result of `rows`, a query whose columns are named as the table's.
std::string keep_discards_sql(std::string_view rows);

/// A condition on the column `event_id` of the discards or the dead letters.
std::string has_event_id_sql(const std::vector<std::string>& ids);

inline constexpr std::size_t kDiscardsPerPage = 1'000;
/// A page of the discards that meet `condition`. The column `rest` of its last row is a condition
/// for the following pages.
std::string discards_page_sql(const std::string& slot, std::string_view condition);
std::vector<Discard> take_discards(const QueryResult& rows, const TableRule& tables);

/// Notes that these events were delivered, for those that were discarded. With `of_letters` it also
/// does so for dead letters, in case they are discarded later.
std::string note_resends_sql(const std::string& slot, const std::vector<EventName>& events,
                             bool of_letters);

}  // namespace outrider
