// KafkaInquiry asks Kafka about rows of which no receipt tells whether they were sent.
//
// It changes nothing until its owner has seen the answer, and then gives receipts to the rows that
// Kafka has, or sends those that it lacks. It prints nothing but progress. Blocks, in fixed memory.
// The constructor's arguments must outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "commands/verify/resender.h"
#include "commands/verify/topic_check.h"

namespace outrider {

class KafkaInquiry {
 public:
  struct Question {
    verify::Scope scope;
    /// No relay reads the slot, and none of these rows that is sent waits in it.
    bool ignores_slot = false;
    bool sends_to_compacted = false;
  };
  struct Answer {
    std::uint64_t delivered = 0;  ///< As a record, a dead letter or a discard.
    std::uint64_t undecided = 0;
    std::uint64_t held_back = 0;    ///< Missing, but from a topic that may be compacted.
    bool meets_compaction = false;  ///< An undecided or held back row has such a topic.
    /// Why rows are undecided or were not compared, as a clause; empty if all are decided.
    std::string why_undecided;
    bool is_whole = true;  ///< All rows were compared.
  };

  KafkaInquiry(const PipelineConfig& config, Question question, verify::Activity& activity,
               Log& log, std::chrono::seconds timeout);

  /// A missing permission is no error, but leaves the rows undecided.
  Result<Answer> ask();
  /// Each may be called once, after ask().
  Result<> write_receipts();
  Result<verify::ResendCounts> send_missing();

 private:
  Result<> compare();
  Result<> take_delivered(const verify::Row& row);
  Result<> take_other(const verify::Row& row, verify::Verdict verdict);

  const PipelineConfig& config_;
  verify::Activity& activity_;
  const verify::Options options_;
  verify::TopicCheck check_;
  verify::Resender missing_;
  verify::ExternalSort delivered_;  ///< Each row's table and identity.
  Answer answer_;
};

}  // namespace outrider
