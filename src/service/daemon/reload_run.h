// ReloadRun applies a validated configuration to the pipelines, one step per event loop iteration.
//
// A changed or removed pipeline stops as on SIGTERM. Its successor, or a new pipeline, starts once
// no pipeline with that slot is still stopping, so a slow stop delays nothing else and a slot can
// move between pipelines. At most one pipeline is created per iteration. The outcome goes into the
// report and the log. Thread: loop; nothing blocks. The set, log and report must outlive it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "service/admin/config_control.h"
#include "service/daemon/pipeline_set.h"

namespace outrider {

/// A pipeline that is neither ready nor failed this long after its start is reported as not ready.
inline constexpr std::chrono::seconds kReloadStartWait{15};

class ReloadRun {
 public:
  /// Starts applying the pipeline changes listed in `report.pipelines`.
  ReloadRun(PipelineSet& set, Log& log, Config wanted, ReloadReport& report, Now now);

  /// Advances the reload. Returns true when it has finished and the report is complete.
  bool turn(Now now);
  MonoTime deadline() const { return due_; }

 private:
  enum class Stage : std::uint8_t { stopping, waiting, starting, done };
  struct Step {
    ReloadedPipeline* outcome = nullptr;
    /// The new settings; null if the pipeline is being removed.
    const PipelineConfig* wanted = nullptr;
    /// The running pipeline; null before it is added and after it is removed.
    PipelineSet::Member* member = nullptr;
    Stage stage = Stage::done;
    bool was_running = false;
    bool inherits_pause = false;
    MonoTime started_at{};
    std::optional<MonoTime> up_since = {};
  };

  void begin(Step& step, Now now);
  void finish_stop(Step& step);
  void warn_of_slot_left(const PipelineConfig& old);
  bool may_start(const Step& step) const;
  void start(Step& step, Now now);
  static void follow_start(Step& step, Now now);
  void conclude(Step& step);
  void warn(const std::string& pipeline, const std::string& text);
  std::string waiting_text() const;

  PipelineSet& set_;
  Log& log_;
  const Config wanted_;
  ReloadReport& report_;
  std::vector<Step> steps_;
  MonoTime due_;
};

}  // namespace outrider
