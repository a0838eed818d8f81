// RepairStarts is how a pipeline is started for `outrider repair`: by the command itself, or by the
// service that has the pipeline's handler.
//
// Such a pipeline replaces a lost slot and recovers its rows whatever the configuration says, but
// takes no new snapshot and cleans nothing up. Thread: loop. Owns no pipeline.
#pragma once

#include <map>
#include <string>

#include "service/pipeline/pipeline.h"

namespace outrider {

/// What the command has found out.
struct RepairTerms {
  std::string slot_loss;  ///< Why the slot lacks rows, as a clause; empty if nothing shows that.
  bool owes_snapshot = false;
  bool has_receipts = false;  ///< They record all that was sent.
  bool has_checkpoint = false;
  WallTime delivered_until = {};
  std::map<std::string, std::string> vouched = {};  ///< For RecoverySource::vouch_for().
};

class RepairStarts {
 public:
  RepairStarts(PipelineConfig usual, RepairTerms terms)
      : usual_(std::move(usual)), terms_(std::move(terms)) {}

  /// Returns the settings for the next pipeline.
  PipelineConfig config() const;
  /// Call it before the first turn of each pipeline, and after_turn() after every turn.
  void begin(Pipeline& pipeline) const;
  void after_turn(Pipeline& pipeline, Now now);

  /// Whether another pipeline can get further than one that has stopped with this error.
  bool goes_on_after(const Error& error) const;
  /// Call it before config() for that next pipeline.
  void note_failure(const Error& error);

 private:
  PipelineConfig usual_;
  RepairTerms terms_;
  int starts_ = 1;
  bool has_recorded_gap_ = false;
};

}  // namespace outrider
