// PipelineTarget: a running pipeline as the target of commands, and its status as JSON.
//
// The fields of a status are a contract with whoever parses them; they are written down in
// docs/reference/control-protocol.md. Owns nothing. Outlived by the pipeline. Thread: loop.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "service/admin/config_control.h"
#include "core/relay/recent_events.h"
#include "service/admin/control_target.h"
#include "service/pipeline/supervised_pipeline.h"

namespace outrider {

/// Grows when a field changes its meaning or goes; new fields alone do not change it.
inline constexpr std::int64_t kStatusSchemaVersion = 1;

/// The whole status of this process, as one object.
void append_process_status(JsonWriter& json, MonoTime started,
                           const std::vector<const ControlTarget*>& targets, Now now,
                           const CommandAccess& access = {}, const ConfigControl* config = nullptr);

class PipelineTarget final : public ControlTarget {
 public:
  /// The named pipeline's settings as they are now.
  using ConfigLoader = std::function<Result<PipelineConfig>(const std::string& name)>;

  /// Without a loader, a restart keeps the settings.
  explicit PipelineTarget(SupervisedPipeline& supervised, ConfigLoader load = {})
      : supervised_(supervised), load_(std::move(load)) {}

  const std::string& name() const override { return current().name(); }
  void append_status(JsonWriter& json, Now now) const override;
  const SupervisedPipeline* supervised() const override { return &supervised_; }
  SupervisedPipeline* for_repair() override {
    return supervised_.is_in_service() && current().wal() != nullptr ? &supervised_ : nullptr;
  }
  RequestBox* request_box() override { return current().request_box(); }
  void pause(Now now) override;
  void resume(Now now) override;
  Health health() const override;
  Result<> request_restart() override;
  DeadLetterReader* letters() override { return current().dead_letters(); }
  Result<> require_active() const override;
  std::uint64_t tenure() const override { return current().relay().counters().tenures_ended; }
  const GapBook* gaps_of_active() const override {
    return current().gaps() == nullptr ? current().shown_gaps() : nullptr;
  }
  Result<GapBook*> gaps() override;
  Error no_letters() const override;
  Result<std::unique_ptr<Republish>> republish(const RepublishOrder& order) override;
  Result<Relay*> running_relay() override;
  bool start_retry(const RetryRequest& request) override;
  void cancel_retry() override { current().relay().cancel_retry(); }
  bool hold_retries(bool on) override;
  void retry_parked_key(const std::string& key) override;
  void note_discarded(const std::set<std::pair<std::string, std::string>>& events) override {
    for (const auto& [id, table] : events) current().observer().note_discarded(id);
    current().journal()->discarded(events);
  }
  RetryProgress retry_progress() const override;

 private:
  Pipeline& current() const { return supervised_.current(); }
  Error not_running() const;
  void append_failure(JsonWriter& json) const;
  void append_positions(JsonWriter& json) const;
  void append_snapshot(JsonWriter& json) const;
  void append_recovery(JsonWriter& json) const;
  void append_counters(JsonWriter& json) const;
  void append_letters(JsonWriter& json, Now now) const;
  void append_links(JsonWriter& json) const;

  SupervisedPipeline& supervised_;
  const ConfigLoader load_;
};

}  // namespace outrider
