// Pipeline: one source, one mapper, one sink and the core between them, wired from configuration.
//
// Owns all four and the observer. Thread: loop. Outlives: loop, log and metrics registry must
// outlive it. Errors: create() for what is wrong before any connection is made; later ones end in
// relay().stop_error(). It runs once: a restart makes a successor (supervised_pipeline.h).
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/loop/event_loop.h"
#include "base/loop/polled_call.h"
#include "base/thread_time.h"
#include "config/config.h"
#include "core/ports/slot_replacement.h"
#include "core/relay/relay.h"
#include "core/route/record_mapper.h"
#include "postgres/cleanup/outbox_cleaner.h"
#include "postgres/dead_letters/dead_letter_table.h"
#include "postgres/polling/polling_letters.h"
#include "postgres/polling/polling_source.h"
#include "postgres/polling/waiting_rows.h"
#include "postgres/recovery/recovery_source.h"
#include "postgres/replication/wal_source.h"
#include "postgres/snapshot/snapshot_source.h"
#include "service/observe/log.h"
#include "service/pipeline/letter_desk.h"
#include "service/pipeline/pipeline_meter.h"
#include "service/pipeline/pipeline_sink.h"
#include "service/pipeline/registry_setup.h"
#include "service/pipeline/relay_log.h"
#include "service/pipeline/republish.h"
#include "service/pipeline/stall_watch.h"
#include "service/pipeline/unsent_bound.h"
#include "service/spans/span_tracer.h"
#include "sinks/kafka/producer.h"

namespace outrider {

class ReceiptTable;
class Reconciler;

/// From rows to records, by the router that the configuration names; `now` is the start's time.
Result<std::unique_ptr<RecordMapper>> make_mapper(const PipelineConfig& config, WallTime now,
                                                  SchemaIds& ids = no_schema_ids());

/// Whether the policy keeps dead letters in a table of their own; else in a topic, or in the outbox
/// table itself (polling), or there are none.
bool needs_dead_letter_table(const PipelineConfig& config);
SlotPolicy slot_policy(const PipelineConfig& config);

inline bool polls(const PipelineConfig& config) {
  return config.source.mode == SourceMode::polling;
}

struct PipelineStart {
  /// An earlier pipeline of this process has streamed with these settings.
  bool proven = false;
  /// A sink that cannot be made, say for a missing secret, is the pipeline's stop error
  /// and not an error of create().
  bool defer_sink_error = false;
  /// Only to learn whether create() takes the settings: no client is made, and it cannot run.
  bool without_sink = false;
  /// Outlives the pipeline and its successors, which inherit it.
  EventJournal* journal = nullptr;
  std::string address = {};  ///< How operators reach this process; its successors inherit it.
  HandlerQueue* handler_queue = nullptr;  ///< Of a service; its successors inherit that too.
  SpanTracer::Emit emit_span = {};        ///< Empty while spans are off; its successors inherit it.
};

/// No acknowledgement, or no progress of the source, for limits.stall_timeout_ms.
struct Stall {
  std::chrono::seconds duration;
  Error why;  ///< Its side is `database` if the source has stalled.
};

class Pipeline {
 public:
  /// `dry_run_out` set: records are printed there, no broker is touched, nothing is confirmed.
  static Result<std::unique_ptr<Pipeline>> create(EventLoop& loop, Log& log, const Clock& clock,
                                                  const PipelineConfig& config,
                                                  std::FILE* dry_run_out, PipelineStart start = {});
  /// A new pipeline that keeps this one's recent errors and an operator's pause.
  Result<std::unique_ptr<Pipeline>> successor(const PipelineConfig& config,
                                              PipelineStart start) const;

  /// Once the relay has stopped: closes every connection, without blocking. The stopped relay stays
  /// for its counters. What dead_letters() returned is no longer valid.
  void release(Now now);
  bool released() const { return sink_ == nullptr; }
  /// Released, and the sink is gone: it can no longer write, or fence a successor.
  bool closed() const { return released() && !closing_; }
  /// Blocks until then, or until `end`: only for a process that is about to exit.
  void wait_closed(MonoTime end) const {
    if (closing_) {
      closing_->wait_until(end);
    }
  }

  /// Rows that are still in the tables, once more (pipeline/republish.h).
  Result<std::unique_ptr<Republish>> republish(const RepublishOrder& order) const {
    auto made = Republish::create(loop_, log_, clock_, config_, released() ? nullptr : relay_.get(),
                                  order, reconciler_, handler_queue_, emit_span_);
    if (made) (*made)->hold(republishing_);
    return made;
  }

  void turn(Now now);
  /// When turn() wants to be called, at the latest.
  std::optional<MonoTime> deadline(Now now) const;

  struct Readiness {
    bool ready = false;
    std::string reason;  ///< Never empty: what it is doing, or why it is not ready.
  };
  Readiness readiness() const;
  /// When it was first seen not to be ready; nothing while it is.
  std::optional<MonoTime> unready_since() const { return unready_since_; }
  std::optional<Stall> stall() const;
  /// The event of a key that has been waiting alone for a while, which is no stall.
  std::optional<StuckEvent> waiting_key() const;
  /// Why the source is not connected, if that is its own fault.
  Trouble source_trouble() const;
  /// What the broker's client alone complains of. Not once released.
  Trouble client_trouble() const;
  /// Why the broker takes no records, a stall included.
  Trouble broker_trouble() const;
  /// The same of the checkpoint table and the receipts.
  Trouble checkpoint_trouble() const;
  /// Whether the present stream writes receipts.
  bool writes_receipts() const;
  /// Relay::trouble(); nothing once released.
  Trouble relay_trouble() const { return released() ? Trouble() : relay_->trouble(); }
  /// What is wrong with single outbox tables now, while the others flow; none once released.
  std::vector<Error> table_problems() const;
  /// Relay::pending_records(), or with polling the rows that wait in the tables.
  std::uint64_t pending_events() const;
  /// "active", "standby" or "none", as status and metrics say it.
  const char* role() const;

  /// Changes with whatever this pipeline gets done: a change, an acknowledgement, a status, a
  /// question to the server, an attempt to connect, a phase (pipeline/life_watch.h).
  std::uint64_t progress_mark() const;
  /// It ought to make progress: due although it was just turned, or a stream is open.
  bool owes_progress(Now now) const;

  /// Nothing that lies behind the bound is relayed (daemon/run_end.h).
  void stop_before(const StreamBound& bound);
  /// Nothing that was committed before this moment is left to publish.
  bool published_all_since(MonoTime since) const;
  /// From now on; what is in flight stays.
  void set_limits(const LimitConfig& limits);
  /// Takes from `reloaded`, this pipeline in a newer file, which tables the other pipelines read.
  void follow_file(const PipelineConfig& reloaded);

  const std::string& name() const { return config_.name; }
  const PipelineConfig& config() const { return config_; }
  EventLoop& loop() const { return loop_; }
  Relay& relay() { return *relay_; }
  const Relay& relay() const { return *relay_; }
  /// One of the two is null.
  /// The aspects in which the configuration differs from that of another relay of the pipeline.
  std::vector<std::string> differences() const;
  const WalSource* wal() const { return source_.get(); }
  /// Null with polling, and while the checkpoint is unread or another relay holds the slot.
  GapBook* gaps() const { return source_ && source_->knows_gaps() ? &source_->gaps() : nullptr; }
  /// The same, or on a standby the gaps that the active relay has told of.
  const GapBook* shown_gaps() const;
  /// How to find the relay that holds the slot; empty unless this one waits for it.
  std::string active_relay() const { return source_ ? source_->active_relay() : std::string(); }
  /// The commands that standby relays have left for this one; null with polling.
  RequestBox* request_box() { return source_ ? &source_->peers().requests() : nullptr; }
  DsnProvider source_dsn() const;
  const PollingSource* polling() const { return polling_.get(); }
  /// Nothing where there is no slot, or nobody to ask about it.
  const std::optional<SlotHealth>& slot_health() const;
  /// Null with source.snapshot: never.
  const SnapshotSource* snapshot() const { return snapshot_.get(); }
  /// For how long the first snapshot has been open on the server, if it is.
  std::optional<std::chrono::milliseconds> snapshot_age(Now now) const;
  /// Null unless missed rows are sent from their tables.
  const RecoverySource* recovery() const { return recovery_.get(); }
  RecoverySource* recovery() { return recovery_.get(); }
  Reconciler* reconciler() { return reconciler_.get(); }
  /// Whether a snapshot or a recovery has yet to publish rows from before the slot's position.
  bool sends_older_rows() const;
  /// What the server knows of a position of the core's: such rows lie below the slot's.
  Lsn at_server(Lsn own) const {
    return std::max(
        {own, snapshot_ ? snapshot_->joint() : own, recovery_ ? recovery_->joint() : own});
  }
  RelayLog& observer() { return *observer_; }
  const RelayLog& observer() const { return *observer_; }
  PipelineMeter& meter() { return *meter_; }
  const PipelineMeter& meter() const { return *meter_; }
  EventJournal* journal() const { return journal_; }
  SinkWords sink_words() const { return words_of(config_.sink()); }
  /// Null in a dry run, and once released; the last two also for another kind of sink.
  const DeliveryCounts* counts() const { return released() ? nullptr : sink_->counts(); }
  const KafkaProducerSink* kafka() const { return released() ? nullptr : sink_->kafka(); }
  const KeyedSink* keyed() const { return released() ? nullptr : sink_->keyed(); }
  /// Null where the policy needs no table.
  const DeadLetterTable* letter_table() const { return letters_.get(); }
  /// Refused rows of a table that is polled; null for others.
  PollingLetters* polled_letters() { return polled_letters_.get(); }
  /// Null where nothing is removed.
  const OutboxCleaner* cleaner() const { return cleaner_.get(); }
  /// What was last counted, and when; null where nothing is counted, or not yet.
  const LetterSummary* letter_summary() const;
  MonoTime letter_summary_at() const;
  /// The refused events that are dead letters in a table now; nothing while that is not known.
  std::optional<std::uint64_t> refused_events(Now now) const;
  /// Events that the sink was given, and that it has acknowledged. Both include retried letters.
  std::uint64_t produced_events() const;
  std::uint64_t published_events() const;
  /// The commands' seat at the dead letters (pipeline/letter_desk.h); null: there are none.
  DeadLetterReader* dead_letters();

 private:
  Pipeline(EventLoop& loop, Log& log, const Clock& clock, PipelineConfig config,
           std::FILE* dry_run_out)
      : loop_(loop),
        log_(log),
        clock_(clock),
        config_(std::move(config)),
        dry_run_out_(dry_run_out) {}

  // In pipeline_health.cc.
  void watch_progress(Now now);
  void watch_waiting_key(Now now);
  void watch_readiness(Now now);
  StallWatch::Sample progress_sample() const;
  void watch_source(Now now);
  std::optional<MonoTime> unacknowledged_since() const;
  /// What has waited for longest in relation to its timeout.
  struct Wait {
    MonoTime since;
    MonoTime stalls_at;
    bool of_source = false;
  };
  std::chrono::milliseconds source_patience() const;
  std::optional<Wait> longest_wait() const;
  std::optional<MonoTime> stall_deadline() const;
  Error source_stall() const;
  Error sink_stall() const;
  Trouble sink_trouble() const;
  std::string causes() const;
  std::string snapshot_words() const;
  /// The reader that holds a snapshot while the source is closed, and the core does not drive it.
  RowReader* resting_reader() const;

  Result<ChangeSource*> make_source(bool dry_run);
  Result<> add_cleaner(const PipelineConfig& config);
  void attach_slot(RelayPorts& ports);
  void attach_polling(RelayPorts& ports);
  void attach_tracer(RelayPorts& ports, SpanTracer::Emit emit_span);
  Result<ChangeSource*> add_receipts(ChangeSource& source);
  void observe_letters(Now now);
  bool awaits_handler_to_stop() const;
  void tell_tracer_of_clock();
  void tell_sink_of_unsent(Now now);
  std::optional<Lsn> cleaned_until() const;

  EventLoop& loop_;
  Log& log_;
  const Clock& clock_;
  PipelineConfig config_;
  std::FILE* const dry_run_out_;
  EventJournal* journal_ = nullptr;
  std::string address_;
  HandlerQueue* handler_queue_ = nullptr;
  SpanTracer::Emit emit_span_;
  std::unique_ptr<SpanTracer> tracer_;
  std::uint64_t observed_open_ = 0;  ///< The attempt for which a standby has opened the letters.
  std::unique_ptr<RelayLog> observer_;
  std::unique_ptr<PipelineMeter> meter_;
  std::unique_ptr<WalSource> source_;
  std::unique_ptr<PollingSource> polling_;
  std::unique_ptr<SnapshotSource> snapshot_;
  std::unique_ptr<PipelineSink> sink_;
  std::unique_ptr<SchemaRegistry> registry_;
  std::unique_ptr<RecordMapper> mapper_;
  std::unique_ptr<DeadLetterTable> letters_;
  std::unique_ptr<LetterDesk> desk_;
  std::unique_ptr<PollingLetters> polled_letters_;
  std::unique_ptr<WaitingRows> waiting_rows_;
  std::shared_ptr<ReceiptTable> receipts_;
  std::unique_ptr<RecoverySource> recovery_;
  std::shared_ptr<Reconciler> reconciler_;
  std::unique_ptr<SlotReplacement> replacement_;
  std::unique_ptr<Relay> relay_;
  std::unique_ptr<OutboxCleaner> cleaner_;
  MonoTime work_noted_at_{};
  /// Each running Republish has a share of it.
  const std::shared_ptr<void> republishing_ = std::make_shared<bool>();
  UnsentBound unsent_;
  StallWatch stall_watch_;
  ProgressWatch source_watch_;
  MonoTime awake_since_{};  ///< The end of the last time in which this process did not run.
  std::optional<MonoTime> stall_due_;
  struct Stalled {
    MonoTime since;
    MonoTime logged_at;
    bool of_source = false;
    std::uint64_t acknowledged = 0;  ///< The count of events when the stall was noticed.
    std::string logged_code = {};
  };
  std::optional<Stalled> stalled_;
  MonoTime next_waiting_key_note_{};
  std::optional<MonoTime> unready_since_;
  MonoTime readiness_seen_at_{};
  std::optional<BlockingCall<bool>> closing_;  ///< The sink's destruction.
};

}  // namespace outrider
