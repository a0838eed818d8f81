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
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/route/event_filter.h"
#include "postgres/client/notes.h"
#include "postgres/client/query_result.h"
#include "postgres/polling/bookkeeping.h"
#include "postgres/polling/due_time.h"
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
  ColumnTraits order;  ///< source.polling.order_by, or what stands in for its default.
  std::optional<ColumnTraits> serial;  ///< Orders rows that are equal in `order`.
  std::optional<ColumnTraits> time;    ///< When a row was written.
  std::optional<DueTime> due;
  Bookkeeping book;
  std::string shape;  ///< The value of table_shape_sql() for these columns and indexes.
  FilterConfig filter;
  TypePlace type_place;  ///< Only with a filter.

  /// The SQL condition that a row is selected, due and not processed. No other row is touched.
  std::string waits(std::string_view row = {}) const;
  /// The SQL for a time column of this table, converted from its zone if that is known.
  std::string instant_sql(const ColumnTraits& column, std::string_view row = {}) const;
  /// The SQL for the `time` of the row `o`, which is NULL if the table has none.
  std::string time_sql() const;
  /// The SQL for the OID of the table that has its name now.
  std::string oid_sql() const;

  /// No two rows have the same `order`, and it is a whole number.
  bool exact_order() const { return order.is_integer() && (order.is_serial || order.is_unique); }
  /// No column tells the order of rows that are equal in `order`.
  bool has_ties() const { return !exact_order() && !(serial && serial->counts()); }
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

/// An expression that changes with the columns and indexes of the table that has this OID.
std::string table_shape_sql(const std::string& oid);

std::string polled_table_sql(const QualifiedName& name);
/// Both take the `rows` of polled_table_sql().
std::vector<ColumnTraits> take_column_traits(const QueryResult& rows);
Result<PolledTable> take_polled_table(const QueryResult& rows, const QualifiedName& name,
                                      const PipelineConfig& pipeline);
/// Fails if a clean-up is configured and no column tells a sent row's age.
Result<> check_polled_cleanup(const PolledTable& table, const CleanupConfig& cleanup);
/// For a command that has to tell sent rows from waiting ones.
Result<> check_has_marks(const PolledTable& table, std::string_view command);

/// The partial indexes of the rows that wait: all in their order, the refused ones by their key,
/// and all by their due time.
enum class PollingIndex : std::uint8_t { pending, refused, due };

struct PollingFacts {
  int backend_pid = 0;
  bool in_recovery = false;
  bool may_mark = false;     ///< Or delete, as the policy is.
  bool has_index = false;    ///< Of what is not processed.
  bool has_refused = false;  ///< Of what was refused.
  bool has_due = false;      ///< Of what is not processed, by its due time.
  bool hides_rows = false;   ///< Row security, from this role.
  bool may_note = false;     ///< outrider.polling_refusals is there, and may be used.
  bool keeps_owners = false;  ///< The same for outrider.owners.
  bool keeps_discards = false;  ///< And for outrider.discards.
  bool has_emit_message = false;
  bool emit_deletes = false;  ///< outrider.emit() deletes its rows from this table at once.
  bool may_identify = false;  ///< The role may read the system identifier.
  bool is_utf8 = true;        ///< The database can store any character.
  std::string database;       ///< Tells the database from others, however the dsn spells it.
  std::string role;           ///< Set if it lacks a grant.
  /// The table itself, and its ancestors and descendants, which share rows with it.
  std::vector<QualifiedName> relatives;
};

/// Gives a row for each of the relatives, or none if the table is gone.
std::string polling_facts_sql(const PolledTable& table, const SourceConfig& source);
PollingFacts take_polling_facts(const QueryResult& rows);
/// A query with a row if the table has such an index, under any name.
std::string polling_index_present_sql(const PolledTable& table, PollingIndex index);
/// The part of CREATE INDEX behind the table's name.
std::string polling_index_definition(const PolledTable& table, PollingIndex index);

/// The error of a server on which no table can be polled.
Error standby_error();
/// For an error whose message does not name the table. Those of this file do.
Error naming_table(Error error, const QualifiedName& table);
/// What keeps the table from being polled.
Result<> judge_polling(const PolledTable& table, const PollingFacts& facts,
                       const SourceConfig& source);
/// The code of a warning of a missing index.
inline constexpr char kNoIndex[] = "NO_INDEX";
/// What people should know although it works; each with a hint.
std::vector<Error> polling_warnings(const PolledTable& table, const PollingFacts& facts,
                                    const SourceConfig& source);

/// The channel of sql/outbox_notify.sql.
inline constexpr char kPollingChannel[] = "outrider";

}  // namespace outrider
