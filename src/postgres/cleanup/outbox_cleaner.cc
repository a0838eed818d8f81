#include "postgres/cleanup/outbox_cleaner.h"

#include <algorithm>
#include <utility>

#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// Half a megabyte: some milliseconds of the server's time.
constexpr std::int64_t kPagesAtOnce = 64;
/// Between two statements, so that a large table is not read at full speed.
constexpr milliseconds kBreath{5};
constexpr milliseconds kRestMin{1'000};
constexpr milliseconds kRestMax{60'000};
/// For a row that somebody else has locked.
constexpr milliseconds kLockPatience{1'000};
constexpr milliseconds kCleanupPatience{600'000};
/// How often a mark is compared with what the relay has confirmed.
constexpr milliseconds kMarkLook{100};

ConnectionOptions cleanup_connection(const SourceConfig& source, const DsnProvider& dsn) {
  ConnectionOptions options = pooled_connection(source, dsn, "outrider_cleanup");
  options.lock_timeout = kLockPatience;
  return options;
}

bool is_locked(const ServerError& error) {
  return error.sqlstate == "55P03" || error.sqlstate == "40P01";
}

}  // namespace

Result<std::unique_ptr<OutboxCleaner>> OutboxCleaner::create(EventLoop& loop,
                                                             const PipelineConfig& config,
                                                             const DsnProvider& dsn, NoteSink note,
                                                             WalSource* source) {
  OUTRIDER_TRY(CleanupSql sql, CleanupSql::create(config));
  return std::unique_ptr<OutboxCleaner>(
      new OutboxCleaner(loop, config, std::move(sql), dsn, std::move(note), source));
}

OutboxCleaner::OutboxCleaner(EventLoop& loop, const PipelineConfig& config, CleanupSql sql,
                             const DsnProvider& dsn, NoteSink note, WalSource* source)
    : config_(config.cleanup),
      sql_(std::move(sql)),
      note_(std::move(note)),
      source_(source),
      options_(cleanup_connection(config.source, dsn)),
      connection_(loop, options_) {}

void OutboxCleaner::tell(LogLevel level, std::string message, std::string hint) const {
  note_(SourceNote{level, std::move(message), {{"hint", std::move(hint)}}});
}

void OutboxCleaner::drive(Now now, std::optional<Lsn> confirmed) {
  // Rows of a slot that began anew, or had a gap, are looked at from the beginning.
  const bool another =
      source_ != nullptr && step_ > Step::marking && source_->coverage().since != covered_since_;
  active_ = confirmed.has_value();
  if (!active_ || another) {
    if (step_ != Step::resting) {
      rest(now);
      connection_.close();
    }
    return;
  }
  if (now.mono < next_) {
    return;
  }
  if (step_ == Step::waiting) {
    if (std::min(*confirmed, source_->covered_until()) < mark_lsn_) {
      next_ = now.mono + kMarkLook;
      return;
    }
    if (auto sent = next_leaf(now); !sent) {
      give_up(sent.error(), now);
    }
    return;
  }
  Result<bool> moved = true;
  while (moved && *moved && now.mono >= next_) {
    moved = advance(now);
  }
  if (!moved) {
    give_up(moved.error(), now);
  }
}

Result<bool> OutboxCleaner::advance(Now now) {
  if (connection_.state() == Connection::State::closed) {
    step_ = Step::connecting;
    OUTRIDER_TRY(connection_.open(now));
  }
  OUTRIDER_TRY(connection_.drive(now));
  if (connection_.state() != Connection::State::idle) {
    return false;
  }
  if (std::optional<Answer> answer = connection_.take_answer()) {
    OUTRIDER_TRY(on_answer(*answer, now));
    return true;
  }
  switch (step_) {
    case Step::resting:
    case Step::connecting:
      OUTRIDER_TRY(send(sql_.facts(), Step::reading_facts, now));
      return true;
    case Step::removing:
      OUTRIDER_TRY(next_leaf(now));
      return true;
    default:
      return false;
  }
}

/// All in one transaction, since a pooler may give the next one another session.
Result<> OutboxCleaner::send(const std::string& sql, Step step, Now now) {
  step_ = step;
  return connection_.send(
      "SET TRANSACTION ISOLATION LEVEL READ COMMITTED READ WRITE; SET LOCAL row_security = off; "
      "SET LOCAL jit = off; " +
          local_settings_sql(options_, connection_.server_version(), milliseconds(0)) + "; " + sql,
      now, kCleanupPatience);
}

/// The table's own triggers find what they call.
Result<> OutboxCleaner::change(const std::string& sql, Step step, Now now) {
  return send("SET LOCAL search_path TO DEFAULT; " + sql, step, now);
}

Result<> OutboxCleaner::on_answer(const Answer& answer, Now now) {
  const bool in_the_way = answer.error && is_locked(*answer.error);
  const bool partition = step_ == Step::ending_partition || step_ == Step::making_partition;
  const bool later = in_the_way && (step_ == Step::removing || partition);
  const bool kept = answer.error && answer.error->sqlstate == CleanupSql::kNotPublished;
  if (answer.error && !later && !kept) {
    return fail(classify_server_error("cannot clean up the outbox tables", *answer.error));
  }
  switch (step_) {
    case Step::reading_facts:
      return on_facts(answer.rows, now);
    case Step::reading_xid:
      first_xid_ = answer.rows.text(0, "xid");
      return send(sql_.latest_row(facts_, first_xid_), Step::reading_latest, now);
    case Step::reading_latest:
      return on_latest(answer.rows, now);
    case Step::reading_horizon:
      mark_.xid = answer.rows.text(0, "xid");
      return send(CleanupSql::wal_end(), Step::marking, now);
    case Step::marking:
      mark_lsn_ = Lsn::parse(answer.rows.text(0, "lsn")).value_or(Lsn::max());
      step_ = Step::waiting;
      next_ = now.mono + kMarkLook;
      return {};
    case Step::removing: {
      const std::int64_t removed = later ? 0 : answer.rows.number(0, "removed").value_or(0);
      counts_.removed_rows += static_cast<std::uint64_t>(removed);
      next_ = now.mono + std::max(kBreath, milliseconds(removed * 1'000 / config_.rows_per_second));
      return {};
    }
    case Step::ending_partition:
      counts_.ended_partitions += answer.error ? 0 : 1;
      return next_leaf(now);
    case Step::reading_days:
      for (std::size_t row = answer.rows.rows.size(); row > 0; --row) {
        days_.push_back(answer.rows.text(row - 1, "day"));
      }
      return next_table(now);
    case Step::making_partition:
      counts_.made_partitions += answer.error ? 0 : 1;
      return next_table(now);
    default:
      return {};
  }
}

Result<> OutboxCleaner::on_facts(const QueryResult& rows, Now now) {
  OUTRIDER_TRY(facts_, sql_.take_facts(rows));
  leaf_ = 0;
  page_ = 0;
  table_ = 0;
  days_.clear();
  return source_ == nullptr ? next_leaf(now) : take_mark(now);
}

Result<> OutboxCleaner::take_mark(Now now) {
  const Coverage& coverage = source_->coverage();
  if (covered_since_ != coverage.since) {
    covered_since_ = coverage.since;
    first_xid_.clear();
  }
  mark_.rows_after = sql_.rows_after(coverage.rows_after);
  if (mark_.rows_after.empty() && first_xid_.empty()) {
    return send(CleanupSql::next_xid(), Step::reading_xid, now);
  }
  if (mark_.rows_after.empty()) {
    return send(sql_.latest_row(facts_, first_xid_), Step::reading_latest, now);
  }
  return send(CleanupSql::horizon(), Step::reading_horizon, now);
}

Result<> OutboxCleaner::on_latest(const QueryResult& rows, Now now) {
  mark_.rows_after = rows.text(0, "latest");
  if (mark_.rows_after.empty() || source_->coverage().since != covered_since_) {
    rest(now);
    return {};
  }
  source_->note_rows_after(sql_.noted(mark_.rows_after));
  if (mark_.rows_after != "-infinity") {
    const bool gap = source_->coverage().gap;
    tell(LogLevel::info,
         "clean-up keeps rows up to " + mark_.rows_after +
             (gap ? ": they were there when the slot or the tables changed"
                  : ": they were there before it could follow the slot") +
             ", so nobody knows whether they were published",
         "once \"outrider verify\" finds none missing, delete them yourself (docs/OPERATIONS.md, "
         "\"Removing old rows\")");
  }
  return send(CleanupSql::horizon(), Step::reading_horizon, now);
}

/// The next pages, the next table or partition, and then the days ahead.
Result<> OutboxCleaner::next_leaf(Now now) {
  const bool whole_days = config_.method != CleanupMethod::rows;
  while (leaf_ < facts_.leaves.size()) {
    const CleanupLeaf& leaf = facts_.leaves[leaf_];
    if (whole_days && leaf.is_day) {
      ++leaf_;
      if (leaf.is_over) {
        return change(sql_.end_partition(facts_, leaf, mark_), Step::ending_partition, now);
      }
    } else if (page_ < leaf.pages) {
      const std::int64_t first = std::exchange(page_, page_ + kPagesAtOnce);
      return change(sql_.remove(facts_, leaf, first, kPagesAtOnce, mark_), Step::removing, now);
    } else {
      ++leaf_;
      page_ = 0;
    }
  }
  if (!whole_days) {
    table_ = facts_.tables.size();
  }
  return next_table(now);
}

Result<> OutboxCleaner::next_table(Now now) {
  if (!days_.empty()) {
    const std::string day = std::move(days_.back());
    days_.pop_back();
    return change(sql_.make_partition(facts_, table_ - 1, day), Step::making_partition, now);
  }
  if (table_ < facts_.tables.size()) {
    return send(sql_.missing_days(facts_, table_++), Step::reading_days, now);
  }
  counts_.round_ended = now.mono;
  trouble_.clear();
  rest(now);
  return {};
}

void OutboxCleaner::rest(Now now) {
  step_ = Step::resting;
  next_ = now.mono + std::clamp(milliseconds(config_.retention_ms / 10), kRestMin, kRestMax);
}

void OutboxCleaner::give_up(const Error& error, Now now) {
  connection_.close();
  rest(now);
  if (const std::string text = describe(error); text != trouble_) {
    tell(LogLevel::warn, "no rows are cleaned up: " + error.message, error.hint);
    trouble_ = text;
  }
}

std::optional<MonoTime> OutboxCleaner::deadline() const {
  if (!active_) {
    return std::nullopt;
  }
  const bool busy = connection_.state() == Connection::State::connecting ||
                    connection_.state() == Connection::State::querying;
  return busy ? connection_.deadline() : next_;
}

}  // namespace outrider
