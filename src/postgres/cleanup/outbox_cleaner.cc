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

tl::unexpected<Error> cleanup_refused(const ServerError& error) {
  return fail(classify_server_error("cannot clean up the outbox tables", error));
}

}  // namespace

Result<std::unique_ptr<OutboxCleaner>> OutboxCleaner::create(EventLoop& loop,
                                                             const PipelineConfig& config,
                                                             const DsnProvider& dsn, NoteSink note,
                                                             WalSource* source) {
  OUTRIDER_TRY(CleanupSql sql, CleanupSql::create(config));
  std::optional<SlotCoverage> slot;
  if (source != nullptr) {
    slot = SlotCoverage{[source]() -> const Coverage& { return source->coverage(); },
                        [source] { return source->covered_until(); },
                        [source](std::string time) { source->note_rows_after(std::move(time)); }};
  }
  return std::make_unique<OutboxCleaner>(loop, config, std::move(sql), dsn, std::move(note),
                                         std::move(slot));
}

OutboxCleaner::OutboxCleaner(EventLoop& loop, const PipelineConfig& config, CleanupSql sql,
                             const DsnProvider& dsn, NoteSink note,
                             std::optional<SlotCoverage> slot, const Connector& connector)
    : config_(config.cleanup),
      verifiable_(config.sink() == SinkKind::kafka),
      sql_(std::move(sql)),
      note_(std::move(note)),
      slot_(std::move(slot)),
      options_(cleanup_connection(config.source, dsn)),
      runner_(connector(loop, options_)) {}

void OutboxCleaner::tell(LogLevel level, std::string message, std::string hint) const {
  note_(SourceNote{level, std::move(message), {{"hint", std::move(hint)}}});
}

void OutboxCleaner::drive(Now now, std::optional<Lsn> confirmed) {
  // Rows of a slot that began anew, or had a gap, are looked at from the beginning.
  const bool another = slot_ && resume_ != nullptr && slot_->coverage().since != covered_since_;
  confirmed_ = confirmed;
  if (!confirmed || another) {
    if (resume_ != nullptr || !(runner_.closed() || runner_.idle())) {
      rest(now);
      runner_.close();
    }
    return;
  }
  if (now.mono < next_) {
    return;
  }
  runner_.connection().wake();
  if (Result<> advanced = advance(now); !advanced) {
    give_up(advanced.error(), now);
  } else if (runner_.idle()) {
    // Nothing reads it until `next_`: if the server closed it, the loop would spin until then.
    runner_.connection().rest();
  }
}

Result<> OutboxCleaner::advance(Now now) {
  OUTRIDER_TRY(runner_.drive(now));
  if (!runner_.idle() || now.mono < next_) {
    return {};
  }
  return resume_ != nullptr ? (this->*resume_)(now)
                            : query(sql_.facts(), &OutboxCleaner::on_facts, now);
}

/// All in one transaction, since a pooler may give the next one another session.
Result<> OutboxCleaner::send(const std::string& sql, Now now, SqlRunner::OnAnswer then) {
  const int version = runner_.connection().server_version();
  return runner_.submit(
      "SET TRANSACTION ISOLATION LEVEL READ COMMITTED READ WRITE; SET LOCAL row_security = off; "
      "SET LOCAL jit = off; " +
          local_settings_sql(options_, version, milliseconds(0)) + "; " + sql,
      now, kCleanupPatience, std::move(then));
}

Result<> OutboxCleaner::query(const std::string& sql, OnRows on_rows, Now now) {
  return send(sql, now, [this, on_rows](const Answer& answer, Now at) -> Result<> {
    return answer.error ? cleanup_refused(*answer.error) : (this->*on_rows)(answer.rows, at);
  });
}

/// The table's own triggers find what they call. `then` also gets the errors that leave the change
/// to a later round: a lock, or an unpublished row.
Result<> OutboxCleaner::change(const std::string& sql, Now now, SqlRunner::OnAnswer then) {
  auto checked = [then = std::move(then)](Answer answer, Now at) -> Result<> {
    const std::optional<ServerError>& error = answer.error;
    if (error && !is_locked(*error) && error->sqlstate != CleanupSql::kNotPublished) {
      return cleanup_refused(*error);
    }
    return then(std::move(answer), at);
  };
  return send("SET LOCAL search_path TO DEFAULT; " + sql, now, std::move(checked));
}

Result<> OutboxCleaner::pause(Now now, milliseconds delay, Resume then) {
  next_ = now.mono + delay;
  resume_ = then;
  return {};
}

Result<> OutboxCleaner::on_facts(const QueryResult& rows, Now now) {
  OUTRIDER_TRY(facts_, sql_.take_facts(rows));
  leaf_ = 0;
  page_ = 0;
  table_ = 0;
  days_.clear();
  return slot_ ? take_mark(now) : next_leaf(now);
}

Result<> OutboxCleaner::take_mark(Now now) {
  const Coverage& coverage = slot_->coverage();
  if (covered_since_ != coverage.since) {
    covered_since_ = coverage.since;
    first_xid_.clear();
  }
  mark_.rows_after = sql_.rows_after(coverage.rows_after);
  if (mark_.rows_after.empty() && first_xid_.empty()) {
    return query(CleanupSql::next_xid(), &OutboxCleaner::on_xid, now);
  }
  if (mark_.rows_after.empty()) {
    return query(sql_.latest_row(facts_, first_xid_), &OutboxCleaner::on_latest, now);
  }
  return query(CleanupSql::horizon(), &OutboxCleaner::on_horizon, now);
}

Result<> OutboxCleaner::on_xid(const QueryResult& rows, Now now) {
  first_xid_ = rows.text(0, "xid");
  return query(sql_.latest_row(facts_, first_xid_), &OutboxCleaner::on_latest, now);
}

Result<> OutboxCleaner::on_latest(const QueryResult& rows, Now now) {
  mark_.rows_after = rows.text(0, "latest");
  if (mark_.rows_after.empty() || slot_->coverage().since != covered_since_) {
    rest(now);
    return {};
  }
  slot_->note_rows_after(sql_.noted(mark_.rows_after));
  if (mark_.rows_after != "-infinity") {
    const bool gap = slot_->coverage().gap;
    tell(LogLevel::info,
         "clean-up keeps rows up to " + mark_.rows_after +
             (gap ? ": they were there when the slot or the tables changed"
                  : ": they were there before it could follow the slot") +
             ", so nobody knows whether they were published",
         std::string(verifiable_ ? "once \"outrider verify\" finds none missing"
                                 : "once the consumers have them all") +
             ", delete them yourself (docs/OPERATIONS.md, \"Removing old rows\")");
  }
  return query(CleanupSql::horizon(), &OutboxCleaner::on_horizon, now);
}

Result<> OutboxCleaner::on_horizon(const QueryResult& rows, Now now) {
  mark_.xid = rows.text(0, "xid");
  return query(CleanupSql::wal_end(), &OutboxCleaner::on_wal_end, now);
}

Result<> OutboxCleaner::on_wal_end(const QueryResult& rows, Now now) {
  mark_lsn_ = Lsn::parse(rows.text(0, "lsn")).value_or(Lsn::max());
  return pause(now, kMarkLook, &OutboxCleaner::await_mark);
}

Result<> OutboxCleaner::await_mark(Now now) {
  const bool reached = std::min(*confirmed_, slot_->covered_until()) >= mark_lsn_;
  return reached ? next_leaf(now) : pause(now, kMarkLook, &OutboxCleaner::await_mark);
}

/// The next pages, the next table or partition, and then the days ahead.
Result<> OutboxCleaner::next_leaf(Now now) {
  const bool whole_days = config_.method != CleanupMethod::rows;
  while (leaf_ < facts_.leaves.size()) {
    const CleanupLeaf& leaf = facts_.leaves[leaf_];
    if (whole_days && leaf.is_day) {
      ++leaf_;
      if (leaf.is_over) {
        return change(sql_.end_partition(facts_, leaf, mark_), now,
                      [this](const Answer& answer, Now at) {
                        counts_.ended_partitions += answer.error ? 0U : 1U;
                        return next_leaf(at);
                      });
      }
    } else if (page_ < leaf.pages) {
      const std::int64_t first = std::exchange(page_, page_ + kPagesAtOnce);
      return change(sql_.remove(facts_, leaf, first, kPagesAtOnce, mark_), now,
                    [this](const Answer& answer, Now at) { return on_removed(answer, at); });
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

Result<> OutboxCleaner::on_removed(const Answer& answer, Now now) {
  const std::int64_t removed = answer.error ? 0 : answer.rows.number(0, "removed").value_or(0);
  counts_.removed_rows += static_cast<std::uint64_t>(removed);
  return pause(now, std::max(kBreath, milliseconds(removed * 1'000 / config_.rows_per_second)),
               &OutboxCleaner::next_leaf);
}

Result<> OutboxCleaner::next_table(Now now) {
  if (!days_.empty()) {
    const std::string day = std::move(days_.back());
    days_.pop_back();
    return change(sql_.make_partition(facts_, table_ - 1, day), now,
                  [this](const Answer& answer, Now at) {
                    counts_.made_partitions += answer.error ? 0U : 1U;
                    return next_table(at);
                  });
  }
  if (table_ < facts_.tables.size()) {
    return query(sql_.missing_days(facts_, table_++), &OutboxCleaner::on_days, now);
  }
  counts_.round_ended = now.mono;
  trouble_.clear();
  rest(now);
  return {};
}

Result<> OutboxCleaner::on_days(const QueryResult& rows, Now now) {
  for (std::size_t row = rows.rows.size(); row > 0; --row) {
    days_.push_back(rows.text(row - 1, "day"));
  }
  return next_table(now);
}

void OutboxCleaner::rest(Now now) {
  resume_ = nullptr;
  next_ = now.mono + std::clamp(milliseconds(config_.retention_ms / 10), kRestMin, kRestMax);
}

void OutboxCleaner::give_up(const Error& error, Now now) {
  runner_.close();
  rest(now);
  if (const std::string text = describe(error); text != trouble_) {
    tell(LogLevel::warn, "no rows are cleaned up: " + error.message, error.hint);
    trouble_ = text;
  }
}

std::optional<MonoTime> OutboxCleaner::deadline() const {
  if (!confirmed_) {
    return std::nullopt;
  }
  return runner_.closed() || runner_.idle() ? next_ : runner_.deadline();
}

}  // namespace outrider
