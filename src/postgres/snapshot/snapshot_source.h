// SnapshotSource: a replication slot whose stream begins with the rows that were there before it.
//
// Stands between the core and the stream. When the slot is made, its exported snapshot is read in
// the order of the primary keys, a page at a time, and each page is given as a transaction whose
// positions lie below the slot's own; then the stream follows. So the core tracks, limits and
// acknowledges those rows like any others, and the slot stays where it is until all are in Kafka.
// How far they are goes with the stored position (written()), and another process goes on there
// with a new snapshot (join()). That one also sees newer rows, so a LookAhead comes before its
// pages, and the stream is started again behind them. Owns the reader's session; the stream
// outlives it. Thread: loop. Limits: those of TableRows. Rules and reasons:
// docs/internals/design/sources.md.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "core/ports/source.h"
#include "postgres/client/notes.h"
#include "postgres/replication/slot_source.h"
#include "postgres/snapshot/look_ahead.h"
#include "postgres/snapshot/table_rows.h"

namespace outrider {

/// For people: how far it is.
struct SnapshotStatus {
  enum class State : std::uint8_t { none, reading, done };
  State state = State::none;
  std::string table;                   ///< Being read.
  std::uint64_t rows = 0;              ///< Published.
  std::optional<std::uint64_t> total;  ///< Where it could be counted.
};

const char* to_string(SnapshotStatus::State state);

class SnapshotSource final : public ChangeSource, public SlotHandshake {
 public:
  /// Errors: `configuration` for an entry of outbox.tables that is no name or pattern.
  static Result<std::unique_ptr<SnapshotSource>> create(EventLoop& loop,
                                                        const PipelineConfig& config,
                                                        const DsnProvider& dsn,
                                                        const NoteSink& note, SlotSource& inner);
  SnapshotSource(SnapshotMode mode, std::string slot, std::unique_ptr<RowReader> reader,
                 const NoteSink& note, SlotSource& inner, OutboxConfig outbox = {},
                 RouteConfig route = {})
      : mode_(mode),
        slot_(std::move(slot)),
        outbox_(std::move(outbox)),
        route_(std::move(route)),
        note_(note),
        inner_(inner),
        rows_(std::move(reader), note, route_.sink) {}

  void open(std::optional<Lsn> resume_from, Now now) override;
  void replay_from(Lsn lsn) override { inner_.replay_from(underway() ? joint_ : lsn); }
  std::chrono::microseconds clock_ahead() const override { return inner_.clock_ahead(); }
  Result<> drive(Now now) override;
  Result<bool> next(Change& change, Now now) override;
  std::string_view refused_bytes() const override { return inner_.refused_bytes(); }
  std::string table_row() const override;
  std::string_view server_run() const override { return inner_.server_run(); }
  void release_change() override { inner_.release_change(); }
  void set_reading(bool on) override;
  Result<> send_status(const StandbyStatus& status, Now now) override;
  void finish() override;
  void close() override;
  ResumePoint written(const ResumePoint& point) const override;
  Result<> join(std::optional<StoredPosition>& stored, StreamStart& start, Lsn flushed) override;
  std::string_view catalog() const override { return inner_.catalog(); }
  void note_gap(const Error& warning) override { inner_.note_gap(warning); }
  bool has_unstored_gaps() const override { return inner_.has_unstored_gaps(); }
  void gaps_stored() override { inner_.gaps_stored(); }
  WallTime delivered_until(const StoredPosition& stored) const override {
    return inner_.delivered_until(stored);
  }
  void plan_return(Now now) override { inner_.plan_return(now); }
  void end_tenure(TenureEnd why) override;
  SourceTraits traits() const override {
    return {.replays = true, .begins_anew = anew_, .gives_older_rows = stage_ == Stage::rows};
  }
  SlotHandshake* handshake() override { return this; }
  const SlotIdentity& identity() const override { return inner_.identity(); }
  std::optional<Lsn> fork_of(std::uint32_t timeline) const override {
    return inner_.fork_of(timeline);
  }
  Lsn wal_end() const override { return inner_.wal_end(); }
  bool on_standby_server() const override { return inner_.on_standby_server(); }
  Trouble invalidation() const override { return inner_.invalidation(); }
  bool plan_slot_like(const StoredPosition& stored) override {
    return inner_.plan_slot_like(stored);
  }
  bool may_be_torn_down(const StoredPosition& stored) const override {
    return inner_.may_be_torn_down(stored);
  }
  bool notes_lost_slot(const StoredPosition& stored) const override {
    return inner_.notes_lost_slot(stored);
  }
  bool has_open_gap(const StoredPosition& stored) const override {
    return inner_.has_open_gap(stored);
  }
  std::string catalog_before_snapshot(std::string_view former, bool was_lost) const override {
    return inner_.catalog_before_snapshot(former, was_lost);
  }
  void allow_creation() override { creation_allowed_ = true; }
  SourceState state() const override {
    return creation_allowed_ ? SourceState::opening : inner_.state();
  }
  bool has_buffered() const override;
  std::optional<MonoTime> next_tick() const override {
    return stage_ == Stage::rows ? std::nullopt : inner_.next_tick();
  }
  bool awaits_acknowledgement() const override {
    return stage_ == Stage::confirming && (mode_ == SnapshotMode::only || stream_spent_);
  }
  std::optional<MonoTime> deadline() const override;

  SnapshotStatus status() const;
  RowReader& reader() { return rows_.reader(); }
  /// Whether the next event has to come from the tables, and not from the stream.
  bool reads_tables() const { return underway() && !looks_ahead(); }
  std::uint64_t answers() const { return rows_.reader().answers(); }
  /// Where the stream begins, behind all rows of the snapshot; none before the first stream.
  Lsn joint() const { return joint_; }
  /// source.snapshot: only, and there is nothing left to publish.
  bool finished() const { return mode_ == SnapshotMode::only && stage_ == Stage::over; }

 private:
  enum class Stage : std::uint8_t {
    unknown,     ///< Not joined yet.
    rows,        ///< Rows of the snapshot are given.
    confirming,  ///< All were given, not all are in Kafka: some may have to be given again.
    over,        ///< There is none, or none any more.
  };

  bool underway() const { return stage_ == Stage::rows || stage_ == Stage::confirming; }
  Result<> drive_reader(Now now);
  Result<> go_on(std::optional<StoredPosition>& stored, StreamStart& start, bool news);
  void begin(SnapshotProgress from, const StreamStart& start);
  void give_from_here(std::optional<StoredPosition>& stored, StreamStart& start);
  Result<> no_snapshot(const std::optional<StoredPosition>& stored);
  bool looks_ahead() const {
    return stage_ == Stage::rows && sees_newer_ && rows_.reader().ready();
  }
  Result<bool> look_ahead(Change& change, Now now);
  void end_look_ahead();
  Result<bool> next_after_look_ahead(Change& change, Now now);
  Result<bool> next_row(Change& change, Now now);
  void look_at_end();
  void apply_reading();
  void tell_progress(Now now);
  void note(LogLevel level, std::string message,
            std::vector<std::pair<std::string, std::string>> fields = {}) const;

  const SnapshotMode mode_;
  const std::string slot_;
  const OutboxConfig outbox_;
  const RouteConfig route_;
  const NoteSink note_;
  SlotSource& inner_;
  TableRows rows_;

  Stage stage_ = Stage::unknown;
  bool started_ = false;           ///< StreamStart was given since open().
  bool creation_allowed_ = false;  ///< By the core; ours comes when the tables can be read.
  bool made_ = false;              ///< We made the slot, and its rows are still to be read.
  bool reading_ = true;
  bool anew_ = false;
  std::string joined_text_;  ///< What was stored at the last join.
  Lsn joint_;                ///< The slot's position: rows lie below it, the stream above.
  Lsn flushed_;              ///< By the core.
  /// The snapshot is newer than the slot, and its rows that the stream brings are not known yet.
  bool sees_newer_ = false;
  std::optional<LookAhead> look_;
  bool stream_spent_ = false;  ///< A look ahead has taken changes from this stream.
  MonoTime next_note_{};
};

}  // namespace outrider
