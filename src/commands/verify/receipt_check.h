// ReceiptCheck compares the rows of the outbox tables with the pipeline's receipts.
//
// The server only hands out rows and receipts in pages. They are joined here by sorting, in fixed
// memory however many rows share a second. Calls block, and return the errors of the database and
// of ExternalSort. The constructor's arguments must outlive the object.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "commands/verify/relay_state.h"
#include "commands/verify/report.h"
#include "postgres/schema/receipt_state.h"

namespace outrider::verify {

/// The pipeline's receipts, without the tables whose key or time is no longer the registered one.
Result<ReceiptState> read_usable_receipts(const PipelineConfig& config, Database& database);

/// Gives each table with receipts an expression about its row `o`, for scan_tables().
KnownRows about_receipts(const ReceiptState& state,
                         const std::function<std::string(const TableReceipts&)>& expression);
/// The expression for the second and the hash of the row's receipt, with a blank between them.
std::string second_and_hash_sql(const TableReceipts& table);

class ReceiptCheck {
 public:
  using Visitor = std::function<Result<>(const Row&, Verdict)>;

  ReceiptCheck(const PipelineConfig& config, const Options& options, Activity& activity);

  /// Reads the rows, the slot, the receipts and what was set aside. Fails without receipts.
  Result<> gather();
  /// Visits each row that is not known to be delivered.
  Result<> finish(const Visitor& visit);

  const ScannedTables& scanned() const { return scanned_; }
  Totals totals() const;

 private:
  /// In the order of precedence, and of sorting: evidence comes before its row.
  enum class Mark : std::uint8_t { set_aside, sent, accepted, earlier, none };

  struct Table {
    Second oldest = kEndOfTime;  ///< Of the rows that were read.
    Second newest = kUndated;
    Second first_second = kEndOfTime;
    bool is_current = false;
  };

  Result<> add_row(const Row& row);
  Result<> add_hashes(std::uint32_t table, Mark mark, std::string_view hashes);
  Result<> read_receipts(std::uint32_t index, const TableReceipts& receipts);
  Result<> join_receipts();
  EventFacts::Receipt receipt_of(const Row& row, Mark mark) const;
  Result<> report_suspects(const Visitor& visit);

  const PipelineConfig& config_;
  const Options& options_;
  Activity& activity_;
  Database database_;
  ScannedTables scanned_;
  RelayProgress progress_;
  EventFacts unlisted_;  ///< Of a row that is neither a dead letter nor discarded.
  std::vector<Table> tables_;
  Packer packer_;
  ExternalSort by_hash_;       ///< Rows and receipts.
  ExternalSort by_id_;         ///< Rows, dead letters and discards.
  std::vector<Row> suspects_;  ///< Of one table. They are missing if they still exist.
  std::uint64_t rows_ = 0;
  std::uint64_t delivered_ = 0;
};

}  // namespace outrider::verify
