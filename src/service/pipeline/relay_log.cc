#include "service/pipeline/relay_log.h"

#include "postgres/client/connection.h"

namespace outrider {
namespace {

constexpr std::chrono::minutes kRepeatInterval{1};

}  // namespace

void RelayLog::remember(std::string_view side, const Error& error) {
  Error advised = error;
  advised.hint = advice(error.hint);
  recent_.add(side, advised, clock_.now().wall);
}

void RelayLog::inherit(const RelayLog& earlier) {
  recent_ = earlier.recent_;
  adviser_ = earlier.adviser_;
}

const char* RelayLog::name_of(ErrorSide side) const {
  switch (side) {
    case ErrorSide::database:
      return "database";
    case ErrorSide::sink:
      return words_of(sink_).section;
    case ErrorSide::checkpoints:
      return "checkpoints";
    case ErrorSide::dead_letters:
      return "dead_letters";
    case ErrorSide::unknown:
    case ErrorSide::relay:
      break;
  }
  return "relay";
}

std::vector<LogField> RelayLog::tagged(std::initializer_list<LogField> fields) const {
  std::vector<LogField> all = {{"pipeline", pipeline_}, {"slot", slot_}};
  all.insert(all.end(), fields);
  return all;
}

void RelayLog::on_phase(Phase from, Phase to) {
  // What a change of phase means to people has a line of its own; this one is for tracing.
  log_.write(LogLevel::debug, "phase changed",
             tagged({{"from", to_string(from)}, {"to", to_string(to)}}));
}

void RelayLog::on_stream_start(Lsn from, bool resumed) {
  source_trouble_.reset();
  has_unjudged_loss_ = false;
  // The first start is told by the source, with plugin and process; a resumption is news.
  log_.write(resumed ? LogLevel::info : LogLevel::debug,
             resumed ? "stream resumed" : "stream started", tagged({{"lsn", from}}));
}

void RelayLog::on_source_lost(const Error& error, std::chrono::milliseconds delay) {
  source_trouble_ = error;
  // A lock timeout does not end the wait: the next connection meets the same lock.
  if (error.cause == ErrorCause::lock) {
    if (!lock_wait()) lock_wait_ = error;
    lock_seen_at_ = clock_.now().mono;
  }
  remember(name_of(error.side), error);
  std::string what = "no link to the database, trying again";
  if (error.code == "FILTER_OUTDATED" || error.cause == ErrorCause::frozen) {
    what = "reopening the stream";
  } else if (error.cause == ErrorCause::slot_lost) {
    what = "there is no slot to read, trying again";
    has_unjudged_loss_ = true;
  } else if (error.side == ErrorSide::sink) {
    what = std::string(words_of(sink_).name) + " is slow, trying again";
  }
  log_.write_limited(LogLevel::warn, pipeline_ + "/source/" + error.code + error.message,
                     clock_.now(), kRepeatInterval, what,
                     tagged({{"error", error.message},
                             {"code", error.code},
                             {"hint", error.hint},
                             {"retry_in_ms", delay}}));
}

void RelayLog::on_sink_restart(const Error& error, Lsn rewind_to) {
  remember(name_of(error.side), error);
  log_.write(LogLevel::warn,
             "producer replaced: delivery of some records is unknown, they are sent again",
             tagged({{"error", error.message},
                     {"code", error.code},
                     {"hint", error.hint},
                     {"rewind_to_lsn", rewind_to}}));
}

void RelayLog::on_row_refused(const OutboxEvent& event, Lsn commit_lsn, const Error& error) {
  if (!stopped_at_) refused_event_ = event.event_id.substr(0, RecentTroubles::kTextBytesMax);
  remember("row", error);
  log_.write(LogLevel::error, "row cannot be relayed",
             tagged({{"table", event.table},
                     {"event_id", event.event_id},
                     {"event_type", event.event_type},
                     {"commit_lsn", commit_lsn},
                     {"attempt", attempt_at_(commit_lsn)},
                     {"error", error.message},
                     {"code", error.code},
                     {"hint", error.hint}}));
}

void RelayLog::on_stop_reason(const Error& error) {
  source_trouble_ = error;
  stopped_at_ = clock_.now().wall;
  remember(name_of(error.side), error);
  log_.write(error.restarts ? LogLevel::warn : LogLevel::error,
             error.restarts ? "pipeline restarts" : "pipeline stops",
             tagged({{"kind", to_string(error.kind)},
                     {"error", error.message},
                     {"code", error.code},
                     {"hint", advice(error.hint)}}));
}

void RelayLog::on_dead_letter(const OutboxEvent& event, const RowPlace& row,
                              DeadLetterReason reason, const Error& error) {
  recent_.add_letter(event, reason, error, clock_.now().wall);
  // Followers of one parked key may be many; the first one says it.
  const bool follower = reason == DeadLetterReason::key_parked;
  const bool stays = slot_.empty();  // It was read from its table: polled, or republished.
  const char* what =
      follower
          ? (stays ? "row waits behind a refused one of its key"
                   : "row is stored as a dead letter, because an earlier event of its key is one")
          : (stays ? "row is refused and stays in its table" : "row becomes a dead letter");
  if (reason == DeadLetterReason::postponed) {
    what = "row waits in the dead-letter table, so that its key holds up no other";
  }
  const std::string line =
      follower ? "/follower/" + std::string(event.aggregate_id)
               : "/letter/" + row.commit_lsn.to_string() + "/" + std::to_string(row.index);
  log_.write_limited(LogLevel::warn, pipeline_ + line, clock_.now(), kRepeatInterval, what,
                     tagged({{"reason", to_string(reason)},
                             {"table", event.table},
                             {"event_id", event.event_id},
                             {"event_type", event.event_type},
                             {"commit_lsn", row.commit_lsn},
                             {"index", row.index},
                             {"attempt", follower ? 0 : attempt_at_(row.commit_lsn)},
                             {"error", error.message},
                             {"code", error.code},
                             {"hint", error.hint}}));
}

void RelayLog::on_isolation(const Error& error, std::size_t suspects) {
  remember(words_of(sink_).section, error);
  log_.write(LogLevel::warn, "a batch was refused, its rows are sent again one by one",
             tagged({{"rows", suspects}, {"error", error.message}, {"code", error.code}}));
}

// A row that is no longer held may only have been given back to its source, so the good news waits
// for an acknowledgement.
void RelayLog::on_transaction_acked(WallTime /*commit_time*/, std::uint64_t /*records*/, Now now) {
  if (!wait_is_over_) return;
  wait_is_over_ = false;
  log_.write_limited(LogLevel::info, pipeline_ + "/flow", now, kRepeatInterval, "rows flow again",
                     tagged());
}

void RelayLog::on_rows_held(const Trouble& why) {
  wait_is_over_ = !why;
  if (wait_is_over_) return;
  remember(name_of(why->side), prefixed("rows wait: ", *why));
  const std::string reason = describe(why);
  log_.write_limited(LogLevel::error, pipeline_ + "/held/" + reason, clock_.now(), kRepeatInterval,
                     "rows wait", tagged({{"reason", reason}}));
}

void RelayLog::on_slot_verdict(bool adopted, const std::vector<Error>& warnings) {
  if (adopted) {
    log_.write(LogLevel::info,
               std::string("no position of this slot is stored in ") + words_of(sink_).checkpoints +
                   " yet: the slot is adopted as it is",
               tagged());
  }
  for (const Error& warning : warnings) {
    remember("slot", warning);
    log_.write(LogLevel::warn, warning.message, tagged());
  }
}

void RelayLog::on_retried(std::int64_t number, const std::string& event_id, const Error* refused) {
  std::vector<LogField> fields = tagged({{"number", number}, {"event_id", event_id}});
  if (refused != nullptr) {
    remember("row", *refused);
    fields.emplace_back("error", refused->message);
    fields.emplace_back("code", refused->code);
  } else {
    recent_.note_resolved(event_id);
  }
  log_.write(refused == nullptr ? LogLevel::info : LogLevel::warn,
             refused == nullptr ? "dead letter delivered" : "dead letter refused again", fields);
}

void RelayLog::on_stall(const Error& cause, std::chrono::milliseconds waited) {
  remember(name_of(cause.side), cause);
  log_.write(LogLevel::error,
             cause.side == ErrorSide::database
                 ? "pipeline is stalled: no event arrives from PostgreSQL"
                 : "pipeline is stalled: nothing is acknowledged",
             tagged({{"side", name_of(cause.side)},
                     {"reason", cause.message},
                     {"code", cause.code},
                     {"hint", cause.hint},
                     {"waited_ms", waited}}));
}

void RelayLog::on_stall_over(std::chrono::milliseconds lasted) {
  log_.write(LogLevel::info, "pipeline is no longer stalled", tagged({{"lasted_ms", lasted}}));
}

void RelayLog::on_waiting_key(const StuckEvent& event, std::chrono::milliseconds waited) {
  log_.write(LogLevel::warn,
             "an event waits for its receiver, and its key with it; other keys go on, and no event "
             "is lost",
             tagged({{"event_id", event.id},
                     {"topic", event.topic},
                     {"reason", event.error.message},
                     {"code", event.error.code},
                     {"hint", event.error.hint},
                     {"waited_ms", waited}}));
}

Trouble RelayLog::lock_wait() const {
  constexpr std::chrono::seconds kReportLifetime{5};  // LockWatch repeats its report more often.
  return clock_.now().mono < lock_seen_at_ + kReportLifetime ? lock_wait_ : std::nullopt;
}

void RelayLog::note(ErrorSide side, const SourceNote& line) {
  std::vector<LogField> all = tagged();
  Error trouble = caused_by(line.cause, transient(line.message));
  trouble.events_may_be_missing = line.events_may_be_missing;
  for (const auto& [name, value] : line.fields) {
    if (name != "slot") {  // Said already; a JSON line must not say it twice.
      all.emplace_back(name, name == "hint" ? advice(value) : value);
    }
    if (name == "error" || name == "what") {
      trouble.message += ": " + value;
    } else if (name == "code") {
      trouble.code = value;
    } else if (name == "hint") {
      trouble.hint = value;
    }
  }
  if (line.cause == ErrorCause::lock) {
    lock_wait_ = trouble;
    lock_wait_->hint = "end that transaction";
    lock_wait_->code = kLockNotAvailable;
    lock_seen_at_ = clock_.now().mono;
  }
  has_unjudged_loss_ |= line.cause == ErrorCause::slot_lost;
  if (line.level >= LogLevel::warn) {
    remember(name_of(side), trouble);
  }
  log_.write(line.level, line.message, all);
}

}  // namespace outrider
