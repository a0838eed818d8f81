#include "postgres/polling/polling_source.h"

#include <algorithm>
#include <utility>

#include "outrider/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// Layout ids that no decoder gives; each is used once in a process.
std::uint64_t next_polled_layout = 1ULL << 61;
/// Each statement; a table that is locked is waited for less long.
constexpr milliseconds kPollPatience{60'000};
/// How long a crowded relay waits before it looks for free lanes again.
constexpr milliseconds kCrowdFirst{4};
constexpr milliseconds kCrowdMax{500};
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
      crowd_(kCrowdFirst, kCrowdMax, random_()) {}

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
  if (Result<> polled = runner_.poll(now, [this](Now at) { return on_connected(at); }); !polled) {
    return fail(login_.judge(std::move(polled).error(), now.mono));
  }
  work_ = runner_.connection().take_notifications() || work_;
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
    return {ErrorKind::configuration,
            "published rows of " + quote_table_name(name_) + " cannot be marked" +
                (silent ? "" : ": " + refusal.message),
            "a trigger, rule or constraint keeps them as they are: remove it, or let it pass the "
            "relay's role",
            refusal.sqlstate};
  }
  Error error = classify_server_error("cannot poll the outbox table", refusal);
  if (prepared_ && refusal.sqlstate == kNoSuchColumn) {
    error.kind = ErrorKind::transient;  // They are read again, and judged then.
  }
  return error;
}

Result<> PollingSource::on_connected(Now now) {
  login_.let_in();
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
  const bool pooled = facts.backend_pid != runner_.connection().backend_pid();
  if (!std::exchange(told_, true)) {
    for (const Error& warning : polling_warnings(sql_->table(), facts, source_)) {
      note(LogLevel::warn, warning.message, warning.hint);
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
  prepared_ = work_ = true;
  return {};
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
    return work_ ? MonoTime{} : wake_at_;
  }
  if (batch_.held() && !give_back_) {
    return batch_.all_flushed() || finishing_ ? MonoTime{} : batch_.loaded_at() + hold_max_;
  }
  return std::nullopt;
}

}  // namespace outrider
