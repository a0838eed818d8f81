// What `outrider init` makes for source.mode: polling, as sql/outbox_table.sql does with
// polling=on.
#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/schema/init_sql.h"

namespace outrider {
namespace {

constexpr std::size_t kStemBytesMax = 50;  ///< What names of 63 bytes leave beside a suffix.

std::string relation_present(const std::string& schema, const std::string& name) {
  return "SELECT 1 FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = "
         "c.relnamespace WHERE n.nspname = " +
         quote_literal(schema) + " AND c.relname = " + quote_literal(name);
}

/// A table that was there before without them has its refusals in outrider.polling_refusals.
std::string refusal_columns_missing(const std::string& table) {
  return " UNION ALL SELECT 1 FROM pg_catalog.pg_class c WHERE c.oid = pg_catalog.to_regclass(" +
         quote_literal(table) +
         ") AND NOT EXISTS (SELECT FROM pg_catalog.pg_attribute a WHERE a.attrelid = c.oid AND "
         "a.attname = 'attempts' AND NOT a.attisdropped)";
}

/// A statement around the key's column, which a table that is there may spell in several ways.
std::string on_recognised_key(const std::string& table, const std::string& before,
                              const std::string& after) {
  const std::string column =
      "SELECT attname FROM pg_catalog.pg_attribute WHERE attrelid = pg_catalog.to_regclass(" +
      quote_literal(table) +
      ") AND pg_catalog.lower(attname) IN ('aggregate_id', 'aggregateid') ORDER BY attname <> "
      "'aggregate_id', attname <> 'aggregateid', attnum LIMIT 1";
  const std::string block = "BEGIN EXECUTE " + quote_literal(before) +
                            " || pg_catalog.quote_ident(coalesce((" + column +
                            "), 'aggregate_id')) || " + quote_literal(after) + "; END";
  return "DO " + quote_literal(block);
}

}  // namespace

QualifiedName refused_view(const QualifiedName& table) {
  return {table.schema, table.table.substr(0, kStemBytesMax) + "_dead_letters"};
}

std::string polled_present_sql(const QualifiedName& table) {
  return relation_present(table.schema, table.table.substr(0, kStemBytesMax) + "_pending");
}

void add_polling_statements(const QualifiedName& table, const PipelineConfig& pipeline,
                            const std::string& role, std::vector<InitStatement>& statements) {
  const std::string name = quote_table_name(table);
  const std::string stem = table.table.substr(0, kStemBytesMax);
  const std::string& mapped = pipeline.outbox.columns.aggregate_id;
  const auto index = [&](const char* suffix, const std::string& column, const char* condition) {
    const std::string before =
        "CREATE INDEX IF NOT EXISTS " + quote_identifier(stem + suffix) + " ON " + name + " (";
    const std::string after = std::string(") WHERE processed_at IS NULL") + condition;
    statements.push_back(
        {InitPart::table, "index " + stem + suffix + " of rows that wait in " + name,
         column.empty() ? on_recognised_key(name, before, after)
                        : before + quote_identifier(column) + after,
         relation_present(table.schema, stem + suffix) +
             (*condition != '\0' ? refusal_columns_missing(name) : "")});
  };
  index("_pending", pipeline.source.polling.order_by, "");
  const bool key_is_column = pipeline.outbox.key != RecordKey::none && !parse_column_path(mapped);
  index("_refused", key_is_column ? mapped : "attempts", " AND attempts > 0");
  const QualifiedName view = refused_view(table);
  statements.push_back({InitPart::table, "view of the rows that were refused for good",
                        "CREATE OR REPLACE VIEW " + quote_table_name(view) + " AS SELECT * FROM " +
                            name +
                            " WHERE processed_at IS NULL AND attempts > 0 AND retry_after = "
                            "'infinity'",
                        relation_present(view.schema, view.table) + refusal_columns_missing(name)});
  if (role.empty()) {
    return;
  }
  const bool removes = pipeline.source.polling.on_success == OnPublished::remove ||
                       pipeline.cleanup.retention_ms > 0;
  const std::string rights = removes ? "SELECT, UPDATE, DELETE" : "SELECT, UPDATE";
  std::string present =
      "SELECT 1 FROM pg_catalog.pg_roles r WHERE r.rolname = " + quote_literal(role) +
      " AND pg_catalog.to_regclass(" + quote_literal(name) + ") IS NOT NULL";
  for (const char* right : {"SELECT", "UPDATE", "DELETE"}) {
    if (removes || right != std::string_view("DELETE")) {
      present += " AND pg_catalog.has_table_privilege(r.oid, pg_catalog.to_regclass(" +
                 quote_literal(name) + "), '" + right + "')";
    }
  }
  statements.push_back({InitPart::grant, "the role reads rows of " + name + " and marks them",
                        "GRANT " + rights + " ON " + name + " TO " + quote_identifier(role),
                        present});
}

}  // namespace outrider
