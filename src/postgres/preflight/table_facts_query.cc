#include "postgres/preflight/table_facts_query.h"

#include <cstddef>
#include <cstdint>
#include <vector>

#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

// `chain` walks from a column's type down to what its domains stand on; a modifier that the column
// or an outer domain has hides those further in. The key is the primary one, else the first unique
// index by name that has no expressions. pg_get_expr() would wait for a lock if given the table.
constexpr const char* kQuestion =
    ", chain(place, oid, modifier, depth) AS ("
    "SELECT place, type, modifier, 0 FROM asked UNION ALL "
    "SELECT c.place, t.typbasetype, CASE WHEN c.modifier = -1 THEN t.typtypmod ELSE c.modifier END,"
    " c.depth + 1 FROM chain c "
    "JOIN pg_catalog.pg_type t ON t.oid = c.oid AND t.typtype = 'd'), "
    "base AS (SELECT DISTINCT ON (place) * FROM chain ORDER BY place, depth DESC), "
    "labels AS (SELECT enumtypid, pg_catalog.string_agg(enumlabel, ',' ORDER BY enumsortorder) "
    "AS labels FROM pg_catalog.pg_enum GROUP BY enumtypid), "
    "key AS (SELECT i.indkey FROM pg_catalog.pg_index i "
    "JOIN pg_catalog.pg_class x ON x.oid = i.indexrelid "
    "WHERE i.indrelid = (SELECT oid FROM it) AND i.indisunique AND i.indexprs IS NULL "
    "ORDER BY i.indisprimary DESC, x.relname LIMIT 1) "
    "SELECT asked.place, a.attnum IS NOT NULL AS known, "
    "a.attnotnull OR (declared.typtype = 'd' AND declared.typnotnull) AS not_null, "
    "a.attnum = ANY ((SELECT indkey FROM key)::int2[]) AS in_key, "
    "CASE WHEN a.attgenerated = '' THEN pg_catalog.pg_get_expr(d.adbin, 0) END "
    "AS default_expression, base.depth, base.modifier, "
    "t.oid, t.typname, t.typtype, t.typcategory, l.labels, "
    "e.oid AS element_oid, e.typname AS element_typname, e.typtype AS element_typtype, "
    "e.typcategory AS element_typcategory, el.labels AS element_labels "
    "FROM asked JOIN base USING (place) "
    "LEFT JOIN pg_catalog.pg_type declared ON declared.oid = asked.type "
    "LEFT JOIN pg_catalog.pg_type t ON t.oid = base.oid "
    "LEFT JOIN pg_catalog.pg_type e ON e.oid = t.typelem AND t.typcategory = 'A' "
    "LEFT JOIN labels l ON l.enumtypid = t.oid LEFT JOIN labels el ON el.enumtypid = e.oid "
    "LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = (SELECT oid FROM it) "
    "AND a.attname = asked.name AND NOT a.attisdropped "
    "LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum "
    "ORDER BY asked.place";

TypeFacts take_type(const QueryResult& rows, std::size_t row, const std::string& prefix) {
  const auto letter = [&](const char* name, char otherwise) {
    const std::string text = rows.text(row, prefix + name);
    return text.empty() ? otherwise : text.front();
  };
  TypeFacts type;
  type.oid = static_cast<std::uint32_t>(rows.number(row, prefix + "oid").value_or(0));
  type.name = rows.text(row, prefix + "typname");
  type.kind = letter("typtype", type.kind);
  type.category = letter("typcategory", type.category);
  type.enum_labels = rows.text(row, prefix + "labels");
  return type;
}

}  // namespace

std::string table_facts_sql(const Relation& relation) {
  std::vector<std::string> asked;
  for (std::size_t i = 0; i < relation.columns.size(); ++i) {
    const Column& column = relation.columns[i];
    asked.push_back("(" + std::to_string(i) + ", " + quote_literal(column.name) + ", '" +
                    std::to_string(column.type_oid) + "'::oid, " +
                    std::to_string(column.type_modifier) + ")");
  }
  if (asked.empty()) {
    asked.emplace_back("(-1, '', '0'::oid, -1)");  // A table without columns has rows all the same.
  }
  // By name only where the OID is not known, or its table is gone.
  const std::string oid = std::to_string(relation.oid);
  return "WITH RECURSIVE it AS (SELECT c.oid FROM pg_catalog.pg_class c "
         "JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = " +
         oid + " OR n.nspname = " + quote_literal(relation.name.schema) +
         " AND c.relname = " + quote_literal(relation.name.table) + " ORDER BY c.oid <> " + oid +
         " LIMIT 1), asked(place, name, type, modifier) AS (VALUES " + join(asked, ", ") + ")" +
         kQuestion;
}

TableFacts take_table_facts(const Relation& relation, const QueryResult& rows) {
  TableFacts facts;
  facts.columns.resize(relation.columns.size());
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const std::int64_t place = rows.number(row, "place").value_or(-1);
    if (place < 0 || place >= static_cast<std::int64_t>(facts.columns.size())) {
      continue;
    }
    ColumnFacts& column = facts.columns[static_cast<std::size_t>(place)];
    column.known = rows.text(row, "known") == "t";
    column.not_null = rows.text(row, "not_null") == "t";
    column.in_key = rows.text(row, "in_key") == "t";
    column.default_expression = rows.value(row, "default_expression");
    column.is_domain = rows.number(row, "depth").value_or(0) > 0;
    column.type = take_type(rows, row, "");
    column.type_modifier = static_cast<std::int32_t>(rows.number(row, "modifier").value_or(-1));
    if (rows.value(row, "element_oid")) {
      column.element = take_type(rows, row, "element_");
    }
  }
  return facts;
}

}  // namespace outrider
