// ServiceRelay is the relay within a service, which a repair borrows for the sake of its handler.
//
// From hold() until stop() or its own end, the service runs the pipeline only as the repair says
// (service/admin/repair_commands.h). The RunningRelay and the Activity must outlive it.
#pragma once

#include <cstdint>
#include <optional>

#include "commands/repair/running_relay.h"
#include "commands/shared/relay/relay_connection.h"
#include "service/pipeline/repair_starts.h"

namespace outrider {

class ServiceRelay final : public RepairRelay {
 public:
  ServiceRelay(RunningRelay& service, const PipelineConfig& config, RepairTerms terms,
               verify::Activity& activity, std::chrono::seconds timeout)
      : service_(service),
        config_(config),
        terms_(std::move(terms)),
        activity_(activity),
        timeout_(timeout) {}

  /// Keeps the service from reading the slot until catch_up().
  Result<> hold();

  Result<> catch_up() override;
  Result<> stop() override;
  std::uint64_t recovered_rows() const override;
  std::uint64_t dead_letters() const override;
  Result<State> await_stream() override;
  Result<> await_decision(const std::vector<Gap>& gaps, Gap::Decision decision) override {
    return service_.await_decision(gaps, decision);
  }
  Result<RepublishProgress> republish_missing(const MissingRows& rows) override {
    return service_.republish_missing(rows);
  }

 private:
  RunningRelay& service_;
  const PipelineConfig& config_;
  const RepairTerms terms_;
  verify::Activity& activity_;
  const std::chrono::seconds timeout_;
  std::optional<RelayConnection> hold_;
};

}  // namespace outrider
