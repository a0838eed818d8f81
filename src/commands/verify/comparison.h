// Comparison joins outbox rows with Kafka records, and then the unmatched rows with dead letters
// and discards.
//
// Both are sort-merge joins in fixed memory. Each record and each dead letter accounts for one row
// only, so rows that share an event id are counted properly. Records without a row are ignored:
// their rows were cleaned up or lie outside the time range. Errors from ExternalSort are passed on.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "commands/verify/evidence.h"
#include "commands/verify/external_sort.h"
#include "commands/verify/fingerprint.h"
#include "commands/verify/packing.h"
#include "commands/verify/set_aside.h"

namespace outrider::verify {

class Comparison {
 public:
  /// The facts are those of the dead letters and the discards.
  using Visitor = std::function<Result<>(const Row&, const Mismatch&, const EventFacts&)>;
  using FoundVisitor = std::function<Result<>(const Row&)>;
  /// A progress callback that receives the number of rows and records compared since its last call,
  /// out of size(). An error aborts the comparison.
  using Progress = std::function<Result<>(std::uint64_t)>;

  Comparison(const std::string& spill_directory, Progress progress);

  /// Excludes schema registry ids from the comparison of values. Call it before the first
  /// add_row().
  void ignore_schema_ids() { fingerprinter_.ignore_schema_ids(); }

  /// Adds an outbox row and the Kafka record that it should have produced. `expected` is null if
  /// the row cannot be converted to a record. Add all rows before the first add_record().
  Result<> add_row(const Row& row, const KafkaRecord* expected);
  Result<> add_record(const KafkaRecord& record, RecordPlace place);
  Result<> add_set_aside(std::uint32_t table, std::string_view event_id, const SetAside& entry);
  /// Sets the facts of a row that no such entry accounts for.
  void set_unlisted(const EventFacts& facts) { unlisted_ = facts; }

  /// Calls `visit` for each row whose record is absent, different or duplicated, in order of table
  /// and event id. Before that it calls `found`, unless that is empty, for each row with a record.
  /// It may be called again, also after more records were added.
  Result<> finish(const Visitor& visit, const FoundVisitor& found = {});

  std::uint64_t size() const { return events_.size(); }
  std::uint64_t spilled_bytes() const {
    return events_.spilled_bytes() + (rest_ ? rest_->spilled_bytes() : 0);
  }
  /// delivered() counts the rows found in Kafka, and first_delivered() is the lowest
  /// wraparound-adjusted xid among them. Both are valid from the first call of finish()'s visitor.
  std::uint64_t delivered() const { return delivered_; }
  std::optional<std::uint32_t> first_delivered() const { return first_delivered_; }

 private:
  class IdGroup;

  Result<> add_mismatch(const Row& row, const Mismatch& mismatch);
  std::string_view packed(const Row& row, const Mismatch& mismatch);
  Result<> join_records(const FoundVisitor& found);

  const std::string spill_directory_;
  const Progress progress_;
  Fingerprinter fingerprinter_;
  Packer packer_;
  EventFacts unlisted_;
  /// By the hash of an identity. It spares the sort most of the records that nobody asks about.
  std::vector<bool> may_have_row_ = std::vector<bool>(std::size_t{1} << 23U);
  ExternalSort events_;  ///< Outbox rows and Kafka records, sorted by their hashes.
  /// Dead letters and unmappable rows, sorted by table and event id.
  ExternalSort given_;
  std::optional<ExternalSort> rest_;  ///< The same, and the mismatches of the last finish().
  std::uint64_t delivered_ = 0;
  std::optional<std::uint32_t> first_delivered_;
};

}  // namespace outrider::verify
