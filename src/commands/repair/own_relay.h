// OwnRelay runs the pipeline within the repair, if no other relay holds the slot.
//
// All its progress is in the checkpoint and the receipts, so it can be killed like any relay. It is
// turned whenever the Activity waits.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>

#include "commands/repair/slot_holder.h"
#include "service/pipeline/repair_starts.h"

namespace outrider {

class OwnRelay final : public RepairRelay {
 public:
  OwnRelay(PipelineConfig config, RepairTerms terms, verify::Activity& activity, Log& log,
           std::chrono::seconds timeout);
  ~OwnRelay() override;

  /// It also waits for all that the slot has.
  Result<> catch_up() override;
  Result<> stop() override;
  std::uint64_t recovered_rows() const override;
  std::uint64_t dead_letters() const override;
  Result<State> await_stream() override;
  Result<> await_decision(const std::vector<Gap>& gaps, Gap::Decision decision) override;
  Result<RepublishProgress> republish_missing(const MissingRows& rows) override;

 private:
  Result<> start_and_catch_up();
  Result<std::optional<MonoTime>> turn();
  bool streams() const;

  RepairStarts starts_;
  verify::Activity& activity_;
  Log& log_;
  const std::chrono::seconds timeout_;
  const MonoTime made_at_;
  std::unique_ptr<Pipeline> pipeline_;
  std::uint64_t acknowledged_ = 0;
  MonoTime progress_at_{};
};

}  // namespace outrider
