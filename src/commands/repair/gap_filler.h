// GapFiller sends the rows that the slot lacks, where the relay's own recovery does not.
//
// It goes by the best evidence that a row has: its receipt, or else Kafka, or else its time. It
// closes no gap; the relay's reconciliation does. Blocks, and prints what it has sent. What the
// constructor's arguments refer to must outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "commands/repair/slot_holder.h"
#include "commands/shared/losses/row_selection.h"
#include "commands/shared/terminal/advised_commands.h"
#include "commands/verify/kafka_inquiry.h"

namespace outrider {

class GapFiller {
 public:
  struct Terms {
    const Damage& damage;
    const Departures& departures;
    const History& history;
    const AdvisedCommands& advice;
    /// If not, even a recent row without a receipt may have been sent, and must not repeat.
    bool trusts_receipts = false;
    bool allows_repeats = false;
    SlotHolder* service = nullptr;  ///< Sends all rows, if only a service has the sink.
  };

  GapFiller(const PipelineConfig& config, const Terms& terms, verify::Activity& activity, Log& log,
            std::chrono::seconds timeout)
      : config_(config), terms_(terms), activity_(activity), log_(log), timeout_(timeout) {}

  // These two keep the order, and so come before any relay reads a slot that was lost.

  /// Gives receipts to the recent rows that Kafka has, so that a recovery can send the others.
  /// Unless repeats are allowed, it changes nothing if a row is undecided, and returns why.
  Result<std::string> clear_for_recovery();
  /// Sends what no recovery can. `before_slot` is a condition for rows that the slot cannot have.
  Result<> send_ahead(const std::string& before_slot);

  struct Outcome {
    std::vector<Gap> gaps;  ///< Those that stay open.
    /// Each says which rows of the outbox may still be unsent, and the command that sends them.
    std::vector<std::string> withheld;
  };
  /// Sends the rest, late, beside the relay that holds the slot.
  Result<Outcome> run(SlotHolder& holder);
  /// The tables without a time or a key, whose missed rows nothing tells. Empty with Kafka.
  Result<std::vector<std::string>> list_undated();

 private:
  /// The rows that lie in a possible gap, and of which no receipt tells whether they were sent.
  struct UnprovenRows {
    verify::Scope scope;
    std::optional<WallTime> since;  ///< The earliest time that one can have, if all are dated.
  };

  bool asks_kafka() const { return capabilities_of(config_.sink()).verifiable; }
  Result<std::vector<CandidateTable>> list_tables();
  Result<std::vector<TableReceipts>> list_receipts();

  Result<std::uint64_t> count_missing();
  Result<std::uint64_t> count_left_by_relay();
  Result<> send_missing();
  Result<> send_missing_but_history(const std::vector<TableReceipts>& tables);
  Result<> send_untrusted(const std::vector<TableReceipts>& tables);
  Result<> withhold_unreceipted(const verify::Scope& scope, const std::string& why);
  Result<> settle_gaps();

  Result<UnprovenRows> unproven_rows();
  Result<> send_unproven();
  Result<> send_unproven_that_kafka_lacks(const UnprovenRows& rows);

  Result<std::uint64_t> count_rows(const verify::Scope& scope);
  Result<RepublishProgress> republish(const std::string& table, const std::string& condition,
                                      bool only_counts);
  Result<> record_delivered(KafkaInquiry& inquiry, const KafkaInquiry::Answer& answer);
  Result<> send_what_kafka_lacks(KafkaInquiry& inquiry);
  void tell_sent(std::uint64_t delivered, std::uint64_t refused, const std::string& which);

  const PipelineConfig& config_;
  const Terms terms_;
  verify::Activity& activity_;
  Log& log_;
  const std::chrono::seconds timeout_;
  SlotHolder* holder_ = nullptr;  ///< Null before run().
  SlotHolder::State state_;
  /// By the table, the condition for the rows that send_ahead() has sent by their time.
  std::map<std::string, std::string> sent_by_time_;
  std::vector<std::string> withheld_;
};

}  // namespace outrider
