// GapFiller takes the steps that send the rows which the slot lacks, where the relay's own recovery
// does not.
//
// In each step BatchChoice decides, BatchSender sends and RepairText prints. It closes no gap; the
// relay's reconciliation does. Blocks. What the constructor's arguments refer to must outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <vector>

#include "commands/repair/batch_sender.h"

namespace outrider {

class GapFiller {
 public:
  struct Parts {
    const PipelineConfig& config;
    const RepairFindings& found;
    const RepairPlan& plan;
    verify::Activity& activity;
    Log& log;
    std::chrono::seconds timeout;
  };

  /// `relay` holds the slot, or will when fill_late() is called.
  GapFiller(const Parts& parts, SqlSession& session, SlotHolder& relay);

  // These two keep the order, and so come before any relay reads a slot that was lost.

  /// Gives receipts to the recent rows that Kafka has, so that a recovery can send the others. If
  /// the result withholds rows, nothing was changed.
  Result<BatchResult> clear_suspects();
  /// `slot_xmin` is the result of read_slot_xmin().
  Result<> fill_ahead(std::uint32_t slot_xmin);

  struct Outcome {
    std::vector<Gap> gaps;  ///< Those that stay open.
    std::vector<SentBatch> late_batches;
  };
  /// Sends the rest beside the streaming relay, which compares each table with its receipts once.
  Result<Outcome> fill_late();

 private:
  Result<BatchResult> carry_out(const Batch& batch);
  Result<> carry_out_all(const std::vector<Batch>& batches);
  Result<ReceiptState> read_receipts();
  Result<RepublishProgress> find_missing();
  Result<RepublishProgress> find_left_by_relay();
  Result<> fill_missing();
  Result<> fill_possible_gaps();
  Result<> settle_gaps();

  const Parts parts_;
  SqlSession& session_;
  SlotHolder& relay_;
  const BatchChoice choice_;
  BatchSender sender_;
  SlotHolder::State state_;
  std::vector<SentBatch> sent_;
};

}  // namespace outrider
