// Relay: the core. Decides what is produced, what is confirmed, when to pause, reconnect and stop.
//
// Driven once a turn by its owner; pulls from a ChangeSource, maps rows, pushes into an EventSink,
// and sends positions back. It never touches a socket, a clock or a log: same calls, same results.
// It owns the phase and the order of a turn; its parts decide the rest. Thread: loop. Errors: they
// end in phase `stopped` with stop_error(). Rules: docs/reference/delivery.md,
// docs/internals/design/delivery.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/result.h"
#include "config/config.h"
#include "core/relay/flow_gate.h"
#include "core/relay/flow_window.h"
#include "core/relay/freeze_detector.h"
#include "core/relay/open_transaction.h"
#include "core/relay/relay_parts.h"
#include "core/relay/replacement_driver.h"
#include "core/relay/shutdown.h"
#include "core/relay/slot_judge.h"
#include "core/relay/stop_rule.h"
#include "core/relay/tenure.h"
#include "core/relay/traffic.h"
#include "core/relay/yield_rule.h"
#include "core/route/record_mapper.h"

namespace outrider {

class Relay {
 public:
  Relay(const RelayOptions& options, const RelayPorts& ports);

  /// One turn: reports first (they free space), then changes up to the turn's budget, then status.
  void turn(Now now);

  /// Before each turn that may be late: what this thread has computed since it began
  /// (base/thread_time.h). Tells a process that worked from one that stood still.
  void note_work(std::chrono::nanoseconds worked) { freeze_.note_work(worked); }

  /// SIGTERM: read to the end of the current transaction, wait for its acks, confirm, end.
  void request_stop(Now now);
  /// Lets a stop end without the acknowledgements that the owner knows will never come.
  void skip_drain() { shutdown_.skip_drain(); }

  /// An operator's pause: no row is taken until resume(). Acks, statuses and retries go on.
  void pause() { paused_here_ = true; }
  void resume() { paused_here_ = false; }
  bool paused_here() const { return paused_here_; }
  /// The pause that is stored for all relays of the pipeline.
  bool paused_for_all() const { return paused_for_all_; }
  bool paused_by_operator() const { return paused_here_ || paused_for_all_; }

  /// Other limits from now on; what is in flight stays.
  void set_limits(std::uint64_t records_max, std::uint64_t bytes_max,
                  std::chrono::milliseconds shutdown_timeout) {
    window_.set_limits(records_max, bytes_max);
    shutdown_.set_timeout(shutdown_timeout);
  }

  /// Send dead letters again; false when a retry asked for by a command is under way.
  bool start_retry(const RetryRequest& request);
  const RetryProgress& retry_progress() const { return tenure_->publisher.retry().progress(); }
  void cancel_retry() { tenure_->publisher.retry().cancel(); }
  /// See DeadLetterRetry::hold().
  bool hold_retries(bool on) { return tenure_->publisher.retry().hold(on); }
  /// True once no dead letter that was read before this call can be sent; ask again until then.
  bool drop_read_letters() { return tenure_->publisher.retry().drop_read_letters(); }
  /// The cause may be mended, so the automatic retries of all parked keys, or of one, are due.
  void retry_parked_keys();
  void retry_parked_key(std::string_view key) { tenure_->publisher.lanes().make_due(key); }

  /// See DeadLetterer.
  std::optional<StuckEvent> stuck_event() const {
    return tenure_->publisher.letters().stuck_event();
  }
  /// The same event, if it alone holds the slot back while the rows of other keys are relayed.
  std::optional<StuckEvent> lone_wait() const;
  Result<StuckEvent> skip(std::string_view event_id) {
    return tenure_->publisher.letters().skip(event_id);
  }
  SkipState skip_state(std::uint64_t sequence) const {
    return tenure_->publisher.letters().skip_state(sequence);
  }

  /// True while it streams, and knows all parked keys. The next two calls require that.
  bool takes_missed_rows() const;
  bool has_parked(std::string_view key, std::string_view topic) const {
    return tenure_->publisher.letters().has_parked(key, topic);
  }
  /// See DeadLetterer. A ticket is void once its tenure has ended.
  Result<std::optional<std::uint64_t>> store_missed(const DeadLetter& letter, Now now) {
    return tenure_->publisher.letters().store_missed(letter, now);
  }
  bool has_stored_missed(std::uint64_t ticket) const {
    return tenure_->publisher.letters().has_stored_missed(ticket);
  }

  /// Why rows wait although both links are up; nothing when they do not.
  Trouble trouble() const;
  /// Why it backs off from the sink, until that works again.
  const std::optional<Error>& sink_error() const { return sink_error_; }
  std::size_t parked_keys() const { return tenure_->publisher.parked_keys(); }

  Phase phase() const { return phase_; }
  /// Why it stopped; nothing after a clean stop.
  const std::optional<Error>& stop_error() const { return shutdown_.error(); }
  /// Stopped with everything acknowledged also confirmed at the server.
  bool confirmed_all() const { return shutdown_.confirmed_all(); }

  /// When the next turn is due even if no descriptor is ready; in the past: at once.
  std::optional<MonoTime> deadline(Now now) const;

  const RelayCounters& counters() const { return counters_; }
  const AckTracker& tracker() const { return tenure_->tracker; }
  ReceiptLedger& receipts() { return tenure_->handshake.receipts(); }
  const FlowWindow& window() const { return window_; }
  const Traffic& traffic() const { return traffic_; }
  /// Rows received from the server whose record or dead letter is not durable yet, with the one
  /// that waits and those whose producer was lost.
  std::uint64_t pending_records() const;
  SourceState source_state() const { return source_.state(); }
  /// The last position sent to the server as flushed.
  Lsn confirmed_lsn() const { return tenure_->confirmer.confirmed(); }
  /// A stream was started at least once in this process.
  bool ever_streamed() const {
    return tenure_->handshake.ever_streamed() || counters_.tenures_ended > 0;
  }
  /// Asked to stop, or stopping because of an error.
  bool stopping() const { return shutdown_.begun(); }

  static constexpr std::uint32_t kTurnChangesMax = 2'000;
  static constexpr std::uint32_t kTurnReportsMax = 10'000;
  /// From the oldest record without an acknowledgement to the newest there are at most so many
  /// times in_flight_records_max (docs/internals/design/delivery.md).
  static constexpr std::uint64_t kSpan = 4;

 private:
  void enter(Phase phase);
  void stop_with(Error error, Now now);
  void serve_replacement(Now now);
  void give_up_gap_record();
  bool row_waits_in_vain(Now now) const;
  bool records_wait_in_vain(Now now) const;
  bool waits_in_vain(Now now);
  bool abandon_part(Now now);
  void finish_or_stop(Now now);
  void lose_source(Error error, Now now);
  void lose_sink(Error error, Now now);
  void back_off_from_sink(Error error, Now now);
  void replace_producer(Now now);
  void rewind(Now now);
  void leave_stream(MonoTime until);
  void reconnect_as_planned(Now now);
  void note_what_works(Now now);
  void notice_freeze(Now now);
  void end_tenure(TenureEnd why, Now now);
  void wind_up(Now now);
  bool rests_for_recovery() const;
  void serve_recovery(Now now);
  void serve_peers(Now now);
  bool stream_awaits_older_rows() const;
  void relieve_other_keys(Now now);
  void update_gate();
  void update_window(Now now);

  bool wants_source() const;
  void drive_source(Now now);
  void drive_sink(Now now);
  void serve_reports(Now now);
  void pull_changes(Now now);
  bool pull_one(Now now);
  void advance_stop(Now now);
  void send_status_if_due(Now now);
  bool send_status(Now now);
  bool may_pull() const;
  void update_reading();
  void update_waking(Now now);

  void handle_pending(Now now);
  void handle_keepalive(const Keepalive& keepalive, Now now);
  void handle_start(const StreamStart& start, Now now);
  void handle_end(Now now);
  void settle(Now now);
  void advance_session(Now now);
  bool position_settled(Now now);
  Lsn confirmable() const { return tenure_->handshake.confirmable(tenure_->confirmer.confirmed()); }
  void take_refused(Refused refused, Now now);
  void serve_place(Now now);
  void serve_retry(Now now);
  void serve_receipts(Now now);
  bool awaits_receipts(Now now);
  bool has_room() const { return gate_.open() && !tenure_->handshake.receipts().is_full(); }

  const RelayOptions options_;
  const RelayPorts ports_;
  ChangeSource& source_;
  EventSink& sink_;
  const CheckpointStore& checkpoints_;
  RelayObserver& observer_;
  DeadLetterWriter* const place_;
  DeadLetterReader* const reader_;
  ReceiptStore* const receipt_store_;
  const bool transactional_;

  FlowWindow window_;
  FlowGate gate_;
  RelayCounters counters_;
  Traffic traffic_;
  std::unique_ptr<Tenure> tenure_;
  Shutdown shutdown_;
  FreezeDetector freeze_;
  StopRule rule_;
  YieldRule yield_;
  ReplacementDriver replacement_{ports_};
  MonoTime next_fitness_check_{};

  Phase phase_ = Phase::starting;
  bool opened_ = false;
  bool paused_here_ = false;
  bool paused_for_all_ = false;
  PendingChange pending_;
  Backoff backoff_;
  MonoTime retry_at_{};
  Relapses source_relapses_;
  Relapses sink_relapses_;
  std::optional<Error> sink_error_;
};

}  // namespace outrider
