// SlotSource: a stream from a slot that it may have made itself, and then with a snapshot of the
// moment before.
//
// What SnapshotSource asks of the stream behind the older rows. The adapter is WalSource; the
// simulator has one of its own. Thread: loop.
#pragma once

#include <optional>
#include <string>

#include "core/ports/source.h"

namespace outrider {

class SlotSource : public ChangeSource, public SlotHandshake {
 public:
  SourceTraits traits() const final { return {.replays = true}; }
  SlotHandshake* handshake() final { return this; }

  /// A slot was made and its snapshot is exported by this name, until snapshot_taken(); null: none
  /// is on offer. Only where source.snapshot asks for one.
  virtual const std::string* exported_snapshot() const = 0;
  /// The stream goes on although it is not joined; `stored` tells what its catalogue was like.
  virtual void watch_catalog(const std::optional<StoredPosition>& /*stored*/) {}
  /// Another connection has taken the snapshot over: the stream may start, which ends the export.
  virtual void snapshot_taken() = 0;

  /// Nothing of this stream is published, so the end of a run does not bound it. Until open().
  virtual void read_ahead() {}
  /// A position that the stream will reach and before which all was committed that had been by
  /// `time`, asynchronously too; nothing while none is known.
  virtual std::optional<Lsn> commits_end(MonoTime /*time*/) const { return std::nullopt; }
};

}  // namespace outrider
