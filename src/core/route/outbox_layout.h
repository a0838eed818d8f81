// Outbox layouts: which column of a table is what, by mapping or recognised by the columns' names.
//
// Pure functions, shared by the mapper (each layout seen in the stream) and by preflight (the table
// as the catalogue has it), so that both judge alike.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/model/change.h"

namespace outrider {

/// `column->member->member`. No members: `column->$`, the column's text as JSON.
struct ColumnPath {
  std::string column;
  std::vector<std::string> members;
};

/// Nothing for a plain name, or a malformed path.
std::optional<ColumnPath> parse_column_path(std::string_view text);

/// Of a header or a member of the envelope: the given name, else the last one in its path.
std::string sent_name(const HeaderColumn& sent);

/// A member of the JSON object in a column, or in an earlier member.
struct JsonMember {
  std::size_t source = 0;
  std::optional<std::string> name;  ///< Nothing: the object itself.
  std::string label;                ///< For errors.
};

/// Indexes into the table's columns, and past those into `members`.
struct OutboxLayout {
  std::size_t column_count = 0;
  std::vector<JsonMember> members;
  std::size_t id = 0;                       ///< Never a member: SQL finds rows by it.
  std::optional<std::size_t> aggregate_id;  ///< Absent with outbox.key: none.
  std::size_t payload = 0;
  std::optional<std::size_t> event_type;
  std::optional<std::size_t> aggregate_type;
  std::optional<std::size_t> route_by;  ///< Absent with one fixed topic.
  std::optional<std::size_t> timestamp;
  std::optional<std::size_t> partition;
  std::optional<std::size_t> trace_context;
  std::optional<std::size_t> header_object;
  /// The column `headers` of init's own table. The relay runs without it, so used() lacks it.
  std::optional<std::size_t> default_header_object;
  /// As many as OutboxConfig::headers and ::envelope; nothing where a missing column is ignored.
  std::vector<std::optional<std::size_t>> headers;
  std::vector<std::optional<std::size_t>> envelope;

  /// Every column that a record is made from, each once.
  std::vector<std::size_t> used() const;
  /// The table's column that is or holds `index`, and the names that lead from there to it.
  std::size_t column_of(std::size_t index) const;
  std::vector<std::string> members_to(std::size_t index) const;
};

/// Errors are `configuration` and name every column that is missing and the columns there are.
Result<OutboxLayout> find_outbox_layout(std::span<const Column> columns, const OutboxConfig& outbox,
                                        const RouteConfig& route);

std::optional<std::size_t> find_router_column(std::span<const Column> columns,
                                              const RouterColumn& wanted);
/// The columns that Debezium's router reads (OutboxConfig::router_columns). Errors: as above, and
/// for a type with which that router fails on every row. What may be missing is left out.
Result<std::vector<Column>> find_router_columns(std::span<const Column> columns,
                                                const OutboxConfig& outbox);

/// The logical messages that the server is asked for. Debezium's router has filters of its own.
struct WantedMessages {
  bool any = false;
  std::vector<std::string> prefixes;  ///< Empty: of all prefixes.
};
WantedMessages wanted_messages(const OutboxConfig& outbox, const RouteConfig& route);

/// "schema.table" in SQL syntax (quotes, doubled quotes, dots inside quotes) to a name. An
/// unquoted part is folded to lower case as PostgreSQL does; a missing schema means "public".
Result<QualifiedName> parse_table_name(const std::string& text);
Result<std::vector<QualifiedName>> parse_table_names(const std::vector<std::string>& texts);

std::optional<std::size_t> find_column(std::span<const Column> columns, std::string_view name);

/// The reverse: quoted where SQL needs it.
std::string quote_table_name(const QualifiedName& name);
std::string quote_identifier(const std::string& name);

}  // namespace outrider
