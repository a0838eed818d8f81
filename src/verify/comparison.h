// Comparison: joins rows with records, then the rows left over with dead letters.
//
// Both are sort-merge joins in fixed memory. Each record and each dead letter accounts for one row
// only, so rows that share an event id are counted properly. Records without a row are ignored:
// their rows were cleaned up or lie outside the range. Errors: those of ExternalSort.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "verify/evidence.h"
#include "verify/external_sort.h"
#include "verify/fingerprint.h"
#include "verify/packing.h"

namespace outrider::verify {

class Comparison {
 public:
  using Visitor = std::function<Result<>(const Row&, const Mismatch&, bool dead_lettered)>;
  /// Receives the number of newly finished entries, out of size(). An error ends the comparison.
  using Progress = std::function<Result<>(std::uint64_t)>;

  Comparison(const std::string& spill_directory, Progress progress);

  /// Call this before the first add_row().
  void ignore_schema_ids() { fingerprinter_.ignore_schema_ids(); }

  /// `expected` is null for a row that the mapper refuses. All rows go before the first record.
  Result<> add_row(const Row& row, const KafkaRecord* expected);
  Result<> add_record(const KafkaRecord& record, RecordPlace place);
  Result<> add_dead_letter(std::uint32_t table, std::string_view event_id);

  /// Visits every row that is not in Kafka exactly once, by table and event id.
  Result<> finish(const Visitor& visit);

  std::uint64_t size() const { return events_.size(); }
  std::uint64_t spilled_bytes() const { return events_.spilled_bytes() + rest_.spilled_bytes(); }
  /// These return the number of rows found in Kafka and the write order of the oldest. Both are
  /// valid once finish() makes its first visit.
  std::uint64_t delivered() const { return delivered_; }
  std::optional<std::uint32_t> first_delivered() const { return first_delivered_; }

 private:
  class IdGroup;

  Result<> add_mismatch(const Row& row, const Mismatch& mismatch);
  Result<> join_records();

  const Progress progress_;
  Fingerprinter fingerprinter_;
  Packer packer_;
  ExternalSort events_;  ///< Rows and records, by fingerprint.
  ExternalSort rest_;    ///< Mismatches and dead letters, by table and event id.
  std::uint64_t delivered_ = 0;
  std::optional<std::uint32_t> first_delivered_;
};

}  // namespace outrider::verify
