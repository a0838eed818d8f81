// StreamHandshake runs the steps from acquiring the slot to the first row, and verifies the WAL.
//
// It loads the checkpoint, validates the slot against it, and sets the position to resume from.
// Owns the handshake state and the WAL history. Only this class asks the store to write, and only
// once the slot is validated. After any error the caller closes the source. Thread: loop. Pure.
// Rules: docs/reference/recovery.md.
#pragma once

#include <cstdint>
#include <optional>

#include "core/relay/ack_tracker.h"
#include "core/relay/gap_recorder.h"
#include "core/relay/receipt_ledger.h"
#include "core/relay/recovery_rule.h"
#include "core/relay/relay_parts.h"
#include "core/relay/wal_history.h"
#include "core/relay/witness_pacer.h"

namespace outrider {

class StreamHandshake {
 public:
  StreamHandshake(const RelayOptions& options, const RelayPorts& ports, AckTracker& tracker);

  // When a replication stream starts, the relay calls the following functions in order.

  /// Reconnects to PostgreSQL, to resume reading after the rows that are already delivered.
  void reconnect(Now now);
  /// Lets the source create a missing slot, unless that would lose events. Called repeatedly while
  /// the source waits for this permission.
  Result<> create_slot(Now now);
  void stream_started(const StreamStart& start, Now now);
  /// True if another relay has held the slot since the last stream, or if nothing can prove the
  /// opposite. The caller must then replace the whole Tenure.
  bool is_superseded() const;
  /// Returns true once the checkpoint, the receipts and the parked keys are loaded. The caller must
  /// then call join() if joined() is false, and resume() in either case.
  bool poll_loaded(Now now);

  /// True if a recovery has to come before this stream, which needs a new tenure.
  bool is_outdated() const;
  /// Settles the rows that the checkpoint proves delivered. Returns their number.
  Result<std::uint64_t> settle_committed();

  struct Joined {
    bool first = false;  ///< True for the first stream of the tenure.
    /// The exactly-once checkpoint from which the stream resumes, if any. Earlier rows are skipped.
    std::optional<ResumePoint> resumed;
    /// The number of in-flight rows that the checkpoint proves delivered, after a commit whose
    /// outcome was unknown.
    std::uint64_t settled = 0;
    /// True if records that the sink still holds were forgotten, so the sink must be restarted.
    bool orphans_records = false;
  };
  Result<Joined> join(Now now);
  void resume(Now now);

  void link_lost();
  /// Loads the checkpoint, for a note about the lost slot. Under exactly once that aborts the
  /// records in flight.
  void record_gap(Now now);
  /// This relay's own position, or else the checkpoint if it is loaded.
  std::optional<StoredPosition> known_position() const;
  /// True while the slot is missing, and the handshake waits for the checkpoint or for the sink.
  bool delays_new_slot() const;
  /// Adds to the error of a lost slot what the checkpoint knows, if that is loaded by now. Returns
  /// true if the error has got its start by this call.
  bool add_loss_record(Error& error) const;

  /// The relay has seen another process hold the slot.
  void stood_by() { has_stood_by_ = true; }

  /// Whether rows are being sent from the tables in place of a lost part of the stream.
  bool recovers_rows() const;

  /// The relay must drive this, and should not stop while it is pending.
  GapRecorder& gap() { return gap_; }
  const GapRecorder& gap() const { return gap_; }
  /// Reloads the checkpoint if a sink restart has closed the store in mid-stream.
  void sink_restarted(Now now);

  // The check_*() functions fail if the stream differs from the WAL that was relayed before, as
  // after a server restore.

  Result<> check_begin(const Begin& begin, Now now) { return checked(history_.begin(begin), now); }
  Result<> check_event(Now now) { return checked(history_.event(), now); }
  Result<> check_passed(Lsn lsn, Now now) { return checked(history_.passed(lsn), now); }
  void forget_flushed() { history_.forget_before(tracker_.flushed_lsn()); }
  /// Whether the replayed WAL has yet to be verified up to the flushed position.
  bool unverified() const { return history_.verified() < tracker_.flushed_lsn(); }
  bool vouches_for_flushed() const { return history_.vouches_for(tracker_.flushed_lsn()); }

  /// Schedules a checkpoint write at the flushed LSN, up to which all rows are delivered.
  void save(SaveMode mode, Now now);
  /// When save() has to be called again, although nothing else happens.
  std::optional<MonoTime> save_deadline() const;
  /// Whether the next process would begin at the receipts' position, and not at the slot's.
  bool resumes_at_receipts() const;
  /// Whether the checkpoint of a stop is durable.
  bool is_saved() const { return ports_.checkpoints.settled_at(pacer_.raised(position())); }
  ReceiptLedger& receipts() { return receipts_; }
  const ReceiptLedger& receipts() const { return receipts_; }
  /// Schedules the receipts of the settled rows, and their position once the slot is validated.
  void save_receipts(SaveMode mode);
  /// Copies the source's state of the PostgreSQL catalog into the next checkpoint.
  void note_catalog(Now now);
  /// Converts an internal position to the form that is stored in checkpoints and confirmed to the
  /// slot. The two differ during a snapshot, whose rows have synthetic LSNs.
  ResumePoint written(const ResumePoint& point) const;
  HistoryMark mark_of(const ResumePoint& point) const { return history_.mark_of(point); }
  /// Returns the flushed LSN as it is stored in checkpoints and confirmed to the slot.
  Lsn position() const { return flushed_point().lsn; }
  /// Returns the LSN that may now be confirmed to the slot; never lower than `confirmed`.
  Lsn confirmable(Lsn confirmed) const;
  StandbyStatus status(Lsn confirmed) const;

  /// True once the replication stream has started on the current connection.
  bool link_up() const { return state_ == State::loading || state_ == State::open; }
  bool joined() const { return joined_; }
  /// Whether rows may be published.
  bool ready() const { return state_ == State::open && ports_.checkpoints.is_open(); }
  MonoTime joined_at() const { return joined_at_; }
  bool ever_streamed() const { return ever_streamed_; }
  const StreamStart& start() const { return start_; }
  /// The checkpoint from which this tenure resumed.
  const ResumePoint& resumed() const { return resumed_; }

 private:
  enum class State : std::uint8_t { none, slot_missing, loading, open };

  void load_checkpoint(Now now);
  bool poll_holding();
  bool stream_has_gap() const;
  Lsn delivered_before(const std::optional<StoredPosition>& stored) const;
  Result<std::optional<StoredPosition>> checkpoint_in_this_history() const;
  std::optional<std::string> replaced_server() const;
  Result<Lsn> fork_of(std::uint32_t timeline) const;
  Result<> validate_slot(std::optional<StoredPosition>& stored, Now now);
  Result<SlotVerdict> judge_or_recover(const std::optional<StoredPosition>& stored, Now now);
  Result<SlotVerdict> judge_creation(const std::optional<StoredPosition>& stored) const;
  Result<> look_once_more(const Error& error);
  Result<> replace_slot(Now now);
  bool checkpoint_before_slot(const std::optional<StoredPosition>& stored,
                              const SlotVerdict& verdict, Now now);
  bool record_missing_slot(Now now);
  Result<> start_tracker();
  Result<> apply(const StoredPosition& stored, Joined& joined);
  Result<> checked(Result<> result, Now now);
  void remove_retried(Now now);
  bool paces_checkpoints() const;
  Lsn note_position(Now now);
  void begin_checkpoints(const std::optional<StoredPosition>& stored, Now now);
  ResumePoint flushed_point() const { return written({tracker_.flushed_lsn(), {}, 0, 0}); }
  std::chrono::microseconds clock_ahead() const;
  void report(const SlotVerdict& verdict);

  const SlotPolicy policy_;
  const RelayPorts ports_;
  SlotHandshake* const slot_;
  TableRecovery* const tables_;
  AckTracker& tracker_;

  State state_ = State::none;
  /// True if the slot was already found missing once, so that the next miss is fatal.
  bool slot_missed_before_ = false;
  /// True if the checkpoint that was loaded for a missing slot serves that slot's stream too.
  bool is_preloaded_ = false;
  bool has_asked_for_hold_ = false;
  bool has_stood_by_ = false;
  bool new_slot_awaits_sink_ = false;
  bool has_new_slot_ = false;  ///< This tenure has made a slot that replaces none by a recovery.
  std::uint64_t tenure_ = 0;   ///< The store's number at the first stream.
  /// True if the checkpoint has been loaded but not applied yet.
  bool fresh_ = false;
  StreamStart start_;
  Lsn slot_at_start_;   ///< In the WAL, even if a snapshot has lowered the positions of `start_`.
  bool joined_ = true;  ///< True once the current stream is validated against the checkpoint.
  MonoTime joined_at_{};
  bool ever_streamed_ = false;
  SlotIdentity joined_identity_;
  GapRecorder gap_;
  WalHistory history_;
  ReceiptLedger receipts_;
  RecoveryRule rule_;
  WitnessPacer pacer_;
  ResumePoint resumed_;
};

}  // namespace outrider
