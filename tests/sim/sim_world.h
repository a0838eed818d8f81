// SimWorld: a seeded world around the real Relay, decoder and mapper. No socket, no clock, no
// thread.
//
// It plays the database (WAL, slot, walsender that can be cut, restarted, or forget its latest
// confirmed position; failovers and replaced slots), the broker (checkpoints by the real
// WitnessBook, partitions, refused batches, lost outcomes, fatal errors,
// outages, a slow link or a quota, late appends of purged records; or transactions whose commit may
// be in doubt), the dead-letter table, rows older than the slot with the snapshots that show them,
// and the supervisor (crashes, clean stops, restarts of the relay) with an operator (retries,
// repairs, a restored backup), under a failure policy drawn for each seed, one random step at a
// time, and asks Invariants after each. The same seed gives the same trace.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "core/checkpoint/witness.h"
#include "core/decode/decoder.h"
#include "core/relay/relay.h"
#include "postgres/snapshot/snapshot_source.h"
#include "sim/fake_receipts.h"
#include "sim/fake_streaming.h"
#include "sim/fake_tracer.h"
#include "sim/invariants.h"
#include "sim/narrow_path.h"

namespace outrider::sim {

class FakeReceiver;

struct Row {
  bool outbox = true;
  bool message = false;     ///< A logical message; of a foreign prefix if it is not `outbox`.
  bool poison = false;      ///< The broker refuses whatever batch it is in.
  bool unroutable = false;  ///< Has no event type.
  std::string id;
  std::string key;
  std::string topic;
  std::uint64_t number = 0;  ///< Counts the key's rows in commit order.
  std::string note;          ///< By which its transaction was annotated before it.
};

struct Transaction {
  Lsn commit_lsn;
  Lsn commit_end_lsn;
  WallTime commit_time{};
  std::vector<Row> rows;
  bool alone = false;  ///< One non-transactional message, without begin and commit.
  std::optional<std::size_t> annotated_from;  ///< The first row behind an annotation.
};

/// What chance decides in this run.
struct Odds {
  double cut_link = 0, refuse_connection = 0, restart_server = 0, broker_outage = 0;
  double lose_outcome = 0, fatal_producer = 0, crash = 0, clean_stop = 0, busy = 0;
  double poison = 0, unroutable = 0, place_outage = 0;
  double cure = 0;  ///< While no relay runs: what the broker refused it takes from now on.
  double topic_outage = 0, retry_command = 0, restore = 0;
  /// A stored position loses its history mark, as if the released relay had written it.
  double unmarked_position = 0;
  /// While no relay runs, that of an idle clone moves the stored position.
  double idle_clone = 0;
  double lose_dead_letter = 0;  ///< The outcome of one that is sent to the dead-letter topic.
  double long_outage = 0;       ///< Longer than the relay remembers the fault of a topic.
  double failover = 0;
  double remake_slot = 0;  ///< A cluster manager creates the missing slot.
  bool transactional = false;
  DeadLetterConfig policy = {};
  /// The relay makes the slot and publishes first what was there before it.
  bool snapshot = false;
  /// Newer rows may have lower keys than older ones: no order by key holds then.
  bool random_keys = false;
  std::uint64_t records_max = 16, bytes_max = 1 << 14;
  int transactions = 40;
  PathLimit path = {};  ///< Unlike the faults, it stays to the end.
  bool streaming = false;  ///< The server streams some transactions while they are open.
  /// With KeyedSink: the receiver fails on a bad row instead of refusing it.
  double handler_fails = 0;
};

struct TableRow {
  std::string key;  ///< Of the table; texts of one length.
  Row row;
};

/// The database: what is committed, and how far the slot is.
struct Database {
  static constexpr Lsn kBegin = Lsn::from_wire(0x1000'0000);

  std::vector<Transaction> wal;
  std::vector<TableRow> table;  ///< In commit order; a snapshot shows the first so many.
  Lsn wal_end = kBegin;
  Lsn confirmed = kBegin;
  Lsn saved_confirmed = kBegin;  ///< What a restart of the server brings back.
  MonoTime down_until{};
  int restarts = 0;
  std::uint32_t timeline = 1;
  std::map<std::uint32_t, Lsn> forks;  ///< Where each earlier timeline ended.
  bool has_slot = true;
  std::optional<std::size_t> exported;  ///< Rows in the snapshot that the slot was made with.
  ReceiptTables receipts;
};

/// The broker, as far as it outlives the relay.
struct Broker {
  MonoTime down_until{};
  std::optional<StoredPosition> stored;
  int writers = 0;
  std::map<std::string, MonoTime> topic_down_until;
  /// A consumer of the events, if set.
  std::function<void(const std::string& key, const std::string& value)> on_append;
};

/// The dead-letter table.
struct LetterTable {
  std::map<std::int64_t, StoredLetter> rows;  ///< By number.
  std::int64_t last_number = 0;
  MonoTime down_until{};
};

class FakeSource final : public SlotSource {
 public:
  FakeSource(std::mt19937_64& random, Database& database, const Odds& odds, Invariants& invariants,
             Decoder& decoder)
      : random_(random), db_(database), odds_(odds), invariants_(invariants), decoder_(decoder) {}

  void open(std::optional<Lsn> resume_from, Now now) override;
  void replay_from(Lsn lsn) override { replay_from_ = lsn; }
  Result<> drive(Now now) override;
  Result<bool> next(Change& change, Now now) override;
  void set_reading(bool on) override { reading_ = on; }
  Result<> send_status(const StandbyStatus& status, Now now) override;
  void finish() override;
  void close() override;
  SourceState state() const override { return state_; }
  const SlotIdentity& identity() const override { return identity_; }
  std::optional<Lsn> fork_of(std::uint32_t timeline) const override {
    return db_.forks.contains(timeline) ? std::optional(db_.forks.at(timeline)) : std::nullopt;
  }
  Lsn wal_end() const override { return db_.wal_end; }
  void allow_creation() override {
    creation_allowed_ = true;
    state_ = SourceState::opening;
  }
  const std::string* exported_snapshot() const override {
    return exporting_ ? &snapshot_name_ : nullptr;
  }
  void snapshot_taken() override { exporting_ = false; }
  bool has_buffered() const override { return state_ == SourceState::streaming && arrived_ > 0; }
  std::optional<MonoTime> deadline() const override { return ready_at_; }

  /// The network: some bytes arrive, some statuses reach the server.
  void exchange(Now now);
  /// Statuses on the way reach no server either.
  void cut_for_good() {
    cut();
    statuses_.clear();
  }
  void cut() { cut_ = state_ != SourceState::closed; }

 private:
  Result<> identify();
  void make_slot();
  void begin_stream(Now now);
  Result<bool> next_message(Change& change);
  bool stream_ahead();
  Result<bool> next_streamed(Change& change);
  Result<bool> emit(Change& change, Lsn wal_start, std::string bytes);
  void deliver_statuses(std::size_t count);

  std::mt19937_64& random_;
  Database& db_;
  const Odds& odds_;
  Invariants& invariants_;
  Decoder& decoder_;
  SlotIdentity identity_{"1", "app", "slot", 1};
  SourceState state_ = SourceState::closed;
  std::optional<Lsn> resume_from_;
  Lsn replay_from_ = Lsn::max();
  MonoTime ready_at_{};
  bool reading_ = true;
  bool cut_ = false;
  bool creation_allowed_ = false;
  bool created_ = false;
  bool exporting_ = false;
  const std::string snapshot_name_ = "exported";
  bool start_pending_ = false;
  bool relation_sent_ = false;
  Lsn start_;
  std::uint64_t arrived_ = 0;
  std::size_t transaction_ = 0;
  std::size_t row_ = 0;
  bool begun_ = false;
  bool annotated_ = false;
  std::string buffer_;
  std::deque<StandbyStatus> statuses_;
  std::optional<FakeStreaming> streaming_;
  Lsn no_streaming_until_;  ///< The end of the transaction that the relay could not hold.
};

/// A session that reads pages of a few rows.
class FakeReader final : public RowReader {
 public:
  FakeReader(std::mt19937_64& random, Database& database, const Odds& odds, Invariants& invariants);

  void open() override;
  void take(std::string exported, SnapshotProgress from) override;
  Result<> drive(Now now) override;
  void close() override;
  void rest() override;
  void wake() override;
  bool closed() const override { return step_ == Step::closed; }
  bool looked() const override { return step_ >= Step::looked; }
  bool holds() const override { return step_ >= Step::holding; }
  bool ready() const override { return step_ == Step::ready; }
  const std::vector<PagedTable>& tables() const override { return tables_; }
  std::shared_ptr<const TableFacts> facts(std::size_t) const override { return nullptr; }
  const SnapshotProgress& progress() const override { return progress_; }
  std::uint64_t missing() const override { return 0; }
  const std::vector<std::string>& replaced() const override { return replaced_; }
  WallTime taken_at() const override { return taken_at_; }
  Lsn sees_until() const override { return sees_until_; }
  Result<> ask(std::size_t table, const PageRange& range, Now now) override;
  std::optional<QueryResult> take_page() override { return std::exchange(page_, std::nullopt); }
  bool asking() const override { return asked_.has_value(); }
  bool has_page() const override { return page_.has_value(); }
  void forget_page() override;
  std::optional<MonoTime> deadline() const override { return std::nullopt; }

 private:
  enum class Step : std::uint8_t { closed, connecting, looked, holding, ready };
  Result<> take_snapshot(Now now);
  void read_page();
  std::vector<const TableRow*> rows_within(const PageRange& range) const;

  std::mt19937_64& random_;
  Database& db_;
  const Odds& odds_;
  Invariants& invariants_;
  std::vector<PagedTable> tables_;
  const std::vector<std::string> replaced_;
  Step step_ = Step::closed;
  bool wanted_ = false;
  std::string exported_;
  SnapshotProgress progress_;
  std::size_t rows_seen_ = 0;
  int restarts_ = 0;
  WallTime taken_at_{};
  Lsn sees_until_;
  std::optional<PageRange> asked_;
  bool unwanted_ = false;
  std::optional<QueryResult> page_;
};

class FakeSink final : public EventSink, public Transactional, public CheckpointStore {
 public:
  FakeSink(std::mt19937_64& random, Broker& broker, const Odds& odds, Invariants& invariants)
      : random_(random), broker_(broker), odds_(odds), invariants_(invariants), path_(odds.path) {}

  Result<> drive(Now) override { return {}; }
  ProduceResult produce(const KafkaRecord& record, std::uint64_t sequence, ProduceOptions,
                        Now now) override;
  bool next_report(SinkReport& report) override;
  void restart(Now now) override;
  Trouble trouble() const override { return {}; }
  std::optional<MonoTime> deadline() const override { return std::nullopt; }
  SinkPath path() const override { return path_.path(); }
  Transactional* transactional() override { return odds_.transactional ? this : nullptr; }
  void open(const SlotIdentity& identity, Now now) override;
  void withdraw() override;
  bool is_open() const override { return session_ == Session::open; }
  std::optional<StoredPosition> loaded() const override { return stored_; }
  void mark(const ResumePoint& point, bool whole, Now now) override;
  void note_snapshot(const std::string& snapshot, Now) override {
    if (snapshot != snapshot_) book_.changed();
    snapshot_ = snapshot;
  }
  void note_history(const HistoryMark& mark) override { history_ = mark; }
  void note_catalog(std::string_view, Now) override {}
  void note_receipts_from(Lsn lsn) override { receipts_from_ = lsn; }
  void save(Lsn lsn, SaveMode mode, Now now) override;
  Lsn durable() const override { return odds_.transactional ? limit_ : book_.limit(); }
  bool settled_at(Lsn lsn) const override {
    return odds_.transactional ? limit_ == lsn : book_.settled_at(lsn);
  }
  std::string_view writer() const override { return writer_; }

  /// The broker works: records are appended, acknowledged, refused; purged ones may still land.
  void exchange(Now now);
  /// The relay process is gone: what is in flight may still be appended, reports never come.
  void abandon();
  /// The relay has sent its last status: nothing may be handed over any more.
  void expect_no_more() { no_more_ = true; }

 private:
  enum class Session : std::uint8_t { none, opening, open };
  struct Copy {
    std::uint64_t sequence;
    std::string id, key, topic, value;
    std::optional<RowPlace> letter_of;  ///< In the dead-letter topic.
  };
  bool topic_down(const std::string& topic) const;
  void append(const Copy& copy);
  void purge();
  void take_batch(std::size_t partition, std::size_t size);
  std::size_t arrivals(std::size_t partition);
  void time_out(const char* what);
  bool refuse_batch(std::size_t partition, std::size_t size);
  void accept(Copy copy, std::size_t partition);
  StoredPosition position(const ResumePoint& point, Lsn flushed) const;
  void store(const StoredPosition& position);
  void write_ahead();
  void work_on_transaction();
  void commit();

  std::mt19937_64& random_;
  Broker& broker_;
  const Odds& odds_;
  Invariants& invariants_;
  std::vector<std::deque<Copy>> partitions_{3};
  std::vector<std::deque<Copy>> unreported_{3};
  std::deque<Copy> late_;  ///< Purged by the client, still on the way to the broker.
  std::deque<SinkReport> reports_;
  bool fatal_ = false;
  bool no_more_ = false;
  Now now_;
  NarrowPath path_;
  std::size_t sending_ = 0;  ///< The partition whose turn it is on a narrow path.

  Session session_ = Session::none;
  SlotIdentity identity_;
  std::optional<StoredPosition> stored_;
  const std::string writer_ = std::to_string(++broker_.writers);
  Lsn receipts_from_ = Lsn::max();
  WitnessBook book_;
  std::optional<StoredPosition> writing_;
  std::string snapshot_;  ///< Stored beside the position.
  HistoryMark history_;

  Lsn limit_;
  std::optional<Lsn> wanted_;      ///< The last position that is to be saved without records.
  std::vector<Copy> transaction_;  ///< In the open Kafka transaction, accepted.
  std::optional<MonoTime> begun_at_;
  std::optional<ResumePoint> committing_;
  std::optional<ResumePoint> tail_;  ///< The last mark, with nothing behind it.
};

class FakePlace final : public DeadLetterWriter, public DeadLetterReader {
 public:
  FakePlace(std::mt19937_64& random, LetterTable& table, const DeadLetterConfig& policy,
            Invariants& invariants)
      : random_(random), table_(table), policy_(policy), invariants_(invariants) {}

  void open(const SlotIdentity&, Now) override { open_ = true; }
  bool ready() const override { return open_ && up_; }
  const std::vector<ParkedKey>& parked_keys() const override;
  bool names_rows() const override { return true; }
  Result<> drive(Now) override { return {}; }
  Result<ProduceStatus> store(const DeadLetter& letter, std::uint64_t sequence, Now now) override;
  bool next_stored(std::uint64_t& sequence) override;
  void fetch(const DeadLetterFilter& filter, std::int64_t after, std::uint32_t, Now) override {
    wish_ = filter;
    after_ = after;
    page_.reset();
  }
  std::optional<std::vector<StoredLetter>> take_fetched() override {
    return std::exchange(page_, std::nullopt);
  }
  void resolve(const RetryOutcome& outcome, Now) override { outcomes_.push_back(outcome); }
  void discard(std::int64_t, Now) override {}
  std::size_t unresolved() const override { return outcomes_.size(); }
  Trouble trouble() const override { return {}; }
  std::optional<MonoTime> deadline() const override { return std::nullopt; }

  void exchange(Now now);

 private:
  struct Pending {
    std::uint64_t sequence;
    StoredLetter letter;
  };
  void insert(StoredLetter letter, Now now);
  void apply(const RetryOutcome& outcome, Now now);
  std::vector<StoredLetter> select(const DeadLetterFilter& filter, Now now) const;

  std::mt19937_64& random_;
  LetterTable& table_;
  const DeadLetterConfig policy_;
  Invariants& invariants_;
  std::deque<Pending> pending_;
  std::deque<std::uint64_t> stored_;
  std::deque<RetryOutcome> outcomes_;
  std::optional<DeadLetterFilter> wish_;
  std::int64_t after_ = 0;
  std::optional<std::vector<StoredLetter>> page_;
  mutable std::vector<ParkedKey> parked_;
  bool open_ = false;
  bool up_ = true;
};

class SimWorld final : public RelayObserver {
 public:
  /// `keyed`: the sink is the real KeyedSink, and FakeSink only keeps the checkpoints.
  explicit SimWorld(std::uint64_t seed, bool keyed = false, bool receipts = false);
  ~SimWorld() override;

  /// Run to the end; empty if every invariant held, else what broke and where.
  std::string run();
  std::uint64_t trace_hash() const { return invariants_.trace_hash(); }

  void on_phase(Phase from, Phase to) override;
  void on_stream_start(Lsn from, bool resumed) override;
  void on_source_lost(const Error& error, std::chrono::milliseconds delay) override;
  void on_sink_restart(const Error& error, Lsn rewind_to) override;
  void on_row_refused(const OutboxEvent& event, Lsn commit_lsn, const Error& error) override;
  void on_transaction_acked(WallTime commit_time, std::uint64_t records, Now now) override;
  void on_stop_reason(const Error& error) override;
  void on_dead_letter(const OutboxEvent& event, const RowPlace& row, DeadLetterReason reason,
                      const Error&) override;
  void on_isolation(const Error&, std::size_t suspects) override;
  void on_rows_held(const Trouble&) override {}
  void on_slot_verdict(bool, const std::vector<Error>& warnings) override;
  void on_retried(std::int64_t, const std::string&, const Error*) override {}

 private:
  bool chance(double probability);
  std::uint64_t pick(std::uint64_t from, std::uint64_t to);
  void draw_odds();
  void draw_policy();
  void draw_path();
  void restore_backup();
  void slot_faults();
  void receipt_faults();
  void fail_over();
  void replace_slot();
  void remake_slot();
  bool slot_justifies(const Error& error) const;
  void answer_gap(const Error& error);
  bool policy_stops_for(const Error& error) const;
  void answer_stop(const Error& error);
  void calm_down();
  void start_relay();
  void stop_relay();
  void commit_something();
  void commit_transaction();
  void commit_message();
  Row make_row();
  bool rows_may_be_bad() const;
  void tell_committed(const Transaction& transaction);
  void faults();
  void step();
  bool finished() const;

  std::uint64_t seed_;
  bool keyed_;
  bool has_receipts_;
  std::mt19937_64 random_;
  Odds odds_;
  Now now_;
  Database db_;
  std::optional<Database> backup_;
  bool restored_ = false;  ///< And no operator has had the position forgotten since.
  struct {
    bool replaced = false;       ///< Dropped, remade, or restored with a later position.

    bool accepting = false;      ///< The next process has on_slot_lost: recreate.
    bool forgotten = false;      ///< The operator has deleted the checkpoint.
  } slot_;
  Lsn clone_position_;  ///< The last checkpoint that an idle clone wrote.
  Lsn slot_at_start_;   ///< Where the slot stood when the current relay process began.
  Broker broker_;
  LetterTable letters_;
  Invariants invariants_;
  std::unique_ptr<RecordMapper> mapper_;
  std::unique_ptr<Decoder> decoder_;
  std::unique_ptr<FakeSource> source_;
  std::unique_ptr<SnapshotSource> snapshot_;
  std::unique_ptr<FakeSink> sink_;
  std::unique_ptr<EventSink> keyed_sink_;
  FakeReceiver* receiver_ = nullptr;  ///< Owned by keyed_sink_.
  std::unique_ptr<FakePlace> place_;
  std::unique_ptr<FakeReceipts> receipts_;
  FakeTracer tracer_;
  std::unique_ptr<Relay> relay_;
  std::vector<std::uint64_t> key_numbers_;
  int committed_ = 0;
  std::uint64_t next_id_ = 1;
  std::string last_loss_;
  bool calm_ = false;  ///< The last part of a run: no more faults, everything must arrive.
};

}  // namespace outrider::sim
