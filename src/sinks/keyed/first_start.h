// FirstStart decides whether a refused login or certificate stops the pipeline.
//
// On a first start it is most likely a mistake in the settings. A pipeline that has a checkpoint
// has run before, so there it is an outage. The refusal is held back until the checkpoint is read,
// which a standby does only once it gets the slot. Thread: loop. Pure.
#pragma once

#include <optional>
#include <utility>

#include "core/ports/checkpoint_store.h"
#include "sinks/keyed/transport.h"

namespace outrider {

class FirstStart {
 public:
  /// Takes the result of the transport's drive(), after the store's. Returns the one for the relay.
  Result<> weigh(Result<> driven, const Transport& transport, CheckpointStore& store) {
    const bool just_loaded = !has_run_before_.has_value() && store.is_open();
    if (just_loaded) has_run_before_ = store.loaded().has_value();
    if (!driven) {
      if (driven.error().kind != ErrorKind::configuration || driven.error().stops) return driven;
      refusal_ = std::move(driven).error();
    } else if (refusal_ && !transport.trouble()) {
      refusal_.reset();
    }
    if (!refusal_ || !has_run_before_.has_value()) return {};
    Error error = std::move(*refusal_);
    refusal_.reset();
    if (*has_run_before_) {
      error.kind = ErrorKind::transient;
    } else if (just_loaded) {
      store.withdraw();  // A checkpoint would make the next start believe that this one worked.
    }
    return fail(std::move(error));
  }

 private:
  std::optional<bool> has_run_before_;
  Trouble refusal_;
};

}  // namespace outrider
