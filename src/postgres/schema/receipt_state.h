// ReceiptState: what a database has of one pipeline's receipts, as the commands see it.
//
// It can be read by any role, and whether or not the tables of sql/receipts.sql exist. No outbox
// table is read or locked. The errors of the queries are passed on.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "postgres/peers/relay_tables.h"
#include "postgres/receipts/receipt_registry.h"
#include "postgres/schema/run_statement.h"

namespace outrider {

inline constexpr char kReceiptTables[] =
    "outrider.receipt_pipelines, outrider.receipt_tables, outrider.receipts";

struct ReceiptState {
  bool is_installed = false;
  bool is_readable = false;  ///< If it is not, nothing below is known.
  bool is_writable = false;
  bool is_registered = false;
  bool has_other_pipelines = false;
  std::vector<RegisteredTable> tables;

  /// Null unless the table's receipts have begun.
  const RegisteredTable* begun(const QualifiedName& table) const;
  std::optional<TableReceipts> receipts_of(const QualifiedName& table) const;
};

Result<ReceiptState> read_receipt_state(const RunStatement& query, const std::string& slot);

/// The condition that `role`, an SQL expression, may read and write the three tables.
std::string writes_receipts_sql(const std::string& role);

std::string receipt_grants_sql(const std::string& role);

/// What the receipts say about one row.
namespace row_receipt {
inline constexpr char kSent[] = "receipt";
inline constexpr char kAccepted[] = "accepted";
inline constexpr char kEarlier[] = "before_receipts";
inline constexpr char kNone[] = "no_receipt";
}  // namespace row_receipt

/// One of these words for the row `o`, or the expression `otherwise` if it has no receipt and does
/// not predate them. It suits few rows.
std::string row_receipt_sql(const TableReceipts& table, const std::string& otherwise);

/// Wraps an expression about the key and time of `o` for a statement whose table has no alias.
std::string of_unaliased_row_sql(const ReceiptDefinition& definition, const std::string& about_o);

}  // namespace outrider
