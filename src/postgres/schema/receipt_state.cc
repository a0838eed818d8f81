#include "postgres/schema/receipt_state.h"

#include <fmt/format.h>

#include <algorithm>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

/// The slot of a running relay can seem beyond its receipts for a moment.
constexpr int kLooksAtRegistry = 3;

}  // namespace

const RegisteredTable* ReceiptState::begun(const QualifiedName& table) const {
  const auto found = std::ranges::find(tables, quote_table_name(table), &RegisteredTable::outbox);
  return found != tables.end() && found->receipts() && found->renamed_from.empty() ? &*found
                                                                                   : nullptr;
}

std::optional<TableReceipts> ReceiptState::receipts_of(const QualifiedName& table) const {
  const RegisteredTable* found = begun(table);
  return found != nullptr ? found->receipts() : std::nullopt;
}

Result<ReceiptState> read_receipt_state(const RunStatement& query, const std::string& slot) {
  ReceiptState state;
  OUTRIDER_TRY(QueryResult rows,
               query(fmt::format("SELECT {} AS installed, {} AS readable, {} AS writable",
                                 receipts_installed_sql(), receipts_installed_sql(true),
                                 writes_receipts_sql("current_user"))));
  state.is_installed = rows.is_true(0, "installed");
  state.is_readable = rows.is_true(0, "readable");
  state.is_writable = rows.is_true(0, "writable");
  if (!state.is_readable) return state;
  OUTRIDER_TRY(rows, query(fmt::format(
                         R"(SELECT pg_catalog.bool_or(slot = {slot}) AS own,
  pg_catalog.bool_or(slot <> {slot}) AS others
FROM outrider.receipt_pipelines)",
                         fmt::arg("slot", quote_literal(slot)))));
  state.is_registered = rows.is_true(0, "own");
  state.has_other_pipelines = rows.is_true(0, "others");
  if (!state.is_registered) return state;
  for (int look = 0; look < kLooksAtRegistry; ++look) {
    OUTRIDER_TRY(rows, query(registered_tables_sql(slot)));
    state.tables = take_registered_tables(rows);
    if (std::ranges::all_of(state.tables, &RegisteredTable::is_current)) break;
  }
  return state;
}

std::string writes_receipts_sql(const std::string& role) {
  const std::vector<std::string> privileges = {"SELECT", "INSERT", "UPDATE", "DELETE"};
  const std::string holds = join(privileges, " AND ", [&role](const std::string& privilege) {
    return fmt::format("pg_catalog.has_table_privilege({}, c.oid, '{}')", role, privilege);
  });
  return fmt::format(
      "(SELECT pg_catalog.count(*) = 3 "
      "FROM pg_catalog.pg_class c "
      "JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace "
      "WHERE n.nspname = 'outrider' "
      "AND c.relname IN ('receipt_pipelines', 'receipt_tables', 'receipts') "
      "AND pg_catalog.has_schema_privilege({role}, n.oid, 'USAGE') "
      "AND {holds})",
      fmt::arg("role", role), fmt::arg("holds", holds));
}

std::string receipt_grants_sql(const std::string& role) {
  return fmt::format(
      "GRANT USAGE ON SCHEMA outrider TO {0};\nGRANT SELECT, INSERT, UPDATE, DELETE ON {1} TO {0}",
      quote_identifier(role), kReceiptTables);
}

// A publication of a schema is found through pg_depend, because PostgreSQL 14 lacks its catalog.
// The pipeline's own publication can have a subscriber only if there is another pgoutput slot.
std::string row_receipt_sql(const TableReceipts& table, const std::string& otherwise) {
  return fmt::format(
      R"(CASE
  WHEN ({sent_at}) IS NOT NULL THEN '{sent}'
  WHEN ({settled_at}) IS NOT NULL THEN '{accepted}'
  WHEN ({predates}) OR ({earlier_at}) IS NOT NULL THEN '{earlier}'
  ELSE {otherwise}
END)",
      fmt::arg("sent_at", table.written_at_sql(kSentKinds)), fmt::arg("sent", row_receipt::kSent),
      fmt::arg("settled_at", table.written_at_sql(kSettledKinds)),
      fmt::arg("accepted", row_receipt::kAccepted), fmt::arg("predates", table.predates_sql()),
      fmt::arg("earlier_at", table.written_at_sql(kEarlierKinds)),
      fmt::arg("earlier", row_receipt::kEarlier), fmt::arg("otherwise", otherwise));
}

std::string of_unaliased_row_sql(const ReceiptDefinition& definition, const std::string& about_o) {
  std::vector<std::string> columns = definition.key;
  if (std::ranges::count(columns, definition.time) == 0) columns.push_back(definition.time);
  return fmt::format("(SELECT {} FROM (SELECT {}) o)", about_o, join(columns, ", ", quote_always));
}

}  // namespace outrider
