// RelayLog: what the core does, told to the operator. The observer of one pipeline.
//
// Writes one line for each change of state and at most one a minute for what repeats in an outage;
// every line names pipeline and slot, every line about a row its LSN, event_id, event_type and
// aggregate_id, never a payload. Also remembers the last troubles for /readyz and
// /status. Thread: loop. Outlived by the log.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "config/config.h"
#include "core/ports/observer.h"
#include "core/ports/sink.h"
#include "postgres/client/notes.h"
#include "service/observe/log.h"
#include "service/pipeline/recent_troubles.h"

namespace outrider {

class RelayLog final : public RelayObserver {
 public:
  RelayLog(Log& log, std::string pipeline, std::string slot, SinkKind sink, const Clock& clock)
      : log_(log),
        pipeline_(std::move(pipeline)),
        slot_(std::move(slot)),
        sink_(sink),
        clock_(clock) {}

  void on_phase(Phase from, Phase to) override;
  void on_stream_start(Lsn from, bool resumed) override;
  void on_source_lost(const Error& error, std::chrono::milliseconds delay) override;
  void on_sink_restart(const Error& error, Lsn rewind_to) override;
  void on_row_refused(const OutboxEvent& event, Lsn commit_lsn, const Error& error) override;
  void on_transaction_acked(WallTime commit_time, std::uint64_t records, Now now) override;
  void on_stop_reason(const Error& error) override;
  void on_dead_letter(const OutboxEvent& event, const RowPlace& row, DeadLetterReason reason,
                      const Error& error) override;
  void on_isolation(const Error& error, std::size_t suspects) override;
  void on_rows_held(const Trouble& why) override;
  void on_slot_verdict(bool adopted, const std::vector<Error>& warnings) override;
  void on_retried(std::int64_t number, const std::string& event_id, const Error* refused) override;

  /// When a stall begins or gets another cause, and once a minute while it lasts.
  void on_stall(const Error& cause, std::chrono::milliseconds waited);
  void on_stall_over(std::chrono::milliseconds lasted);
  /// Once a minute while a key waits alone for as long as a stall takes.
  void on_waiting_key(const StuckEvent& event, std::chrono::milliseconds waited);

  /// A line of another room of this pipeline, which limits its own repeats.
  void note(ErrorSide side, const SourceNote& line);
  /// Callbacks that lead to note(), for a source and for the sink.
  auto source_notes() {
    return [this](const SourceNote& line) { note(ErrorSide::relay, line); };
  }
  auto sink_notes() {
    return [this](LogLevel level, std::string_view line) {
      note(ErrorSide::sink, {level, std::string(line), {}});
    };
  }
  /// For a source that gives refused rows again: which attempt the row at a position is in.
  void learn_attempts_from(std::function<std::int64_t(Lsn)> attempt_at) {
    attempt_at_ = std::move(attempt_at);
  }
  /// As the status and the metrics name it.
  const char* name_of(ErrorSide side) const;

  /// Why the database link is down, until it is up again.
  const Trouble& source_trouble() const { return source_trouble_; }
  /// The wait of one of the source's statements for a lock, while that is being reported.
  Trouble lock_wait() const;
  /// When an error stopped the pipeline, and the id of the event that caused it, if one did.
  std::optional<WallTime> stopped_at() const { return stopped_at_; }
  const std::string& refused_event() const { return refused_event_; }
  const RecentTroubles& recent() const { return recent_; }
  void note_discarded(std::string_view event_id) { recent_.note_resolved(event_id); }
  /// Takes over the recent troubles, and the flags for advice.
  void inherit(const RelayLog& earlier);

  /// `adviser` adds to the commands of a hint the flags that lead to this pipeline.
  using Adviser = std::function<std::string(std::string)>;
  void advise_with(Adviser adviser) { adviser_ = std::move(adviser); }
  std::string advice(std::string hint) const { return adviser_(std::move(hint)); }

  /// True from the sight of a lost slot until the relay has judged that loss.
  bool has_unjudged_loss() const { return has_unjudged_loss_; }
  void on_slot_missing() { has_unjudged_loss_ = true; }
  /// The pipeline is ready, perhaps as the standby of a relay that has judged it.
  void on_ready() { has_unjudged_loss_ = false; }

 private:
  /// The pipeline and the slot, then `fields`.
  std::vector<LogField> tagged(std::initializer_list<LogField> fields = {}) const;
  void remember(std::string_view side, const Error& error);

  Log& log_;
  std::string pipeline_;
  std::string slot_;
  SinkKind sink_;
  const Clock& clock_;
  Trouble source_trouble_;
  Trouble lock_wait_;
  MonoTime lock_seen_at_{};
  std::optional<WallTime> stopped_at_;
  std::string refused_event_;
  bool wait_is_over_ = false;  ///< No row is held any more, and none was acknowledged since.
  bool has_unjudged_loss_ = false;
  RecentTroubles recent_;
  Adviser adviser_ = [](std::string hint) { return hint; };
  std::function<std::int64_t(Lsn)> attempt_at_ = [](Lsn) { return 1; };
};

}  // namespace outrider
