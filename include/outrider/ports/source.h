// The ports through which changes arrive.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "outrider/base/clock.h"
#include "outrider/base/lsn.h"
#include "outrider/base/result.h"
#include "outrider/model/change.h"
#include "outrider/ports/pollable.h"
#include "outrider/ports/position.h"

namespace outrider {

enum class SourceState : std::uint8_t {
  closed,
  opening,    ///< Connecting, checking, creating.
  asking,     ///< The slot is missing: allow_creation() or close().
  waiting,    ///< Healthy standby: the slot is held by another relay.
  streaming,  ///< StreamStart has been or can be pulled.
  finishing,  ///< CopyDone sent, the server's not yet seen.
};

struct StandbyStatus {
  Lsn received_lsn;
  Lsn flushed_lsn;
};

/// Only for sources that read a replication slot: what it takes to compare the slot with a
/// checkpoint, and to create it.
class SlotRecovery {
 public:
  virtual ~SlotRecovery() = default;

  /// Before open(): where the slot still allows it, stream from `lsn` although `resume_from` lies
  /// behind it, so that the relay can check that the WAL is the one it knows.
  virtual void replay_from(Lsn lsn) { static_cast<void>(lsn); }
  /// From StreamStart on: how far the server's clock is ahead of ours.
  virtual std::chrono::microseconds clock_ahead() const { return {}; }

  /// As a position of ours is written down and told to the slot: the rows of a snapshot have
  /// positions of their own below the slot's, which mean nothing to anybody else.
  virtual ResumePoint written(const ResumePoint& point) const { return point; }

  /// What the catalogue was like when it was last good, in the source's own words. It is kept with
  /// the stored position, and join() gives it to the next process.
  virtual std::string_view catalog() const { return {}; }

  /// Where that timeline ended in the server's history; nothing if it is no ancestor.
  virtual std::optional<Lsn> fork_of(std::uint32_t timeline) const = 0;
  /// In state asking: where the server's WAL ends.
  virtual Lsn wal_end() const = 0;
  /// In state asking: make the slot.
  virtual void allow_creation() = 0;
};

struct SourceTraits {
  /// The changes come from a WAL, which gives a transaction again exactly as it was.
  bool replays = false;
  /// From StreamStart on: what was given before and is still in flight cannot be given again as it
  /// was, so it is forgotten and comes anew.
  bool begins_anew = false;
  /// What is given now are rows of a table, some of them old, and not the WAL.
  bool gives_older_rows = false;
};

/// Where changes come from: the replication stream, a snapshot, a polling query. An error from
/// drive() means that the source is closed now; its kind says what to do.
class ChangeSource : public Pollable {
 public:
  /// Begin to connect, at once returning. `resume_from`: stream from this position (the relay's own
  /// flushed position); nothing: from the slot's confirmed position. Only in state closed.
  virtual void open(std::optional<Lsn> resume_from, Now now) = 0;

  /// After StreamStart, when what is stored about the slot is known and judged: from where the
  /// changes really come. May correct both; an error closes the source. `flushed`: the relay's own
  /// position, if it has one.
  virtual Result<> join(std::optional<StoredPosition>& stored, StreamStart& start, Lsn flushed) {
    static_cast<void>(stored);
    static_cast<void>(start);
    static_cast<void>(flushed);
    return {};
  }

  /// Pull the next change; false when there is none now. Views stay valid until the next call.
  /// An error of kind poison leaves the source open (the row is at fault), and so may one of kind
  /// fatal (its table is at fault), so that what came before can be confirmed; others close it.
  virtual Result<bool> next(Change& change, Now now) = 0;

  /// The bytes of the change that next() just refused with kind poison; valid until the next call.
  virtual std::string_view refused_bytes() const { return {}; }

  /// If the last row was read from a table, its position is made up. Then this tells it from a row
  /// with the same values, and is the same when it is given again. Empty for a change in the WAL.
  virtual std::string table_row() const { return {}; }

  /// Differs after each start of the server, and so in each copy of it.
  virtual std::string_view server_run() const { return {}; }

  /// The views of the last change are no longer needed. Lets a huge row go while reading pauses.
  virtual void release_change() {}

  /// True if next() may have a change without waiting for the socket.
  virtual bool has_buffered() const = 0;

  /// While reading is off the source takes nothing from the socket, but still drives.
  virtual void set_reading(bool on) = 0;

  /// Queue a status update to the server. Only in state streaming; never blocks.
  virtual Result<> send_status(const StandbyStatus& status, Now now) = 0;

  /// Orderly end: CopyDone after all queued statuses; StreamEnd follows through next().
  virtual void finish() = 0;

  /// Drop the connection at once.
  virtual void close() = 0;

  virtual SourceState state() const = 0;
  virtual SourceTraits traits() const = 0;
  /// In state asking, and from StreamStart on: whose slot this is.
  virtual const SlotIdentity& identity() const = 0;
  /// Null for a source without a slot. The same for the source's whole life.
  virtual SlotRecovery* recovery() { return nullptr; }
};

}  // namespace outrider
