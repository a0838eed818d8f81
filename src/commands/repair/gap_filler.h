// GapFiller sends the rows that the stream has passed, beside the relay that holds the slot.
//
// It goes by the best evidence that a row has: its receipt, or else Kafka, or else its time. It
// closes no gap; the relay's reconciliation does. Blocks, and prints what it has sent. The
// constructor's arguments must outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "commands/repair/slot_holder.h"
#include "commands/verify/options.h"

namespace outrider {

class GapFiller {
 public:
  /// Unless `trusts_receipts`, a row without a receipt may have been sent, and must not repeat.
  GapFiller(const PipelineConfig& config, bool trusts_receipts, const Departures& departures,
            SlotHolder& holder, verify::Activity& activity, Log& log, std::chrono::seconds timeout)
      : config_(config),
        trusts_receipts_(trusts_receipts),
        departures_(departures),
        holder_(holder),
        activity_(activity),
        log_(log),
        timeout_(timeout) {}

  struct Outcome {
    std::vector<Gap> gaps;  ///< Those that stay open.
    /// Which rows of the outbox may still be unsent, and the command that sends them; or empty.
    std::string withheld;
  };
  Result<Outcome> run();

 private:
  Result<std::uint64_t> count_missing();
  Result<std::uint64_t> count_left_by_relay();
  Result<> send_missing();
  Result<> settle_gaps();
  Result<verify::Scope> unproven_rows();
  Result<> send_unproven();
  Result<RepublishProgress> republish(const std::string& table, const std::string& condition,
                                      bool only_counts);
  Result<> send_what_kafka_lacks(verify::Scope scope);
  void tell_sent(const RepublishProgress& progress, const std::string& how);

  const PipelineConfig& config_;
  const bool trusts_receipts_;
  const Departures& departures_;
  SlotHolder& holder_;
  verify::Activity& activity_;
  Log& log_;
  const std::chrono::seconds timeout_;
  SlotHolder::State state_;
  std::string withheld_;
};

}  // namespace outrider
