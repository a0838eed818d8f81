// GapRecorder rewrites the checkpoint of a lost slot, and leaves its position where it is.
//
// It adds the note that the slot is being replaced. And it takes the margin off a witness of record
// 1, within which the new slot would look sound to the next process. Thread: loop. Pure. Rules:
// docs/internals/design/checkpoints.md.
#pragma once

#include <cstdint>
#include <string>

#include "core/ports/checkpoint_store.h"

namespace outrider {

class GapRecorder {
 public:
  explicit GapRecorder(CheckpointStore& store) : store_(store) {}

  /// The store must be open, or opening, for `identity`.
  void begin(const SlotIdentity& identity, Now now);
  /// Writes the checkpoint once more, with this catalog text. Requires done() and an open store.
  void store_catalog(std::string catalog, Now now);
  void drive(Now now);
  /// Loads the checkpoint again, after a sink restart has closed the store.
  void reload(Now now);
  void cancel() { step_ = Step::idle; }

  bool pending() const { return step_ == Step::loading || step_ == Step::writing; }
  bool done() const { return step_ == Step::done; }

 private:
  enum class Step : std::uint8_t { idle, loading, writing, done };

  Step rewrite(const StoredPosition& stored, Now now);

  CheckpointStore& store_;
  Step step_ = Step::idle;
  SlotIdentity identity_;
  Lsn gap_begins_;
  std::string catalog_;  ///< Empty: the checkpoint keeps its own.
};

}  // namespace outrider
