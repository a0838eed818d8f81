// RunningRelay is the operator's own relay as the holder of the slot, asked at its control socket.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "base/json.h"
#include "commands/repair/slot_holder.h"
#include "service/pipeline/advised_commands.h"

namespace outrider {

class RunningRelay final : public SlotHolder {
 public:
  /// `socket` is empty if the configuration leads to none.
  RunningRelay(std::string socket, const PipelineConfig& pipeline, const AdvisedCommands& advice,
               verify::Activity& activity, std::chrono::seconds timeout)
      : socket_(std::move(socket)),
        pipeline_(pipeline),
        advice_(advice),
        activity_(activity),
        timeout_(timeout),
        made_at_(activity.now().mono) {}

  enum class Presence : std::uint8_t { absent, failed, streaming };
  /// Waits while the relay connects or recovers, since it may mend the slot by itself.
  Result<Presence> await_presence();
  /// Starts the pipeline again in a process that has outlived its failure.
  Result<> restart();
  /// Ends the report of a relay that has exited, whose advice would be to repair again.
  void forget_exit() const;

  Result<State> await_stream() override;
  Result<> await_decision(const std::vector<Gap>& gaps, Gap::Decision decision) override;
  Result<RepublishProgress> republish_missing(const MissingRows& rows) override;

  const std::string& socket() const { return socket_; }
  Result<> read_status();
  /// The pipeline's status, as it was last read.
  const JsonDom& status() const { return status_; }

 private:
  const std::string socket_;
  const PipelineConfig& pipeline_;
  const AdvisedCommands& advice_;
  verify::Activity& activity_;
  const std::chrono::seconds timeout_;
  const MonoTime made_at_;
  JsonDom status_;  ///< Of the pipeline; null if no relay runs it.
};

}  // namespace outrider
