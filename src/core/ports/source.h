// The interfaces through which the relay reads changes from PostgreSQL.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/lsn.h"
#include "base/result.h"
#include "core/model/change.h"
#include "core/ports/pollable.h"
#include "core/ports/position.h"

namespace outrider {

enum class SourceState : std::uint8_t {
  closed,
  opening,    ///< The source is connecting, running checks or creating the slot.
  asking,     ///< The slot is missing; the caller must call allow_creation() or close().
  waiting,    ///< Another relay holds the slot, so this relay waits as a healthy standby.
  streaming,  ///< The stream has started; its first change is StreamStart.
  finishing,  ///< The source has sent CopyDone and awaits the server's CopyDone.
};

enum class TenureEnd : std::uint8_t {
  superseded,  ///< Another relay has held the slot.
  recovery,    ///< Rows have to be sent from the tables.
};

struct StandbyStatus {
  Lsn received_lsn;
  Lsn flushed_lsn;
};

/// The operations for validating a replication slot against a checkpoint, and for creating it.
class SlotHandshake {
 public:
  virtual ~SlotHandshake() = default;

  /// Makes the next open() stream from the earlier position `lsn`, if the slot has not passed it.
  /// This lets the relay reread a commit that it has already published, to verify that the server
  /// still has the same WAL history.
  virtual void replay_from(Lsn lsn) { static_cast<void>(lsn); }
  /// How far the server's clock is ahead of the relay's. Valid after StreamStart.
  virtual std::chrono::microseconds clock_ahead() const { return {}; }
  /// Begins the hint about a missing slot with the slots that the user may have meant, if any.
  virtual std::string other_slots_hint() const { return {}; }

  /// Converts a position from this source to the one to store in the checkpoint and confirm to the
  /// slot. They differ only during a snapshot, whose rows get made-up LSNs below the slot's.
  virtual ResumePoint written(const ResumePoint& point) const { return point; }

  /// Returns the outbox tables' last validated catalog metadata, as opaque text. It is saved in the
  /// checkpoint, so that the next process, given it in join(), can detect DDL made in between.
  virtual std::string_view catalog() const { return {}; }
  /// The time before which all that was committed has been delivered, going by this checkpoint; the
  /// epoch if it does not tell.
  virtual WallTime delivered_until(const StoredPosition& /*stored*/) const { return {}; }

  /// The relay goes on although events may be missing. The source keeps that gap in catalog().
  virtual void note_gap(const Error& /*warning*/) {}
  /// Whether the gaps in catalog() have changed since gaps_stored(), which says that it is durable.
  virtual bool has_unstored_gaps() const { return false; }
  virtual void gaps_stored() {}

  /// The close() that follows is part of a planned reconnect, so other relays are kept off the slot
  /// until the next stream has started. Any other close() leaves the slot to them.
  virtual void plan_return(Now /*now*/) {}

  /// The source forgets what it knows of earlier streams. Valid in the states `closed` and
  /// `waiting`. The next stream begins at the slot's own position.
  virtual void end_tenure(TenureEnd /*why*/) {}

  /// Returns the LSN at which `timeline` ended, or nullopt if it is not an ancestor of the server's
  /// current timeline.
  virtual std::optional<Lsn> fork_of(std::uint32_t timeline) const = 0;
  /// Returns the end of the server's WAL. Valid while the slot is missing (state `asking`).
  virtual Lsn wal_end() const = 0;
  /// Whether the server is a standby, which lacks the primary's slots. Valid in state `asking`.
  virtual bool on_standby_server() const { return false; }
  /// Set if the slot is not missing but invalidated; its creation drops it. Valid in `asking`.
  virtual Trouble invalidation() const { return {}; }
  /// Has the missing slot made like the one of this checkpoint. Returns true if the source must be
  /// opened again for that. Valid in state `asking`.
  virtual bool plan_slot_like(const StoredPosition& /*stored*/) { return false; }
  /// Whether a relay has noted in this checkpoint that it replaces the lost slot.
  virtual bool notes_lost_slot(const StoredPosition& /*stored*/) const { return false; }
  /// Whether this checkpoint lacks the slot's kind, which `teardown` removes.
  virtual bool may_be_torn_down(const StoredPosition& /*stored*/) const { return false; }
  virtual bool has_open_gap(const StoredPosition& /*stored*/) const { return false; }
  /// Returns the catalog text of a checkpoint that announces a snapshot from a new slot. The gaps
  /// and the note of a lost slot are kept from `former`; `was_lost` adds such a note.
  virtual std::string catalog_before_snapshot(std::string_view /*former*/,
                                              bool /*was_lost*/) const {
    return {};
  }
  /// Lets the source create the missing slot. Valid in state `asking`.
  virtual void allow_creation() = 0;
};

struct SourceTraits {
  /// True if the source reads the WAL, so that a replayed transaction is identical to the original.
  bool replays = false;
  /// True if, after reconnecting, the source may not repeat the unacknowledged rows identically.
  /// The relay then discards them and reads them again as new rows. Valid after StreamStart.
  bool begins_anew = false;
  /// True while the source reads a table instead of the WAL, so its rows may have been written long
  /// ago.
  bool gives_older_rows = false;
};

/// Supplies changes from the replication stream, a snapshot or a polling query. An error from
/// drive() closes the source, and its ErrorKind tells the caller whether to retry.
class ChangeSource : public Pollable {
 public:
  /// Starts connecting, without blocking. The stream starts at `resume_from`, the relay's flushed
  /// position, or else at the slot's confirmed position. Valid in state `closed`.
  virtual void open(std::optional<Lsn> resume_from, Now now) = 0;

  /// Gives the source the loaded and validated checkpoint (`stored`) after StreamStart, so that it
  /// can choose where reading starts. It may adjust `stored` and `start`; an error closes the
  /// source. `flushed` is the LSN up to which this process has delivered everything, if any.
  virtual Result<> join(std::optional<StoredPosition>& stored, StreamStart& start, Lsn flushed) {
    static_cast<void>(stored);
    static_cast<void>(start);
    static_cast<void>(flushed);
    return {};
  }

  /// Reads the next change, or returns false if none is available. The change's string views stay
  /// valid until the next call. An error closes the source, except for an undecodable (poison) row
  /// and some fatal errors about a table, after which earlier changes can still be confirmed.
  virtual Result<bool> next(Change& change, Now now) = 0;

  /// Returns the raw bytes of the change that next() just failed to decode; valid until the next
  /// call.
  virtual std::string_view refused_bytes() const { return {}; }

  /// Returns an id for the last row if it was read from a table and so has no real LSN. The id is
  /// stable across reads and distinguishes rows with equal values. It is empty for a WAL change.
  virtual std::string table_row() const { return {}; }

  /// True if the last row is not sent because of its commit, but by a scan, a retry or a schedule.
  virtual bool row_is_late() const { return traits().gives_older_rows; }

  /// Returns an id that changes with each start of the PostgreSQL server. Unlike the system
  /// identifier, it distinguishes a server from its copies.
  virtual std::string_view server_run() const { return {}; }

  /// Lets the source free the last change's buffer, so that a huge row does not stay in memory
  /// while reading is paused. The change's string views become invalid.
  virtual void release_change() {}

  /// True if next() may have a change without waiting for the socket.
  virtual bool has_buffered() const = 0;

  /// Returns when a busy stream is read next, which is in the past while changes of the last read
  /// remain. Returns nullopt if changes are given as they arrive.
  virtual std::optional<MonoTime> next_tick() const { return std::nullopt; }

  /// True if no further row will come until those already given are acknowledged.
  virtual bool awaits_acknowledgement() const { return false; }

  /// Pauses or resumes reading from the socket. A paused source still needs calls to drive().
  virtual void set_reading(bool on) = 0;

  /// Queues a standby status update without blocking. Valid in state `streaming`.
  virtual Result<> send_status(const StandbyStatus& status, Now now) = 0;

  /// Ends the stream cleanly by sending CopyDone after the queued standby status updates. next()
  /// then returns StreamEnd.
  virtual void finish() = 0;

  /// Closes the connection immediately, without sending CopyDone.
  virtual void close() = 0;

  virtual SourceState state() const = 0;
  virtual SourceTraits traits() const = 0;
  /// Identifies the slot and its server. Valid in state `asking`, after StreamStart, and after a
  /// fatal error about the slot.
  virtual const SlotIdentity& identity() const = 0;
  /// Returns the interface for slot recovery, or null if the source has no slot. The result never
  /// changes.
  virtual SlotHandshake* handshake() { return nullptr; }
};

}  // namespace outrider
