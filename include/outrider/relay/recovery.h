// Recovery: from a slot in hand to the first row, and the proof that the stream is the known one.
//
// Loads the checkpoint, validates the slot against it, and sets the tracker's position. Owns the
// state of that handshake and the WAL history. After any error the caller closes the source.
// Thread: loop. Pure. Rules: docs/CHECKPOINTS.md.
#pragma once

#include <cstdint>
#include <optional>

#include "outrider/relay/ack_tracker.h"
#include "outrider/relay/relay_parts.h"
#include "outrider/relay/wal_history.h"

namespace outrider {

class Recovery {
 public:
  Recovery(const SlotPolicy& policy, const RelayPorts& ports, AckTracker& tracker);

  // The handshake, in its order.

  /// Opens the source again, at the flushed position.
  void reconnect(Now now);
  /// Each turn while the source reports a missing slot: lets it create one if that loses nothing.
  Result<> create_slot(Now now);
  /// What is in flight may have been published by another relay, or cannot be replayed.
  bool supersedes_in_flight(const StreamStart& start) const;
  void stream_started(const StreamStart& start, Now now);
  /// Each turn. True once the checkpoint and the parked keys are loaded; join() comes next, unless
  /// joined(), and then resume().
  bool poll_loaded(Now now);

  struct Joined {
    bool first = false;       ///< In this process.
    bool taken_over = false;  ///< Another relay may have held the slot in between.
    /// The checkpoint, if it was committed with its records and rows before it are skipped.
    std::optional<ResumePoint> resumed;
    /// Rows in flight that it covers: a commit whose outcome was not known.
    std::uint64_t settled = 0;
  };
  Result<Joined> join(Now now);
  void resume() { state_ = State::open; }

  void link_lost() { state_ = State::none; }
  /// The sink was restarted and the stream goes on.
  void sink_restarted(Now now);
  /// The next stream loads the checkpoint again.
  void distrust_checkpoint() { stale_ = true; }

  // The stream is checked against the WAL history. Errors: it is of another one.

  Result<> check_begin(const Begin& begin, Now now) { return checked(history_.begin(begin), now); }
  Result<> check_event(Now now) { return checked(history_.event(), now); }
  Result<> check_passed(Lsn lsn, Now now) { return checked(history_.passed(lsn), now); }
  void forget_flushed() { history_.forget_before(tracker_.flushed_lsn()); }
  /// The stream has not yet been checked up to the flushed position.
  bool unverified() const { return history_.verified() < tracker_.flushed_lsn(); }
  bool vouches_for_flushed() const { return history_.vouches_for(tracker_.flushed_lsn()); }

  // Positions.

  /// Asks for a checkpoint at the flushed position.
  void save(SaveMode mode, Now now);
  /// Keeps the source's view of its catalog for the next checkpoint.
  void note_catalog(Now now);
  /// A position of the tracker as it is stored and told to the slot.
  ResumePoint written(const ResumePoint& point) const;
  HistoryMark mark_of(const ResumePoint& point) const { return history_.mark_of(point); }
  /// The flushed position as the slot knows it.
  Lsn position() const { return flushed_point().lsn; }
  /// What the server may be told, given what it was told last.
  Lsn confirmable(Lsn confirmed) const;
  StandbyStatus status(Lsn confirmed) const;

  /// StreamStart was pulled, and the link has not been lost since.
  bool link_up() const { return state_ == State::loading || state_ == State::open; }
  bool joined() const { return joined_; }
  /// Rows may be published.
  bool ready() const { return state_ == State::open && ports_.checkpoints.is_open(); }
  MonoTime joined_at() const { return joined_at_; }
  bool ever_streamed() const { return ever_streamed_; }
  const StreamStart& start() const { return start_; }
  /// The checkpoint from which this process went on.
  const ResumePoint& resumed() const { return resumed_; }

 private:
  enum class State : std::uint8_t { none, slot_missing, loading, open };

  void load_checkpoint(Now now);
  bool slot_moved(const StreamStart& start) const;
  Result<std::optional<StoredPosition>> checkpoint_in_this_history() const;
  std::optional<std::string> replaced_server() const;
  Result<Lsn> fork_of(std::uint32_t timeline) const;
  Result<> start_tracker();
  Result<> apply(const StoredPosition& stored, Joined& joined);
  Result<> checked(Result<> result, Now now);
  void remove_retried(Now now);
  Lsn note_position(Now now);
  ResumePoint flushed_point() const { return written({tracker_.flushed_lsn(), {}, 0, 0}); }
  std::chrono::microseconds clock_ahead() const;
  void report(const SlotVerdict& verdict);

  const SlotPolicy policy_;
  const RelayPorts ports_;
  SlotRecovery* const slot_;
  AckTracker& tracker_;

  State state_ = State::none;
  bool slot_missed_before_ = false;  ///< Found missing although it was used; until it streams.
  bool stale_ = true;                ///< The loaded checkpoint may be old.
  bool fresh_ = false;               ///< It was loaded since the last stream was joined.
  StreamStart start_;
  bool joined_ = true;  ///< The stream of `start_`.
  MonoTime joined_at_{};
  bool ever_streamed_ = false;
  std::uint32_t joined_timeline_ = 0;
  WalHistory history_;
  ResumePoint resumed_;
};

}  // namespace outrider
