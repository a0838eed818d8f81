// PolledTable: the outbox table that `source.mode: polling` reads, and whether it has what that
// needs.
//
// Pure: two statements out, their rows in, judged alike by the relay, preflight and doctor. Errors
// are `configuration` and hold the statement that repairs the table. What costs only speed is a
// warning. Thread: any.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "outrider/base/result.h"
#include "outrider/config/config.h"
#include "postgres/client/notes.h"
#include "postgres/client/query_result.h"
#include "postgres/snapshot/table_pages.h"

namespace outrider {

struct PolledTable {
  PagedTable table;
  std::optional<std::size_t> key;  ///< Of `table.columns`: what order is kept by.
  std::size_t id = 0;              ///< The event's id.
  std::optional<std::size_t> event_type;
  /// Where these are inside a JSON column: the names that lead to them.
  std::vector<std::string> key_members;
  std::vector<std::string> event_type_members;
  bool exact_order = false;     ///< No two rows have the same `order_by`.
  bool has_created_at = false;  ///< As a time.
  bool has_last_error = false;
  /// Refusals are noted in the row itself; else in outrider.polling_refusals, for a table that has
  /// no columns for them.
  bool notes_refusals = true;

  bool key_is_column() const { return key && key_members.empty(); }
  /// What the index of the refused rows begins with.
  std::string refused_index_column() const {
    return key_is_column() ? table.columns[*key].name : "attempts";
  }
  /// SQL can take a member only from jsonb without failing on some row, and so on every batch.
  bool hides_key() const {
    return key && !key_members.empty() && table.columns[*key].type_oid != kJsonbOid;
  }
};

/// `rows` of paged_tables_sql() for the one table.
Result<PolledTable> take_polled_table(const QueryResult& rows, const QualifiedName& name,
                                      const SourceConfig& source, const OutboxConfig& outbox,
                                      const RouteConfig& route);

struct PollingFacts {
  int backend_pid = 0;
  bool in_recovery = false;
  bool may_mark = false;     ///< Or delete, as the policy is.
  bool has_index = false;    ///< Of what is not processed.
  bool has_refused = false;  ///< Of what was refused.
  bool is_notified = false;  ///< A trigger wakes the relays.
  bool hides_rows = false;   ///< Row security, from this role.
  bool may_note = false;     ///< outrider.polling_refusals is there, and may be used.
  std::optional<std::int64_t> sequence_cache;
  bool has_emit_message = false;
  bool may_identify = false;  ///< The role may read the system identifier.
  bool slot_exists = false;  ///< The log is relayed, so nobody may poll.
};

std::string polling_facts_sql(const PolledTable& table, const SourceConfig& source);
PollingFacts take_polling_facts(const QueryResult& rows);
/// What keeps the table from being polled.
Result<> judge_polling(const PolledTable& table, const PollingFacts& facts,
                       const SourceConfig& source);
/// What people should know although it works; each with a hint.
std::vector<Error> polling_warnings(const PolledTable& table, const PollingFacts& facts,
                                    const SourceConfig& source);

/// The channel of sql/outbox_notify.sql.
inline constexpr char kPollingChannel[] = "outrider";

}  // namespace outrider
