#include "commands/shared/start/mark_trial.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <string>

#include "base/json.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr int kRowsTried = 1'000;
constexpr char kCheckViolated[] = "23514";

/// Lists the rules on the marked columns: `passes` is the condition on a row, or NULL if other rows
/// decide. A unique index cannot refuse a time, or a row whose id it includes.
constexpr char kMarkRulesSql[] = R"(
WITH marked AS (SELECT * FROM pg_attribute WHERE attrelid = {table} AND attname IN ({marked})),
rule(name, columns, passes) AS (
  SELECT format('constraint %I', conname), conkey, CASE
      WHEN contype = 'c' THEN pg_get_expr(conbin, conrelid)
      WHEN row_security_active(confrelid) THEN NULL
      WHEN cardinality(conkey) = 1 THEN format('%I IN (SELECT %I FROM %s)',
        (SELECT attname FROM pg_attribute WHERE attrelid = conrelid AND attnum = conkey[1]),
        (SELECT attname FROM pg_attribute WHERE attrelid = confrelid AND attnum = confkey[1]),
        confrelid::regclass) END
    FROM pg_constraint WHERE conrelid = {table} AND contype IN ('c', 'f') AND conparentid = 0
  UNION ALL SELECT format('domain %s', atttypid::regtype), ARRAY[attnum],
      format('%I IS NOT NULL', attname)
    FROM marked JOIN pg_type t ON t.oid = atttypid AND typtype = 'd'
  UNION ALL SELECT 'the partitioning', partattrs::int2[], (
      SELECT string_agg(coalesce(pg_get_partition_constraintdef(inhrelid), 'true'), ' OR ')
      FROM pg_inherits WHERE inhparent = partrelid)
    FROM pg_partitioned_table WHERE partrelid = {table}
  UNION ALL SELECT format('unique index %s', indexrelid::regclass), indkey::int2[], NULL
    FROM pg_index WHERE indrelid = {table} AND indisunique AND indpred IS NULL AND NOT EXISTS (
      SELECT FROM pg_attribute JOIN pg_type t ON t.oid = atttypid
      WHERE attrelid = indrelid AND attnum = ANY (indkey)
        AND (attname = {id} OR typcategory = 'D')))
SELECT name, passes, (SELECT json_object_agg(attname, format_type(atttypid, atttypmod))
    FROM pg_attribute WHERE attrelid = {table} AND attnum = ANY (columns)) AS types,
  EXISTS (SELECT FROM pg_trigger WHERE tgrelid = {table} AND tgenabled <> 'D'
    AND tgtype & {before_update} = {before_update}) AS has_trigger
FROM rule WHERE columns && ARRAY(SELECT attnum FROM marked) ORDER BY name)";

/// The bits of pg_trigger.tgtype for FOR EACH ROW, BEFORE and UPDATE.
constexpr int kBeforeRowUpdate = 1 + 2 + 16;

enum class Trial : std::uint8_t { passed, inconclusive, refused };

/// Returns the value that a new row is likely to have, or nothing if the application chooses it.
std::string value_of_new_row(const ColumnTraits& column) {
  if (const auto constant = column.constant_default()) return quote_literal(*constant);
  if (column.type == kBoolOid) return column.default_value == "true" ? "true" : "false";
  return column.not_null || column.has_default ? "" : "NULL";
}

/// `types` has the declared type of each column that the rule reads. If no row waits, one is made
/// up, which proves a refusal only if the rule reads nothing but marks.
Trial try_rule(SqlSession& session, const PolledTable& table, const std::string& passes,
               const JsonDom& types) {
  if (passes.empty()) return Trial::inconclusive;
  const std::vector<Bookkeeping::Assignment> marks = table.book.mark_assignments();
  std::vector<std::string> real;
  std::vector<std::string> made_up;
  bool only_marks = true;
  bool can_make_up = true;
  for (const auto& [name, type] : types.members()) {
    const ColumnTraits* column = table.table.description.find(name);
    if (column == nullptr) return Trial::inconclusive;
    const auto mark = std::ranges::find(marks, name, &Bookkeeping::Assignment::column);
    const std::string value = mark != marks.end() ? mark->value : value_of_new_row(*column);
    made_up.push_back(fmt::format("({})::{} AS {}", value, type.text(), quote_identifier(name)));
    real.push_back(mark != marks.end() ? made_up.back() : quote_identifier(name));
    only_marks = only_marks && mark != marks.end();
    can_make_up = can_make_up && !value.empty();
  }
  const auto ask = [&](const std::string& rows) {
    return session.query(fmt::format(
        R"(SET TRANSACTION READ ONLY;
SET LOCAL search_path TO DEFAULT;
SET LOCAL statement_timeout = '5s';
SELECT pg_catalog.bool_or(({passes}) IS FALSE) AS refused
FROM (SELECT {rows}) marked)",
        fmt::arg("passes", passes), fmt::arg("rows", rows)));
  };
  Result<QueryResult> answer =
      ask(fmt::format("{} FROM {} WHERE {} LIMIT {}", join(real, ", "),
                      quote_table_name(table.table.name), table.book.waits(), kRowsTried));
  const bool is_made_up = answer && !answer->value(0, "refused") && can_make_up;
  if (is_made_up) answer = ask(join(made_up, ", "));
  if (!answer) return answer.error().code == kCheckViolated ? Trial::refused : Trial::inconclusive;
  if (!answer->is_true(0, "refused")) return Trial::passed;
  return is_made_up && !only_marks ? Trial::inconclusive : Trial::refused;
}

Result<std::vector<Error>> find_obstacles_to_delete(SqlSession& session, const PolledTable& table) {
  OUTRIDER_TRY(const QueryResult keys, session.query(fmt::format(
                                           R"(SELECT conname, conrelid::regclass AS owner
FROM pg_constraint
WHERE confrelid = {table} AND confdeltype IN ('a', 'r') AND conparentid = 0)",
                                           fmt::arg("table", table.oid_sql()))));
  std::vector<Error> warnings;
  for (std::size_t row = 0; row < keys.rows.size(); ++row) {
    warnings.push_back({ErrorKind::configuration,
                        fmt::format("foreign key {} of {} may refuse the deletion of a sent row of "
                                    "{}; the relay would then send its batch again at each start",
                                    keys.text(row, "conname"), keys.text(row, "owner"),
                                    quote_table_name(table.table.name)),
                        "give it an ON DELETE action, or set source.polling.on_success: mark",
                        {}});
  }
  return warnings;
}

}  // namespace

Result<std::vector<Error>> try_marks(SqlSession& session, const PolledTable& table,
                                     const PollingConfig& polling) {
  if (polling.on_success == OnPublished::remove) return find_obstacles_to_delete(session, table);
  const std::string marked =
      join(table.book.mark_assignments(), ", ",
           [](const Bookkeeping::Assignment& each) { return quote_literal(each.column); });
  OUTRIDER_TRY(const QueryResult rules,
               session.query(fmt::format(
                   kMarkRulesSql, fmt::arg("table", table.oid_sql()), fmt::arg("marked", marked),
                   fmt::arg("id", quote_literal(table.table.columns[table.id].name)),
                   fmt::arg("before_update", kBeforeRowUpdate))));
  std::vector<Error> warnings;
  for (std::size_t row = 0; row < rules.rows.size(); ++row) {
    const Trial trial = try_rule(session, table, rules.text(row, "passes"),
                                 JsonDom::parse(rules.text(row, "types")).value_or(JsonDom()));
    if (trial == Trial::passed) continue;
    // A trigger may set what the rule misses.
    const bool is_certain = trial == Trial::refused && !rules.is_true(row, "has_trigger");
    const Error found{
        ErrorKind::configuration,
        fmt::format("{} of {} {} the mark of a sent row ({}); no event would be lost, but the "
                    "relay would stop, and send the same batch again at each start",
                    rules.text(row, "name"), quote_table_name(table.table.name),
                    is_certain ? "refuses" : "may refuse", table.book.mark()),
        "let it allow that, or correct sent_value, sent_column or sent_time_column under "
        "source.polling",
        {}};
    if (is_certain) return fail(found);
    warnings.push_back(found);
  }
  return warnings;
}

}  // namespace outrider
