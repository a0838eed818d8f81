// A Batch is a set of rows that a repair treats alike, and the way in which they are sent.
//
// These functions decide both, by the best evidence that a row has: its receipt, or else Kafka, or
// else its time. BatchSender carries a batch out, and RepairText tells of it. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "commands/repair/repair_plan.h"
#include "commands/verify/kafka_inquiry.h"
#include "postgres/receipts/second_spans.h"

namespace outrider {

struct Batch {
  enum class Rows : std::uint8_t {
    // These come before any relay reads a slot that was lost.
    suspects,  ///< Recent rows that may be edited ones. They only get receipts.
    ahead_unreceipted,
    ahead_dated,
    ahead_uncertain,
    // These come late.
    missing,    ///< All that the relay's audit has found.
    recent,     ///< Those of them that are no history.
    history,    ///< The others, whose receipts may have been deleted.
    untrusted,  ///< All of them, if any may have been sent.
    unproven,   ///< Rows of a possible gap, of which no receipt tells.
    dated,      ///< The same, if only their time does.
    undated,    ///< A whole table, if not even that.
  };
  enum class Way : std::uint8_t {
    relay,     ///< The holder of the slot sends those that it finds missing.
    direct,    ///< Each is sent.
    kafka,     ///< Kafka is asked first.
    withheld,  ///< They are only counted.
  };

  Rows rows = Rows::missing;
  Way way = Way::relay;
  /// It has one table if the way is `direct` or the rows are `recent` or `undated`, and none for
  /// `missing`.
  verify::Scope scope = {};
  std::optional<WallTime> since = {};  ///< The earliest time that an unproven row can have.

  bool is_ahead() const { return rows <= Rows::ahead_uncertain; }
  const std::string& table() const { return scope.begin()->first; }
  const std::string& condition() const { return scope.begin()->second.condition; }
};

struct BatchResult {
  std::uint64_t delivered = 0;
  std::uint64_t refused = 0;
  std::uint64_t held = 0;            ///< Those of the refused that only wait for a parked key.
  std::uint64_t parked = 0;          ///< They were stored behind the letters of their keys.
  std::uint64_t found_in_kafka = 0;  ///< They got receipts.
  /// The number of rows that wait for the operator, because they may have been delivered.
  std::optional<std::uint64_t> withheld;
  KafkaInquiry::Answer answer;  ///< If Kafka was asked.
};

struct SentBatch {
  Batch batch;
  BatchResult result;
};

/// What follows from Kafka's answer about a batch.
struct KafkaSequel {
  bool writes_receipts = false;
  bool sends_missing = false;
  bool withholds = false;
  bool recounts = false;  ///< The withheld rows are all that are left, and not just the undecided.
};
KafkaInquiry::Question kafka_question_of(const Batch& batch);
KafkaSequel sequel_of(const Batch& batch, const KafkaInquiry::Answer& answer, bool allows_repeats);

/// What its arguments refer to must outlive it.
class BatchChoice {
 public:
  BatchChoice(const RepairFindings& found, const RepairPlan& plan) : found_(found), plan_(plan) {}

  Batch suspects() const;
  /// What no recovery can send. `slot_xmin` is the result of read_slot_xmin().
  std::vector<Batch> ahead(const std::vector<CandidateTable>& tables, std::uint32_t slot_xmin,
                           WallTime now) const;

  /// The missing rows that may have been delivered; nothing if none needs a check.
  std::optional<Batch> doubtful(const ReceiptState& receipts, const MissingSeconds& missing) const;
  /// The missing rows that are left. `doubtful` is that batch, unless it had no rows.
  std::vector<Batch> trusted(const ReceiptState& receipts, const MissingSeconds& missing,
                             const std::optional<SentBatch>& doubtful) const;

  /// The rows of one table that lie in a possible gap, unless they were `sent` by their time.
  /// `receipts` count only if the relay `has_receipts`.
  std::optional<Batch> unproven(const CandidateTable& table, const std::vector<Gap>& gaps,
                                const ReceiptState& receipts, bool has_receipts,
                                const std::vector<SentBatch>& sent) const;
  /// Chooses the ways for such batches, each of which has rows.
  std::vector<Batch> with_ways(std::vector<Batch> unproven) const;

 private:
  verify::ScopedRows unreceipted(const TableReceipts& table, const std::string& condition) const;

  const RepairFindings& found_;
  const RepairPlan& plan_;
};

}  // namespace outrider
