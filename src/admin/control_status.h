// PipelineTarget: a running pipeline as the target of commands, and its status as JSON.
//
// The fields of a status are a contract with whoever parses them; they are written down in
// docs/adr/0016-control-socket.md. Owns nothing. Outlived by the pipeline. Thread: loop.
#pragma once

#include <string>
#include <vector>

#include "admin/control_target.h"
#include "pipeline/pipeline.h"

namespace outrider {

/// Grows when a field changes its meaning or goes; new fields alone do not change it.
inline constexpr std::int64_t kStatusSchemaVersion = 1;

/// The whole status of this process, as one object.
void append_process_status(JsonWriter& json, MonoTime started,
                           const std::vector<const ControlTarget*>& targets, Now now);

class PipelineTarget final : public ControlTarget {
 public:
  explicit PipelineTarget(Pipeline& pipeline) : pipeline_(pipeline) {}

  const std::string& name() const override { return pipeline_.name(); }
  void append_status(JsonWriter& json, Now now) const override;
  void pause(Now now) override;
  void resume(Now now) override;
  DeadLetterReader* letters() override { return pipeline_.dead_letters(); }
  Error no_letters() const override;
  Result<std::unique_ptr<Republish>> republish(const RepublishOrder& order) override {
    return pipeline_.republish(order);
  }
  bool start_retry(const RetryRequest& request) override;
  bool hold_retries(bool on) override;
  RetryProgress retry_progress() const override;

 private:
  void append_positions(JsonWriter& json) const;
  void append_snapshot(JsonWriter& json) const;
  void append_counters(JsonWriter& json) const;
  void append_letters(JsonWriter& json, Now now) const;
  void append_links(JsonWriter& json) const;

  Pipeline& pipeline_;
};

}  // namespace outrider
