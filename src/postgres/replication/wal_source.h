// WalSource: a replication slot as the relay's ChangeSource.
//
// Owns what survives a reconnect: the control and replication connections, the decoder, and what
// is known of the catalog. A SlotOpener exists for each attempt to connect, then a WalStream for as
// long as the connection lasts. Outlived by the loop. Thread: loop; nothing blocks. Errors that end
// a connection close the source; a server error that comes back at the same place kSameErrorMax
// times is `fatal`.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/loop/event_loop.h"
#include "config/config.h"
#include "core/decode/decoder.h"
#include "core/ports/source.h"
#include "postgres/catalog/catalog_watch.h"
#include "postgres/catalog/partition_map.h"
#include "postgres/checkpoints/checkpoint_contents.h"
#include "postgres/client/notes.h"
#include "postgres/client/sql_runner.h"
#include "postgres/gaps/gap_book.h"
#include "postgres/peers/pooled_locks.h"
#include "postgres/peers/slot_ownership.h"
#include "postgres/replication/consistency_wait.h"
#include "postgres/replication/replication_stream.h"
#include "postgres/replication/slot_claim.h"
#include "postgres/replication/slot_gaps.h"
#include "postgres/replication/slot_opener.h"
#include "postgres/replication/slot_source.h"
#include "postgres/replication/slot_watch.h"
#include "postgres/replication/stream_watch.h"
#include "postgres/replication/table_problems.h"
#include "postgres/replication/unread_slots.h"
#include "postgres/replication/wal_only_watch.h"
#include "postgres/replication/wal_stream.h"

namespace outrider {

/// For the rule of progress (pipeline_health.cc).
struct SourceProgress {
  bool work_ahead = false;
  std::uint64_t advances = 0;
};

ConnectionOptions walsender_options(const SourceConfig& source, const DsnProvider& dsn);

class WalSource final : public SlotSource {
 public:
  static constexpr int kSameErrorMax = 5;

  /// `leave_nothing` (a dry run): a missing slot is made as a temporary one, which ends with the
  /// connection, and a missing publication is refused rather than made.
  /// Errors: `configuration` for a former partition that is no table name.
  static Result<std::unique_ptr<WalSource>> create(EventLoop& loop, const SourceConfig& source,
                                                   const OutboxConfig& outbox,
                                                   const RouteConfig& route, const DsnProvider& dsn,
                                                   NoteSink note, bool leave_nothing = false);

  void open(std::optional<Lsn> resume_from, Now now) override;
  void replay_from(Lsn lsn) override { replay_from_ = lsn; }
  std::chrono::microseconds clock_ahead() const override { return slot_.plan.clock_ahead; }
  Result<> drive(Now now) override;
  Result<bool> next(Change& change, Now now) override;
  std::string_view refused_bytes() const override {
    return stream_ ? stream_->refused_bytes() : std::string_view();
  }
  std::string_view server_run() const override { return slot_.server_started; }
  void release_change() override {
    if (stream_) stream_->release_change();
  }
  void set_reading(bool on) override;
  Result<> send_status(const StandbyStatus& status, Now now) override;
  void finish() override;
  void plan_return(Now now) override;
  void close() override;
  const SlotIdentity& identity() const override { return latest().identity; }
  std::optional<Lsn> fork_of(std::uint32_t timeline) const override;
  Result<> join(std::optional<StoredPosition>& stored, StreamStart& start, Lsn flushed) override;
  /// What join() does for a stream behind a snapshot too: the catalogue is watched from here on.
  void watch_catalog(const std::optional<StoredPosition>& stored) override;
  std::string_view catalog() const override { return catalog_.seen(); }
  /// What is known of the outbox tables, which the clean-up reads and adds to.
  CatalogWatch& catalog_watch() { return catalog_; }
  const CatalogWatch& catalog_watch() const { return catalog_; }
  GapBook& gaps() { return catalog_.gaps(); }
  const GapBook& gaps() const { return catalog_.gaps(); }
  /// Whether gaps() is up to date: the checkpoint was read, and no other relay had the slot since.
  bool knows_gaps() const { return knows_gaps_; }
  void note_gap(const Error& warning) override { slot_gaps_.note(warning); }
  bool has_unstored_gaps() const override { return !gaps().is_stored(); }
  void gaps_stored() override { gaps().mark_stored(); }
  WallTime delivered_until(const StoredPosition& stored) const override {
    return CheckpointContents::of(stored).delivered_until;
  }
  void end_tenure(TenureEnd why) override;
  /// From now on the slot is used only if it is this pipeline's.
  void own_slot_as(const PipelineConfig& config);
  /// The aspects in which this standby differs from the relay that holds the slot.
  std::vector<std::string> differences() const {
    return ownership_ ? ownership_->differences() : std::vector<std::string>();
  }
  PeerWatch& peers() { return peers_; }
  const PeerWatch& peers() const { return peers_; }
  /// No row is read from the stream, and none is known to be covered, before the first look.
  bool awaits_first_look() const { return watch_.awaits_first_look(); }
  Lsn wal_end() const override { return latest().server_wal_end; }
  bool on_standby_server() const override { return latest().in_recovery; }
  Trouble invalidation() const override { return opener_ ? opener_->invalidation() : Trouble(); }
  bool plan_slot_like(const StoredPosition& stored) override;
  bool may_be_torn_down(const StoredPosition& stored) const override {
    return LostSlot::of(stored).kind.empty();
  }
  bool notes_lost_slot(const StoredPosition& stored) const override {
    return LostSlot::of(stored).note != LostSlot::Note::none;
  }
  bool has_open_gap(const StoredPosition& stored) const override {
    return !CheckpointContents::of(stored).gaps.empty();
  }
  std::string catalog_before_snapshot(std::string_view former, bool was_lost) const override;
  void allow_creation() override;
  /// From now on an invalidated slot leads a new tenure to the state `asking`.
  void recreate_invalidated_slots() { settings_.recreates_slot = true; }
  /// From now on a missing or invalidated slot leads to the state `asking`, if it is replaceable.
  void replace_lost_slots() { settings_.replaces_lost_slot = true; }
  bool slot_is_replaceable() const { return latest().is_replaceable; }
  void allow_replacement() {
    if (opener_) opener_->allow_replacement();
  }
  std::string other_slots_hint() const override { return latest().plan.other_slots_hint; }
  SourceState state() const override;
  bool has_buffered() const override;
  std::optional<MonoTime> next_tick() const override;
  std::optional<MonoTime> deadline() const override;

  /// A return to streaming waits while this says that records stay in flight.
  void learn_in_flight_from(std::function<bool()> in_flight) {
    progress_.in_flight = std::move(in_flight);
  }

  void set_other_pipelines(const OtherPipelines& others) {
    partitions_.set_other_pipelines(others);
    near_matches_.set_other_pipelines(others);
  }

  /// Give nothing that lies behind the bound.
  void stop_before(const StreamBound& bound) { progress_.bound = bound_ = bound; }
  /// Everything before the bound was given; for a time only if something came behind it.
  bool bound_reached() const { return progress_.bound_reached; }

  const std::string* exported_snapshot() const override {
    return opener_ ? opener_->exported_snapshot() : nullptr;
  }
  void snapshot_taken() override {
    if (opener_) opener_->snapshot_taken();
  }
  void read_ahead() override { progress_.bound = {}; }
  std::optional<Lsn> commits_end(MonoTime time) const override;

  /// Work lies ahead of a stream that is not known to have reached the end of the WAL, and of a
  /// standby whose slot another program holds.
  SourceProgress progress(MonoTime now) const;
  /// How old the stream's last transaction was when the server sent it; nothing before the first.
  std::optional<std::chrono::duration<double>> transaction_age() const {
    return progress_.transaction_age;
  }
  bool server_computes() const { return watch_.walsender().activity == WalsenderActivity::working; }
  /// Why that work is not done, as far as the server tells.
  Error hold_up(MonoTime now) const;
  Trouble creation_wait() const { return opener_ ? opener_->creation_wait() : std::nullopt; }
  /// In words, while this relay is a standby.
  std::string slot_holder() const { return opener_ ? opener_->holder().words : std::string(); }
  /// How to find the relay that holds the slot; empty unless this one is a standby.
  std::string active_relay() const;
  /// Set while this relay waits behind a walsender that streams to nobody.
  Trouble stuck_holder() const;

  /// Of the last stream.
  const StartPlan& plan() const { return slot_.plan; }
  const OpenedSlot& slot() const { return slot_; }
  std::uint64_t opens() const { return opens_; }  ///< Less one: reconnects of the stream.
  std::uint64_t control_reconnects() const { return watch_.reconnects(); }
  /// What the server says about the slot, asked every watch_interval_ms while streaming and while
  /// waiting; nothing while there is no control connection.
  const std::optional<SlotHealth>& slot_health() const { return slot_watch_.health(); }
  WalOnlyRisk wal_only_risk() const;
  const ConnectionShare& connection_share() const { return share_; }
  const std::map<std::string, Error>& unread_slots() const { return unread_.found(); }
  /// Whether the server streams open transactions now, and the memory that they take here.
  bool streams_open_transactions() const { return stream_ && stream_->commit_gate(); }
  std::uint64_t open_transaction_bytes() const {
    return streams_open_transactions() ? stream_->commit_gate()->streamed().held_bytes() : 0;
  }
  std::uint64_t streaming_suspensions() const { return history_.streaming.suspensions(); }
  /// What is wrong with single outbox tables now. Each names its table, and has the remedy as hint.
  std::vector<Error> table_problems() const { return near_matches_.added_to(problems_.all()); }
  /// Estimates of the time spent on taking messages from the connection, and on decoding them.
  double receive_seconds() const { return progress_.receive_time.seconds(); }
  double decode_seconds() const { return progress_.decode_time.seconds(); }

 private:
  struct RepeatedError {
    Lsn at;
    std::string code;
    int count = 0;
  };

  WalSource(EventLoop& loop, WalSettings settings, const DsnProvider& dsn, PartitionMap partitions);

  const OpenedSlot& latest() const {
    return opener_ && opener_->identified() ? opener_->slot() : slot_;
  }
  bool in_phase(SlotOpener::Phase phase) const { return opener_ && opener_->phase() == phase; }
  bool has_asked_for_stream() const {
    return stream_ || consistency_ || in_phase(SlotOpener::Phase::starting);
  }
  bool knows_slot(MonoTime now) const;
  Result<> drive_opening(Now now);
  void begin_stream(Now now);
  Result<> drive_streaming(Now now);
  void disconnect();
  void switch_streaming(Now now);
  Result<> switch_empty_transactions();
  void suspend_streaming(const std::string& why, Now now);
  bool open_transaction_failed(const Error& error) const;
  tl::unexpected<Error> close_with(Error error, Now now);
  Error with_last_good(Error error) const;
  Error judge_repeated(Error error);
  bool comes_again(const Error& error);
  int count_repeats(const std::string& code);

  WalSettings settings_;
  SqlRunner control_;
  ReplicationStream replication_;
  SlotClaim claim_;
  PooledLocks pooled_locks_;
  ShutdownWatch shutdown_;
  ConnectionShare share_{settings_.note};
  UnreadSlotWatch unread_;
  CatalogWatch catalog_;
  SlotGaps slot_gaps_;
  PeerWatch peers_{settings_.source.slot};
  std::optional<SlotOwnership> ownership_;
  WalOnlyWatch wal_only_{catalog_};
  SlotWatch slot_watch_;
  PartitionMap partitions_;
  StreamWatch watch_;
  TableProblems problems_{settings_.outbox};
  NearMatchWatch near_matches_{TableRule::create(settings_.outbox).value_or(TableRule()),
                               settings_.source, settings_.note};
  std::unique_ptr<Decoder> decoder_;

  SlotOpener::History history_;
  OpenedSlot slot_;  ///< Of the last stream.
  WalStream::Progress progress_;
  StreamBound bound_;
  RepeatedError repeated_;
  Lsn replay_from_ = Lsn::max();
  Lsn told_flushed_lsn_;  ///< Highest ever, over all connections.
  bool knows_gaps_ = false;
  bool has_warned_of_no_notices_ = false;
  bool reading_ = true;
  bool returning_ = false;  ///< The next close() is part of a planned reconnect.
  /// Set while the replication connection of a closed stream holds the slot for a pending claim.
  std::optional<MonoTime> lingers_until_;
  std::uint64_t opens_ = 0;

  // At most one of them exists; neither while the source is closed.
  std::optional<SlotOpener> opener_;
  std::optional<WalStream> stream_;
  std::optional<ConsistencyWait> consistency_;  ///< Beside an opener that has started the stream.
};

}  // namespace outrider
