// TopicCheck compares the rows of the outbox tables with the records in Kafka.
//
// It prints nothing, so that `verify`, `repair` and `adopt` can each tell the result in their own
// words. Calls block, and return the errors of the database, of Kafka and of ExternalSort. The
// constructor's arguments must outlive the object.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <vector>

#include "commands/verify/relay_state.h"
#include "commands/verify/report.h"
#include "postgres/schema/receipt_state.h"

namespace outrider::verify {

class TopicCheck {
 public:
  using Visitor = std::function<Result<>(const Row&, Verdict, const Mismatch&, const EventFacts&)>;

  TopicCheck(const PipelineConfig& config, const Options& options, Activity& activity);

  /// Reads the rows, the slot, the dead letters and the topics.
  Result<> gather();
  /// Visits each row whose record is absent, different or duplicated. Before that, `found` gets
  /// each row that has its record, unless it is empty.
  Result<> finish(const Visitor& visit, const Comparison::FoundVisitor& found = {});

  const ScannedTables& scanned() const { return scanned_; }
  const RelayProgress& progress() const { return progress_; }
  const ReceiptState& receipts() const { return receipts_; }
  /// The server's time before the dead letters and the topics were read. They say nothing about a
  /// row whose receipt is newer.
  const std::string& receipts_until() const { return receipts_until_; }
  /// Null if the row cannot be mapped to a record.
  const TopicState* topic_of(const Row& row) const;
  /// Whether the row was written before all rows that Kafka has. Valid in finish()'s `visit`.
  bool precedes_found_rows(const Row& row) const;
  Totals totals() const;

 private:
  /// The topics of the rows that nothing accounts for so far.
  Result<std::set<std::uint32_t>> lacking_topics();
  Result<> judge_row(const Row& row, const Mismatch& mismatch, const EventFacts& aside,
                     const Visitor& visit);

  const PipelineConfig& config_;
  const Options& options_;
  Activity& activity_;
  Comparison comparison_;
  ReceiptState receipts_;
  std::string receipts_until_;
  ScannedTables scanned_;
  RelayProgress progress_;
  std::vector<TopicState> topics_;
  bool are_transactions_ruled_out_ = false;
};

}  // namespace outrider::verify
