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
/// Where positions begin; any would do.
constexpr Lsn kFirstPosition = Lsn::from_wire(std::uint64_t{1} << 40U);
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
                                                             const DsnProvider& dsn,
                                                             NoteSink note) {
  OUTRIDER_TRY(QualifiedName table, parse_table_name(config.outbox.tables.at(0)));
  return std::unique_ptr<PollingSource>(
      new PollingSource(loop, config, std::move(table), dsn, std::move(note)));
}

PollingSource::PollingSource(EventLoop& loop, const PipelineConfig& config, QualifiedName table,
                             const DsnProvider& dsn, NoteSink note)
    : source_(config.source),
      outbox_(config.outbox),
      route_(config.route),
      letters_(config.dead_letters),
      name_(std::move(table)),
      note_(std::move(note)),
      hold_max_(config.source.polling.hold_max_ms),
      options_(pooled_connection(config.source, dsn, "outrider_polling")),
      connection_(loop, options_),
      random_(std::random_device{}()),
      crowd_(kCrowdFirst, kCrowdMax, random_()),
      position_(kFirstPosition),
      flushed_(kFirstPosition) {}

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
  if (connection_.state() != Connection::State::closed && connection_.hung_up()) {
    connection_.close();
  }
  const bool alive = connection_.state() != Connection::State::closed;
  anew_ = resume_from.has_value() && (!alive || give_back_);
  if (!alive) {
    step_ = Step::connecting;
    forget_batch();
    return;
  }
  connection_.wake();
  if (!anew_ && resume_from) {
    flushed_ = std::max(flushed_, *resume_from);
    const auto first = std::find_if(rows_.begin(), rows_.end(),
                                    [this](const Row& row) { return row.position >= flushed_; });
    next_ = static_cast<std::size_t>(first - rows_.begin());
    part_ = Part::begin;
  }
  static_cast<void>(now);
}

void PollingSource::close() {
  open_ = started_ = false;
  if (step_ < Step::idle) {
    connection_.close();
  } else {
    connection_.rest();  // With the rows, which the core may want again.
  }
}

void PollingSource::forget_batch() {
  rows_.clear();
  page_ = QueryResult{};
  next_ = 0;
  part_ = Part::begin;
  give_back_ = false;
  ++batches_;
}

Result<> PollingSource::drive(Now now) {
  if (!open_) {
    return {};
  }
  Result<> driven;
  if (connection_.state() == Connection::State::closed) {
    step_ = Step::connecting;
    driven = connection_.open(now);
  }
  if (driven) {
    driven = connection_.drive(now);
  }
  if (!driven) {
    driven = fail(login_.judge(std::move(driven).error(), now.mono));
  }
  while (driven) {
    Result<bool> moved = advance(now);
    if (!moved) {
      driven = fail(std::move(moved).error());
    } else if (!*moved) {
      return {};
    }
  }
  open_ = false;
  if (!give_back_) {
    connection_.close();
  }
  return driven;
}

Result<> PollingSource::send(const std::string& sql, Step step, Now now) {
  step_ = step;
  return connection_.send(sql, now, kPollPatience);
}

Result<bool> PollingSource::advance(Now now) {
  work_ = connection_.take_notifications() || work_;
  if (connection_.state() != Connection::State::idle) {
    return false;
  }
  if (std::optional<Answer> answer = connection_.take_answer()) {
    if (answer->error) {
      Error error = classify_server_error("cannot poll the outbox table", *answer->error);
      if (answer->error->sqlstate == kNoSuchColumn && step_ > Step::idle) {
        error.kind = ErrorKind::transient;  // They are read again, and judged then.
      }
      if (refuses_marks(answer->error->sqlstate) && step_ > Step::idle) {
        const bool silent = answer->error->sqlstate == kNotMarked;
        error = {
            ErrorKind::configuration,
            "published rows of " + quote_table_name(name_) + " cannot be marked" +
                (silent ? "" : ": " + answer->error->message),
            "a trigger, rule or constraint keeps them as they are: remove it, or let it pass the "
            "relay's role",
            answer->error->sqlstate};
      }
      return fail(std::move(error));
    }
    return on_answer(std::move(answer->rows), now);
  }
  switch (step_) {
    case Step::connecting:
      login_.let_in();
      ++opens_;
      OUTRIDER_TRY(send(paged_tables_sql({name_}), Step::reading_columns, now));
      return true;
    case Step::idle:
      return on_idle(now);
    case Step::holding:
      return on_holding(now);
    default:
      return false;
  }
}

Result<bool> PollingSource::on_answer(QueryResult rows, Now now) {
  ++answers_;
  switch (step_) {
    case Step::reading_columns:
      return on_columns(rows, now);
    case Step::reading_facts:
      return on_facts(rows, now);
    case Step::looking:
      return on_looked(rows, now);
    case Step::taking:
      return on_taken(std::move(rows), now);
    case Step::listening:
      work_ = true;
      step_ = Step::idle;
      return true;
    default:
      step_ = Step::idle;
      return true;
  }
}

Result<bool> PollingSource::on_columns(const QueryResult& rows, Now now) {
  OUTRIDER_TRY(const PolledTable table, take_polled_table(rows, name_, source_, outbox_, route_));
  sql_.emplace(table, source_, letters_.max_attempts);
  relation_ = Relation{next_polled_layout++, name_, table.table.columns};
  begin_ = "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE; " +
           local_settings_sql(options_, connection_.server_version(), 2 * hold_max_) + "; " +
           PollingSql::plan_settings() + "; ";
  OUTRIDER_TRY(send(polling_facts_sql(table, source_), Step::reading_facts, now));
  return true;
}

Result<bool> PollingSource::on_facts(const QueryResult& rows, Now now) {
  const PollingFacts facts = take_polling_facts(rows);
  OUTRIDER_TRY(judge_polling(sql_->table(), facts, source_));
  if (facts.has_refused) {
    sql_->use_index_of_refused();
  }
  const bool pooled = facts.backend_pid != connection_.backend_pid();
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
  if (pooled) {
    work_ = true;
    step_ = Step::idle;
    return true;
  }
  OUTRIDER_TRY(send(std::string("LISTEN ") + kPollingChannel, Step::listening, now));
  return true;
}

// ---- the core's side ---------------------------------------------------------------------------

Result<> PollingSource::join(std::optional<StoredPosition>&, StreamStart&, Lsn flushed) {
  if (!anew_) {
    return {};
  }
  // The producer has thrown away what it held, so the rest can be somebody else's.
  while (!rows_.empty() && rows_.back().position >= flushed) {
    rows_.pop_back();
  }
  next_ = rows_.size();
  flushed_ = position_;
  gave_back_ = std::exchange(give_back_, false);
  return {};
}

Result<bool> PollingSource::next(Change& change, Now) {
  if (!open_ || step_ < Step::idle) {
    return false;
  }
  if (!started_) {
    started_ = true;
    StreamStart start;
    start.confirmed_flush_lsn = start.slot_confirmed_lsn = anew_ ? position_ : flushed_;
    change = start;
    return true;
  }
  if (finishing_) {
    change = StreamEnd{};
    return step_ == Step::idle;
  }
  if (step_ != Step::holding || next_ == rows_.size()) {
    return false;
  }
  const Row& row = rows_[next_];
  switch (part_) {
    case Part::begin:
      change = Begin{0, row.position, row.since};
      part_ = Part::insert;
      break;
    case Part::insert:
      values_of(sql_->table().table, page_, row.at, values_);
      change = Insert{&relation_, nullptr, values_};
      part_ = Part::commit;
      break;
    case Part::commit:
      change = Commit{row.position, behind(row.position)};
      part_ = Part::begin;
      ++next_;
      break;
  }
  return true;
}

Result<> PollingSource::send_status(const StandbyStatus& status, Now now) {
  flushed_ = std::max(flushed_, status.flushed_lsn);
  if (step_ == Step::holding && !rows_.empty() && all_flushed() &&
      connection_.state() == Connection::State::idle) {
    return release(now);
  }
  return {};
}

void PollingSource::refuse(Lsn commit_lsn, std::string why, bool follows) {
  const auto row = std::find_if(rows_.begin(), rows_.end(), [commit_lsn](const Row& each) {
    return each.position == commit_lsn;
  });
  if (row != rows_.end()) {
    row->refused = true;
    row->follows = follows;
    row->why = std::move(why);
  }
}

SourceState PollingSource::state() const {
  if (!open_) {
    return SourceState::closed;
  }
  if (finishing_) {
    return SourceState::finishing;
  }
  return step_ < Step::idle ? SourceState::opening : SourceState::streaming;
}

bool PollingSource::has_buffered() const {
  if (!open_ || step_ < Step::idle) {
    return false;
  }
  return !started_ ||
         (finishing_ ? step_ == Step::idle : step_ == Step::holding && next_ < rows_.size());
}

std::optional<MonoTime> PollingSource::deadline() const {
  if (!open_) {
    return std::nullopt;
  }
  if (connection_.state() == Connection::State::closed) {
    return MonoTime{};
  }
  if (connection_.state() != Connection::State::idle) {
    return connection_.deadline();
  }
  if (step_ == Step::idle && started_ && reading_ && !finishing_) {
    return work_ ? MonoTime{} : wake_at_;
  }
  if (step_ == Step::holding && !give_back_) {
    return all_flushed() || finishing_ ? MonoTime{} : held_since_ + hold_max_;
  }
  return std::nullopt;
}

}  // namespace outrider
