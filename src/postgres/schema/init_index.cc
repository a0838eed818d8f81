#include "postgres/schema/init_index.h"

#include <fmt/core.h>

#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/client/concurrent_ddl.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

// CREATE INDEX CONCURRENTLY cannot run in a DO block. So each step is a query whose values are
// statements, as for psql's \gexec. It sees `build.how`, which is CONCURRENTLY or empty, and
// `wanted`, which has a row while the index is missing.
constexpr char kWantedIndexSql[] = R"(wanted AS (
  SELECT relkind = 'p' AS has_parts, quote_ident(name) AS index_name, {table}::text AS target,
         relnamespace::regnamespace || '.' || quote_ident(name) AS path,
         {definition}::text AS definition
  FROM pg_catalog.pg_class, coalesce({free_name}) name
  WHERE oid = {table}::regclass AND NOT EXISTS ({present})))";

constexpr std::string_view kIndexSteps[] = {
    // A build that is under way has this lock, and its index must not pass for a failed one.
    R"(
SELECT format('DO %L', format('BEGIN LOCK %s IN SHARE UPDATE EXCLUSIVE MODE; END', target))
FROM wanted)",
    // Only partitions can be indexed concurrently. An empty index on the parent shows how the
    // server
    // spells the definition, and the real one then adopts the partitions' indexes as they are.
    R"(
SELECT format('DROP INDEX %s IF EXISTS %s', CASE WHEN NOT has_parts THEN how END, path),
       format('CREATE INDEX %s %s ON %s %s %s', CASE WHEN NOT has_parts THEN how END, index_name,
              CASE WHEN has_parts THEN 'ONLY' END, target, definition)
FROM wanted, build)",
    R"(,
spelled AS (
  SELECT i.*, substring(pg_get_indexdef(indexrelid) FROM ' USING btree .*') AS spelling
  FROM pg_catalog.pg_index i WHERE NOT indisunique
    AND indrelid IN (SELECT relid FROM wanted, pg_partition_tree(target::regclass))),
equal AS (
  SELECT s.* FROM spelled s JOIN spelled parent USING (spelling)
  WHERE parent.indexrelid = (SELECT to_regclass(path) FROM wanted)
    AND s.indexrelid NOT IN (SELECT inhrelid FROM pg_catalog.pg_inherits))
SELECT (SELECT format('DROP INDEX %s %s', how, indexrelid::regclass) FROM equal
        WHERE indrelid = relid LIMIT 1),
       format('CREATE INDEX %s ON %s %s', how, relid, definition)
FROM wanted, build, pg_partition_tree(target::regclass) JOIN pg_catalog.pg_class ON oid = relid
WHERE has_parts AND relkind = 'r'
  AND NOT EXISTS (SELECT FROM equal WHERE indrelid = relid AND indisvalid))",
    R"(
SELECT format('DROP INDEX %s; CREATE INDEX %s ON %s %s', path, index_name, target, definition)
FROM wanted WHERE has_parts)"};

std::string index_step_sql(const std::string& step, std::string_view how) {
  return fmt::format("WITH build(how) AS (SELECT {}::text),\n{}", how, step);
}

std::string regclass_of(const QualifiedName& table) {
  return fmt::format("pg_catalog.to_regclass({})", quote_literal(quote_table_name(table)));
}

/// Returns the expression for the first of NAME, NAME2 and so on that is free, or belongs to an
/// index of this table whose row of pg_index is `reusable`.
std::string free_index_name(const QualifiedName& table, const DerivedName& name,
                            std::string_view reusable) {
  return fmt::format(
      "(SELECT candidate "
      "FROM concat({name}) first_choice, generate_series(1, 999) k, concat({numbered}) candidate "
      "WHERE NOT EXISTS ("
      "SELECT FROM pg_catalog.pg_class c "
      "WHERE relname = candidate::name "
      "AND relnamespace = to_regnamespace({schema}) "
      "AND c.oid NOT IN ("
      "SELECT indexrelid "
      "FROM pg_catalog.pg_index "
      "WHERE indrelid = {table} AND {reusable})) "
      "ORDER BY k "
      "LIMIT 1)",
      fmt::arg("name", name.name),
      fmt::arg("numbered", numbered_name_sql("first_choice", "nullif(k, 1)")),
      fmt::arg("schema", quote_literal(quote_identifier(table.schema))),
      fmt::arg("table", regclass_of(table)), fmt::arg("reusable", reusable));
}

/// `name` and `definition` are expressions.
std::string create_index_plpgsql(const QualifiedName& table, const std::string& name,
                                 const std::string& definition) {
  return fmt::format(
      "  EXECUTE format('CREATE INDEX IF NOT EXISTS %I ON %s %s',\n    {},\n    {}, {});\n", name,
      quote_literal(quote_table_name(table)), definition);
}

InitStatement index_statement(const QualifiedName& table, const DerivedName& name,
                              const std::string& body, std::string present) {
  return {InitPart::index,
          fmt::format("index {} of rows that wait in {}", name.label, quote_table_name(table)),
          do_block(body), std::move(present)};
}

/// No writer waits for such a statement, and a timeout would only leave an invalid index.
Result<QueryResult> run_without_timeout(SqlSession& session, const std::string& sql) {
  OUTRIDER_TRY(const QueryResult before, session.query("SHOW lock_timeout"));
  if (!session.pooled()) OUTRIDER_TRY(session.query("SET lock_timeout = 0"));
  OUTRIDER_TRY(session.send(sql, {}));
  OUTRIDER_TRY(const Answer answer, session.receive());
  const std::string restore = "SET lock_timeout = " + quote_literal(before.text(0, "lock_timeout"));
  if (!session.pooled()) OUTRIDER_TRY(session.query(restore));
  if (!answer.error) return QueryResult();
  Error error = classify_server_error("the index was not built", *answer.error);
  error.hint = "no event is affected: run the command again, which replaces the unfinished index";
  return fail(std::move(error));
}

}  // namespace

std::string named_index_sql(const QualifiedName& table, const std::string& names) {
  return fmt::format(
      R"(SELECT 1
FROM pg_catalog.pg_index i
JOIN pg_catalog.pg_class c ON c.oid = i.indexrelid
WHERE i.indrelid IN (
    SELECT t.oid FROM pg_catalog.pg_class t JOIN pg_catalog.pg_namespace n ON n.oid = t.relnamespace
    WHERE n.nspname = {schema} AND t.relname = {table})
  AND c.relname = ANY ({names}))",
      fmt::arg("schema", quote_literal(table.schema)),
      fmt::arg("table", quote_literal(table.table)), fmt::arg("names", names));
}

InitStatement index_of_new_table(const QualifiedName& table, const DerivedName& name,
                                 const std::string& definition) {
  const std::string chosen = free_index_name(table, name, "indisvalid");
  const std::string present =
      named_index_sql(table, fmt::format("{} || {}::name", name.known_names, chosen)) +
      " AND i.indisvalid";
  // Even with IF NOT EXISTS, CREATE INDEX would first lock the table against its writers.
  const std::string body = fmt::format("  IF EXISTS ({}) THEN\n    RETURN;\n  END IF;\n{}", present,
                                       create_index_plpgsql(table, chosen, definition));
  InitStatement statement = index_statement(table, name, body, present);
  statement.new_table = table;
  return statement;
}

InitStatement index_of_existing_table(const QualifiedName& table, const DerivedName& name,
                                      const std::string& definition, const std::string& present) {
  const std::string target = quote_table_name(table);
  const std::string postponed = fmt::format(
      "format('outrider: left for outrider init --apply: CREATE INDEX CONCURRENTLY %I ON %s',\n"
      "      {}, {})",
      name.name, quote_literal(target + " " + definition));
  const std::string if_empty = fmt::format(
      R"(  IF (SELECT sum(pg_relation_size(part)) FROM unnest({tree}) part) > 0 THEN
    RAISE WARNING USING MESSAGE = {message};
    RETURN;
  END IF;
{create})",
      fmt::arg("tree", table_tree_sql(regclass_of(table))), fmt::arg("message", postponed),
      fmt::arg("create", create_index_plpgsql(table, free_index_name(table, name, "false"),
                                              quote_literal(definition))));
  InitStatement statement = index_statement(table, name, if_empty, present);
  statement.alone = true;
  statement.installed = named_index_sql(table, name.known_names);
  const std::string wanted =
      fmt::format(kWantedIndexSql, fmt::arg("table", quote_literal(target)),
                  fmt::arg("definition", quote_literal(definition)),
                  fmt::arg("free_name", free_index_name(table, name, "NOT indisvalid")),
                  fmt::arg("present", present));
  for (const std::string_view step : kIndexSteps)
    statement.index_steps.push_back(wanted + std::string(step));
  return statement;
}

std::string index_psql_text(const InitStatement& statement) {
  // Within a transaction, as under psql -1, only a build that blocks inserts is possible.
  constexpr char kHow[] = "CASE now() WHEN statement_timestamp() THEN 'CONCURRENTLY' ELSE '' END";
  return join(statement.index_steps, "",
              [&](const std::string& step) { return index_step_sql(step, kHow) + " \\gexec\n"; });
}

Result<> build_index(SqlSession& session, const InitStatement& statement) {
  const RunStatement run = [&session](const std::string& sql) -> Result<QueryResult> {
    if (is_concurrent_ddl(sql)) return run_without_timeout(session, sql);
    QueryResult rows;
    const auto work = [&]() -> Result<> {
      OUTRIDER_TRY(rows, session.query(sql));
      return {};
    };
    OUTRIDER_TRY(session.change_schema(work));
    return rows;
  };
  for (const std::string& step : statement.index_steps) {
    OUTRIDER_TRY(const QueryResult commands, run(index_step_sql(step, "'CONCURRENTLY'")));
    for (const auto& row : commands.rows) {
      for (const auto& command : row) {
        if (command) OUTRIDER_TRY(run(*command));
      }
    }
  }
  return {};
}

}  // namespace outrider
