#include "postgres/polling/polling_source.h"

#include <utility>

#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/event_warnings.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// Layout ids that no decoder gives; each is used once in a process.
std::uint64_t next_polled_layout = 1ULL << 61;
/// Each statement; a table that is locked is waited for less long.
constexpr milliseconds kPollPatience{60'000};
/// The table has changed since its columns were read.
constexpr char kNoSuchColumn[] = "42703";
/// A division by zero: PollingSql::publish().
constexpr char kNotMarked[] = "22012";

/// What would refuse the same marks for ever, while their rows are published again and again: a
/// value, a constraint, a view's condition, a trigger that raises.
bool refuses_marks(const std::string& sqlstate) {
  for (const char* prefix : {"22", "23", "44", "P0"}) {
    if (sqlstate.starts_with(prefix)) {
      return true;
    }
  }
  return false;
}

/// Drawn from the upper half, so that rows that failed together do not come back together.
milliseconds retry_pause(const DeadLetterConfig& letters, std::int64_t refusals,
                         std::mt19937_64& random) {
  const std::int64_t pause = retry_delay(letters, refusals).count();
  return milliseconds(std::uniform_int_distribution<std::int64_t>(pause / 2, pause)(random));
}

}  // namespace

Result<std::unique_ptr<PollingSource>> PollingSource::create(EventLoop& loop,
                                                             const PipelineConfig& config,
                                                             const DsnProvider& dsn, NoteSink note,
                                                             const Connector& connector) {
  OUTRIDER_TRY(QualifiedName table, parse_table_name(config.outbox.tables.at(0)));
  return std::unique_ptr<PollingSource>(
      new PollingSource(loop, config, std::move(table), dsn, std::move(note), connector));
}

PollingSource::PollingSource(EventLoop& loop, const PipelineConfig& config, QualifiedName table,
                             const DsnProvider& dsn, NoteSink note, const Connector& connector)
    : source_(config.source),
      outbox_(config.outbox),
      route_(config.route),
      letters_(config.dead_letters),
      name_(std::move(table)),
      note_(std::move(note)),
      hold_max_(config.source.polling.hold_max_ms),
      options_(pooled_connection(config.source, dsn, "outrider_polling")),
      runner_(connector(loop, options_)),
      random_(std::random_device{}()),
      schedule_(milliseconds(config.source.polling.interval_ms), random_()) {}

void PollingSource::note(LogLevel level, std::string message, std::string hint) const {
  SourceNote line{level, std::move(message), {{"table", quote_table_name(name_)}}};
  if (!hint.empty()) {
    line.fields.emplace_back("hint", std::move(hint));
  }
  note_(line);
}

// ---- the link ----------------------------------------------------------------------------------

void PollingSource::open(std::optional<Lsn> resume_from, Now now) {
  open_ = true;
  started_ = finishing_ = false;
  if (!runner_.closed() && runner_.connection().hung_up()) {
    runner_.close();
  }
  const bool alive = !runner_.closed();
  anew_ = resume_from.has_value() && (!alive || give_back_);
  if (!alive) {
    prepared_ = false;
    forget_batch();
    return;
  }
  runner_.connection().wake();
  if (!anew_ && resume_from) {
    batch_.flush(*resume_from);
    batch_.rewind();
  }
  static_cast<void>(now);
}

void PollingSource::close() {
  open_ = started_ = false;
  if (!prepared_) {
    runner_.close();
  } else {
    runner_.connection().rest();  // With the rows, which the core may want again.
  }
}

void PollingSource::forget_batch() {
  batch_.clear();
  give_back_ = false;
}

Result<> PollingSource::drive(Now now) {
  if (!open_) {
    return {};
  }
  Result<> driven = advance(now);
  if (!driven) {
    open_ = false;
    if (!give_back_) {
      runner_.close();
    }
  }
  return driven;
}

Result<> PollingSource::advance(Now now) {
  prepared_ = prepared_ && !runner_.closed();
  OUTRIDER_TRY(runner_.poll(now, [this](Now at) { return on_connected(at); }));
  if (runner_.connection().take_notifications()) {
    schedule_.expect_rows();
  }
  OUTRIDER_TRY(runner_.dispatch(now));
  if (!runner_.idle()) {
    return {};
  }
  return batch_.held() ? on_holding(now) : on_idle(now);
}

/// `on_rows` may be null.
Result<> PollingSource::send(const std::string& sql, OnRows on_rows, Now now) {
  return runner_.submit(
      sql, now, kPollPatience, [this, on_rows](Answer answer, Now at) -> Result<> {
        if (answer.error) {
          return fail(explain(*answer.error));
        }
        ++answers_;
        return on_rows == nullptr ? Result<>() : (this->*on_rows)(answer.rows, at);
      });
}

Error PollingSource::explain(const ServerError& refusal) const {
  if (prepared_ && refuses_marks(refusal.sqlstate)) {
    const bool silent = refusal.sqlstate == kNotMarked;
    // Each retry would publish the same rows once more.
    return never_retried(
        {ErrorKind::configuration,
         "published rows of " + quote_table_name(name_) + " cannot be marked" +
             (silent ? "" : ": " + refusal.message),
         "a trigger, rule or constraint keeps them as they are: remove it, or let it pass the "
         "relay's role",
         refusal.sqlstate});
  }
  Error error = classify_server_error("cannot poll the outbox table", refusal);
  if (prepared_ && refusal.sqlstate == kNoSuchColumn) {
    error.kind = ErrorKind::transient;  // They are read again, and judged then.
  }
  return error;
}

Result<> PollingSource::on_connected(Now now) {
  ++opens_;
  return send(paged_tables_sql({name_}), &PollingSource::on_columns, now);
}

Result<> PollingSource::on_columns(QueryResult& rows, Now now) {
  OUTRIDER_TRY(const PolledTable table, take_polled_table(rows, name_, source_, outbox_, route_));
  sql_.emplace(table, source_, letters_.max_attempts);
  relation_ = Relation{next_polled_layout++, name_, table.table.columns};
  begin_ = "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE; " +
           local_settings_sql(options_, runner_.connection().server_version(), 2 * hold_max_) +
           "; " + PollingSql::plan_settings() + "; ";
  return send(polling_facts_sql(table, source_), &PollingSource::on_facts, now);
}

Result<> PollingSource::on_facts(QueryResult& rows, Now now) {
  const PollingFacts facts = take_polling_facts(rows);
  OUTRIDER_TRY(judge_polling(sql_->table(), facts, source_));
  if (facts.has_refused) {
    sql_->use_index_of_refused();
  }
  // Only SQS asks what names a row.
  if (facts.may_identify && route_.sink == SinkKind::sqs) {
    sql_->use_system_identifier();
  }
  const bool pooled = facts.backend_pid != runner_.connection().backend_pid();
  if (!std::exchange(told_, true)) {
    for (const Error& warning : polling_warnings(sql_->table(), facts, source_)) {
      note(LogLevel::warn, warning.message, warning.hint);
    }
    for (const auto& warning :
         {skipped_messages_warning(facts.has_emit_message, source_, outbox_, route_),
          large_object_warning(name_, relation_.columns, outbox_, route_)}) {
      if (warning) note(LogLevel::warn, warning->message, warning->hint);
    }
    if (pooled) {
      note(LogLevel::warn,
           "a connection pooler stands before the server, so no notification wakes this relay: it "
           "looks for rows every " +
               std::to_string(source_.polling.interval_ms) + " ms",
           "let source.dsn lead to the server itself, or lower source.polling.interval_ms");
    }
    note(LogLevel::info, "polling the outbox table");
  }
  return pooled ? on_prepared(rows, now)
                : send(std::string("LISTEN ") + kPollingChannel, &PollingSource::on_prepared, now);
}

Result<> PollingSource::on_prepared(QueryResult&, Now) {
  prepared_ = true;
  schedule_.expect_rows();
  return {};
}

// ---- batches -----------------------------------------------------------------------------------

Result<> PollingSource::on_idle(Now now) {
  if (finishing_ || !reading_ || !started_ || now.mono < schedule_.due_at()) {
    return {};
  }
  if (schedule_.may_take(now) && !stands_by()) {
    return take("", now);
  }
  schedule_.on_check_sent(now);
  return send(sql_->look(), &PollingSource::on_looked, now);
}

Result<> PollingSource::on_looked(QueryResult& rows, Now now) {
  const bool stood_by = stands_by();
  schedule_.on_checked(take_look(rows), now);
  if (stands_by() != stood_by) {
    note(LogLevel::info,
         stands_by() ? "slot \"" + source_.slot +
                           "\" exists, so the log is relayed: this relay waits until it is gone"
                     : "slot \"" + source_.slot + "\" is gone: polling goes on");
  }
  return {};
}

/// `before`: what ends the last batch, in the same message to the server.
Result<> PollingSource::take(const std::string& before, Now now) {
  schedule_.on_take_sent(now);
  return send(before + begin_ +
                  sql_->take(static_cast<std::uint32_t>(random_() % kLanes), schedule_.lanes_max(),
                             schedule_.blocked()),
              &PollingSource::on_taken, now);
}

Result<> PollingSource::on_taken(QueryResult& rows, Now now) {
  PollSchedule::Taken taken{take_gate(rows.text(0, kPolledState))};
  taken.found = rows.value(0, kPolledFound).has_value();
  taken.full = rows.rows.size() >= static_cast<std::size_t>(source_.polling.batch_rows_max);
  taken.blocked =
      batch_.load(std::move(rows), source_.polling.ordering == PollingOrder::per_key, now);
  taken.held = batch_.held();
  schedule_.on_taken(taken, now);
  return taken.held ? Result<>() : send("ROLLBACK", nullptr, now);
}

Result<> PollingSource::on_holding(Now now) {
  if (give_back_) {
    return {};
  }
  if (batch_.all_flushed() || finishing_) {
    return release(now);
  }
  if (now.mono < batch_.loaded_at() + hold_max_) {
    return {};
  }
  give_back_ = true;
  overdue_at_ = now.mono;
  const std::string sink = words_of(route_.sink).name;
  return fail(
      ErrorKind::transient,
      sink + " has not acknowledged " + std::to_string(batch_.size()) + " rows within " +
          std::to_string(hold_max_.count()) + " ms: they are given back to the table",
      "they are tried again; see what " + sink + " says, or raise source.polling.hold_max_ms",
      "HELD_TOO_LONG");
}

Result<> PollingSource::release(Now now) {
  const auto delay_after = [&](std::int64_t refusals) {
    const milliseconds pause = retry_pause(letters_, refusals, random_);
    schedule_.retry_in(now, pause);
    return pause;
  };
  const std::string end = batch_.marks(*sql_, delay_after) + "COMMIT";
  forget_batch();
  if (std::exchange(gave_back_, false)) {
    schedule_.pause(now, PollSchedule::kLongPause);
  } else {
    overdue_at_.reset();
  }
  const bool goes_on = schedule_.may_take(now) && reading_ && !finishing_ && started_;
  return goes_on ? take(end + "; ", now) : send(end, nullptr, now);
}

// ---- the core's side ---------------------------------------------------------------------------

Result<> PollingSource::join(std::optional<StoredPosition>&, StreamStart&, Lsn flushed) {
  if (!anew_) {
    return {};
  }
  // The producer has thrown away what it held, so the rest can be somebody else's.
  batch_.abandon_from(flushed);
  gave_back_ = std::exchange(give_back_, false);
  return {};
}

Result<bool> PollingSource::next(Change& change, Now) {
  if (!open_ || !prepared_) {
    return false;
  }
  if (!started_) {
    started_ = true;
    StreamStart start;
    start.confirmed_flush_lsn = start.slot_confirmed_lsn =
        anew_ ? batch_.next_position() : batch_.flushed();
    change = start;
    return true;
  }
  if (finishing_) {
    change = StreamEnd{};
    return between_batches();
  }
  if (!batch_.has_next()) {
    return false;
  }
  change = batch_.next(relation_, sql_->table().table);
  return true;
}

Result<> PollingSource::send_status(const StandbyStatus& status, Now now) {
  batch_.flush(status.flushed_lsn);
  if (batch_.size() > 0 && batch_.all_flushed() && runner_.idle()) {
    return release(now);
  }
  return {};
}

SourceState PollingSource::state() const {
  if (!open_) {
    return SourceState::closed;
  }
  if (finishing_) {
    return SourceState::finishing;
  }
  return prepared_ ? SourceState::streaming : SourceState::opening;
}

bool PollingSource::has_buffered() const {
  if (!open_ || !prepared_) {
    return false;
  }
  return !started_ || (finishing_ ? between_batches() : batch_.has_next());
}

std::optional<MonoTime> PollingSource::deadline() const {
  if (!open_) {
    return std::nullopt;
  }
  if (!runner_.idle()) {
    return runner_.deadline();
  }
  if (!batch_.held() && started_ && reading_ && !finishing_) {
    return schedule_.due_at();
  }
  if (batch_.held() && !give_back_) {
    return batch_.all_flushed() || finishing_ ? MonoTime{} : batch_.loaded_at() + hold_max_;
  }
  return std::nullopt;
}

}  // namespace outrider
