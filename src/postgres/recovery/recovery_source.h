// RecoverySource stands between the core and the stream, and puts a recovery before the stream when
// the core begins one. At all other times it passes everything on.
//
// Owns the run, the pace of late rows and the counters. The sources and the receipts outlive it.
// Thread: loop. Rules: docs/internals/design/receipts.md.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "core/ports/source.h"
#include "core/ports/table_recovery.h"
#include "postgres/client/notes.h"
#include "postgres/recovery/late_rows.h"

namespace outrider {

class ReceiptTable;
class RecoveryRun;
class RowReader;
class WalSource;

struct RecoveryStatus {
  bool is_running = false;
  std::uint64_t rows = 0;              ///< Delivered by the running recovery.
  std::optional<std::uint64_t> total;  ///< Once it has found them.
  std::uint64_t finished = 0;          ///< The number of recoveries.
  std::uint64_t all_rows = 0;          ///< Of those, and of the running one.
};

class RecoverySource final : public ChangeSource, public SlotHandshake, public TableRecovery {
 public:
  /// `inner` is `wal`, or the snapshot before it. `config` has passed with_native_columns().
  RecoverySource(EventLoop& loop, PipelineConfig config, DsnProvider dsn, NoteSink note,
                 ChangeSource& inner, WalSource& wal, const ReceiptTable& receipts);
  ~RecoverySource() override;

  void open(std::optional<Lsn> resume_from, Now now) override;
  Result<> join(std::optional<StoredPosition>& stored, StreamStart& start, Lsn flushed) override;
  Result<> drive(Now now) override;
  std::optional<MonoTime> deadline() const override;
  Result<bool> next(Change& change, Now now) override;
  bool has_buffered() const override;
  std::optional<MonoTime> next_tick() const override {
    return gives_changes() ? std::nullopt : inner_.next_tick();
  }
  bool awaits_acknowledgement() const override;
  std::string table_row() const override { return run_ ? "recovery" : inner_.table_row(); }
  void set_reading(bool on) override;
  Result<> send_status(const StandbyStatus& status, Now now) override;
  void close() override;
  SourceTraits traits() const override;
  SlotHandshake* handshake() override { return this; }
  std::string_view refused_bytes() const override { return inner_.refused_bytes(); }
  std::string_view server_run() const override { return inner_.server_run(); }
  void release_change() override { inner_.release_change(); }
  void finish() override { inner_.finish(); }
  SourceState state() const override { return inner_.state(); }
  const SlotIdentity& identity() const override { return inner_.identity(); }

  ResumePoint written(const ResumePoint& point) const override;
  void plan_return(Now now) override { slot_.plan_return(now); }
  void end_tenure(TenureEnd why) override;
  void replay_from(Lsn lsn) override { slot_.replay_from(lsn); }
  std::chrono::microseconds clock_ahead() const override { return slot_.clock_ahead(); }
  std::string other_slots_hint() const override { return slot_.other_slots_hint(); }
  std::string_view catalog() const override { return slot_.catalog(); }
  WallTime delivered_until(const StoredPosition& stored) const override {
    return slot_.delivered_until(stored);
  }
  void note_gap(const Error& warning) override { slot_.note_gap(warning); }
  bool has_unstored_gaps() const override { return slot_.has_unstored_gaps(); }
  void gaps_stored() override { slot_.gaps_stored(); }
  std::optional<Lsn> fork_of(std::uint32_t timeline) const override {
    return slot_.fork_of(timeline);
  }
  Lsn wal_end() const override { return slot_.wal_end(); }
  bool on_standby_server() const override { return slot_.on_standby_server(); }
  Trouble invalidation() const override { return slot_.invalidation(); }
  bool plan_slot_like(const StoredPosition& stored) override {
    return slot_.plan_slot_like(stored);
  }
  bool may_be_torn_down(const StoredPosition& stored) const override {
    return slot_.may_be_torn_down(stored);
  }
  bool notes_lost_slot(const StoredPosition& stored) const override {
    return slot_.notes_lost_slot(stored);
  }
  bool has_open_gap(const StoredPosition& stored) const override {
    return slot_.has_open_gap(stored);
  }
  std::string catalog_before_snapshot(std::string_view former, bool was_lost) const override {
    return slot_.catalog_before_snapshot(former, was_lost);
  }
  void allow_creation() override { slot_.allow_creation(); }

  std::string obstacle() const override;
  Result<std::optional<Forecast>> forecast(WallTime gap_from, Now now) override;
  void replace_slot() override;
  bool asks_for_tenure() const override { return !run_ && late_rows_.asks(); }
  bool has_late_rows() const override { return !late_rows_.due().empty(); }
  void begin(RecoveryProgress progress, Trouble loss) override;
  void note_progress(Lsn flushed, bool is_settled) override;
  bool is_running() const override { return run_ != nullptr; }
  bool owes_rows() const override;
  bool is_broken() const override;

  /// Closes the connections of a recovery, which the next tenure resumes.
  void drop_run();

  /// `repair` has made sure that no row of these tables is a changed one that was sent. A recovery
  /// of a gap then sends their rows, and opens a possible gap with the given clause.
  void vouch_for(std::map<std::string, std::string> doubts) { vouched_ = std::move(doubts); }

  LateRows& late_rows() { return late_rows_; }
  RecoveryStatus status() const;
  /// Where the stream went on after the last recovery of this tenure; its rows lie below.
  Lsn joint() const { return joint_; }
  /// Why the running recovery gives no rows yet.
  Trouble wait() const;
  /// Grows with each answer of the server to the recovery.
  std::uint64_t answers() const;
  /// Null unless a recovery is running.
  RowReader* reader() const;

  /// Is called when a recovery has ended; `had_gap` unless it was one of late rows.
  std::function<void(bool had_gap)> on_ended;

 private:
  struct Inquiry;

  bool gives_changes() const;
  bool awaits_stored_gaps() const;
  Result<bool> next_of_run(Change& change, Now now);
  Result<> take_checks(Now now);
  void open_gap(const std::string& table, const std::string& cause, Now now);
  void extend_gaps_of_loss(Now now);
  void finish_run(Now now);

  EventLoop& loop_;
  const PipelineConfig config_;
  const DsnProvider dsn_;
  const NoteSink note_;
  ChangeSource& inner_;
  SlotHandshake& slot_;
  WalSource& wal_;
  const ReceiptTable& receipts_;

  LateRows late_rows_;
  std::unique_ptr<Inquiry> inquiry_;  ///< Of the forecast, while the source asks for a slot.
  std::map<std::string, std::string> vouched_;
  std::unique_ptr<RecoveryRun> run_;
  Trouble loss_;                      ///< Of the run.
  bool has_reported_doubts_ = false;  ///< Likewise.
  Lsn joint_;
  MonoTime next_note_{};
  std::uint64_t finished_ = 0;
  std::uint64_t earlier_rows_ = 0;  ///< Of the runs before this one.
};

}  // namespace outrider
