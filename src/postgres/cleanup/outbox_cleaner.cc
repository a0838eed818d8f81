#include "postgres/cleanup/outbox_cleaner.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/receipt_table.h"
#include "postgres/snapshot/table_parts.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// The maps of all leaves share this number of ranges, but no leaf gets more or fewer than these.
constexpr std::int64_t kRangesInAll = 262'144;
constexpr std::int64_t kLeafRangesMin = 16;
constexpr std::int64_t kLeafRangesMax = 8'192;
/// So many leaves in turn are looked at in each round, whatever the server's counters say.
constexpr std::size_t kSpotChecks = 4;
constexpr std::uint64_t kPartitionRetryRoundsMax = 256;
constexpr std::int64_t kDaysCheckMs = 3'600'000;
/// Between two statements, so that a large table is not read at full speed.
constexpr milliseconds kBreath{5};
constexpr milliseconds kRestMin{1'000};
constexpr milliseconds kRestMax{60'000};
/// How often a mark is compared with what the relay has confirmed.
constexpr milliseconds kMarkLook{100};
/// A wait for the mark is reported when it has lasted so long.
constexpr milliseconds kMarkPatience{5'000};

bool is_locked(const ServerError& error) {
  return error.sqlstate == "55P03" || error.sqlstate == "40P01";
}

// The children of an inheritance tree that are reached through its root have the root's OID.
std::string state_key(const CleanupFacts& facts, const CleanupLeaf& leaf) {
  return fmt::format("{} {} {}", facts.tables[leaf.table].oid, leaf.oid, leaf.through_root);
}

tl::unexpected<Error> cleanup_refused(const ServerError& error) {
  Error why = classify_server_error("cannot clean up the outbox tables", error);
  if (error.sqlstate.starts_with("23")) {
    why.hint =
        "let the foreign key cascade (ON DELETE CASCADE), or delete the rows that refer to "
        "old events first";
  } else if (error.sqlstate == "0A000" || error.sqlstate == "P0001") {
    why.hint =
        "a rule or trigger on the table refuses DELETE: drop it, or set "
        "cleanup.retention_ms: 0";
  } else if (without_quoted(error.message).find("row-level security") != std::string::npos) {
    why.hint = "run ALTER ROLE the_relays_role BYPASSRLS, or disable row security on the table";
  }
  return fail(std::move(why));
}

}  // namespace

Result<std::unique_ptr<OutboxCleaner>> OutboxCleaner::create(
    EventLoop& loop, const PipelineConfig& config, const OtherAddresses& elsewhere,
    const DsnProvider& dsn, NoteSink note, WalSource* source, ReceiptTable* receipts) {
  OUTRIDER_TRY(CleanupSql sql, CleanupSql::create(config, elsewhere));
  std::optional<CleanedSlot> slot;
  if (source != nullptr) slot = CleanedSlot{[source] { return source->server_run(); }};
  if (slot && receipts != nullptr) {
    slot->writes_receipts = [receipts] { return receipts->state() != ReceiptStore::State::unused; };
    slot->await_position = std::bind_front(&ReceiptTable::await, receipts);
  }
  return std::make_unique<OutboxCleaner>(loop, config, std::move(sql), dsn, std::move(note),
                                         std::move(slot));
}

OutboxCleaner::OutboxCleaner(EventLoop& loop, const PipelineConfig& config, CleanupSql sql,
                             const DsnProvider& dsn, NoteSink note,
                             std::optional<CleanedSlot> slot, const Connector& connector)
    : config_(config.cleanup),
      slot_name_(config.source.slot),
      verifiable_(capabilities_of(config.sink()).verifiable),
      sql_(std::move(sql)),
      note_(std::move(note)),
      slot_(std::move(slot)),
      others_(config),
      runner_(loop, SideConnection::Purpose::cleanup, config.source, dsn, connector) {}

void OutboxCleaner::tell(LogLevel level, std::string message, std::string hint) const {
  note_(SourceNote{level, std::move(message), {{"hint", std::move(hint)}}});
}

void OutboxCleaner::follow_file(const PipelineConfig& config, const OtherAddresses& elsewhere) {
  if (Result<CleanupSql> sql = CleanupSql::create(config, elsewhere)) sql_ = std::move(*sql);
  config_ = config.cleanup;
  others_ = OtherSlots(config);
  runner_.close();
  resume_ = nullptr;
}

void OutboxCleaner::drive(Now now, std::optional<Lsn> confirmed) {
  confirmed_ = confirmed;
  if (!confirmed) {
    if (resume_ != nullptr || !(runner_.closed() || runner_.idle())) {
      rest(now);
    }
    runner_.follow_stream(now);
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
  return runner_.send(
      "SET TRANSACTION ISOLATION LEVEL READ COMMITTED READ WRITE; SET LOCAL row_security = off; " +
          sql,
      now, std::move(then));
}

Result<> OutboxCleaner::query(const std::string& sql, OnRows on_rows, Now now) {
  return send(sql, now, [this, on_rows](const Answer& answer, Now at) -> Result<> {
    return answer.error ? cleanup_refused(*answer.error) : (this->*on_rows)(answer.rows, at);
  });
}

/// The table's own triggers find what they call. `then` also gets the errors that leave the change
/// to a later round: a lock, or an unpublished row.
Result<> OutboxCleaner::change(std::size_t table, const std::string& sql, Now now,
                               SqlRunner::OnAnswer then) {
  auto checked = [this, table, then = std::move(then)](Answer answer, Now at) -> Result<> {
    const std::optional<ServerError>& error = answer.error;
    if (error && !is_locked(*error) && error->sqlstate != CleanupSql::kNotPublished) {
      return refused(table, *error, at, &OutboxCleaner::next_leaf);
    }
    return then(std::move(answer), at);
  };
  return send("SET LOCAL search_path TO DEFAULT; " + sql, now, std::move(checked));
}

/// A query of one table. The round goes on at `otherwise` if that table has to be skipped.
Result<> OutboxCleaner::read(std::size_t table, const std::string& sql, OnRows on_rows, Now now,
                             Resume otherwise) {
  return send(sql, now, [this, table, on_rows, otherwise](const Answer& answer, Now at) {
    return answer.error ? refused(table, *answer.error, at, otherwise)
                        : (this->*on_rows)(answer.rows, at);
  });
}

Result<> OutboxCleaner::refused(std::size_t table, const ServerError& error, Now now,
                                Resume go_on) {
  CleanupTable& failed = facts_.tables[table];
  if (!failed.is_match) return cleanup_refused(error);
  failed.skipped = true;
  if (!is_locked(error)) {
    Error why = classify_server_error("the server refused", error);
    why.hint = "correct the table, or name it in outbox.exclude_tables if it is not an outbox";
    note_problem(failed, why, false);
  }
  return pause(now, kBreath, go_on);
}

bool OutboxCleaner::may_change(std::size_t table) const {
  const CleanupTable& wanted = facts_.tables[table];
  return !wanted.skipped && !wanted.awaits_receipts;
}

/// A statement also fails when its table has just been dropped. Unless the fault is `certain`, it
/// is therefore told only when it comes again in the next round.
void OutboxCleaner::note_problem(const CleanupTable& table, const Error& error, bool certain) {
  const auto [known, is_new] = problems_.try_emplace(table.oid);
  TableProblem& problem = known->second;
  if (is_new && !certain) return;
  const bool same_cause = problem.told && problem.error.hint == error.hint;
  problem = {error, true};
  problem.error.message = fmt::format("table {} is not cleaned up, and keeps its rows: {}",
                                      quote_table_name(table.name), error.message);
  if (!same_cause) tell(LogLevel::warn, problem.error.message, error.hint);
}

/// Of the tables that are gone, and at the end of a round also of those that it did not skip.
void OutboxCleaner::forget_problems(bool round_ended) {
  std::map<std::string, TableProblem> remaining;
  for (const CleanupTable& table : facts_.tables) {
    if (table.skipped || !round_ended) remaining.insert(problems_.extract(table.oid));
  }
  problems_ = std::move(remaining);
}

std::vector<Error> OutboxCleaner::table_problems() const {
  std::vector<Error> told;
  for (const auto& [oid, problem] : problems_) {
    if (problem.told && confirmed_) told.push_back(problem.error);
  }
  return told;
}

std::vector<CleanupObstacle> OutboxCleaner::obstacles() const {
  std::vector<CleanupObstacle> all;
  if (!confirmed_) return all;
  if (standstill_) all.push_back(*standstill_);
  if (held_) all.push_back(*held_);
  for (const Error& problem : table_problems()) {
    all.push_back({CleanupObstacle::Reason::error, problem.message, problem.hint});
  }
  all.insert(all.end(), leftovers_.begin(), leftovers_.end());
  return all;
}

void OutboxCleaner::note_leftovers() {
  std::vector<TableLeftovers> tables(facts_.tables.size());
  for (const CleanupLeaf& leaf : facts_.leaves) {
    LeafState& state = state_of(leaf);
    TableLeftovers& table = tables[leaf.table];
    if (config_.method != CleanupMethod::rows && leaf.is_day) {
      table.locked |= state.locked;
      table.unselected += state.unselected;
      const bool is_unknown = state.must_stay && state.unselected == 0;
      if (is_unknown && table.partition.empty()) table.partition = leaf.name;
      continue;
    }
    const DueMap::Leftovers left = state.map.leftovers();
    state.swallowed &= left.overdue;
    table.unknown += left.unknown;
    table.undated += left.undated;
    table.unselected += left.unselected;
    table.ahead |= left.ahead;
    table.locked |= left.overdue && state.locked;
    table.swallowed |= state.swallowed;
    table.behind_mark |= left.overdue && mark_stands_still_ && !state.locked && !state.swallowed;
  }
  leftovers_.clear();
  for (std::size_t i = 0; i < tables.size(); ++i) {
    const CleanupTable& table = facts_.tables[i];
    if (table.skipped && !problems_.contains(table.oid)) tables[i] = {.locked = true};
    std::ranges::move(table_obstacles(table, tables[i], verifiable_),
                      std::back_inserter(leftovers_));
  }
}

Result<> OutboxCleaner::pause(Now now, milliseconds delay, Resume then) {
  next_ = now.mono + delay;
  resume_ = then;
  return {};
}

Result<> OutboxCleaner::on_facts(const QueryResult& rows, Now now) {
  OUTRIDER_TRY(facts_, sql_.take_facts(rows));
  readers_ = DatabaseReaders(facts_, slot_name_);
  return ask_readers(now);
}

Result<> OutboxCleaner::ask_readers(Now now) {
  const std::optional<std::string> sql = readers_.next_statement();
  return sql ? query(*sql, &OutboxCleaner::on_readers, now)
             : query(others_.statement(), &OutboxCleaner::begin_round, now);
}

Result<> OutboxCleaner::on_readers(const QueryResult& rows, Now now) {
  readers_.take(rows, config_);
  return ask_readers(now);
}

Result<> OutboxCleaner::begin_round(const QueryResult& slots, Now now) {
  others_.take(slots);
  readers_.add_to(facts_, others_, slot_ && slot_->writes_receipts());
  leaf_ = 0;
  leaf_begun_ = false;
  table_ = 0;
  days_.clear();
  ++round_;
  remember_leaves();
  forget_problems(false);
  for (const CleanupTable& table : facts_.tables) {
    if (table.fault) note_problem(table, *table.fault, true);
  }
  if (!slot_) return next_leaf(now);
  if (const std::optional<Error> warning = others_.unheeded();
      warning && std::exchange(unheeded_, warning->message) != warning->message) {
    tell(LogLevel::warn, warning->message, warning->hint);
  }
  if (held_ && mark_.server == slot_->server_run() && mark_lsn_.is_valid()) {
    mark_stands_still_ = false;
    return await_mark(now);
  }
  mark_lsn_ = {};
  return query(CleanupSql::horizon(), &OutboxCleaner::on_horizon, now);
}

Result<> OutboxCleaner::ask_others(Now now) {
  return query(others_.statement(), &OutboxCleaner::on_others, now);
}

Result<> OutboxCleaner::on_others(const QueryResult& rows, Now now) {
  others_.take(rows);
  const std::optional<CleanupObstacle> obstacle = others_.behind(mark_lsn_);
  if (!obstacle) {
    held_.reset();
    return next_leaf(now);
  }
  if (others_.missing()) {
    if (!held_) tell(LogLevel::warn, obstacle->message, obstacle->hint);
    return hold(*obstacle, {}, &OutboxCleaner::ask_others, now);
  }
  // An idle pipeline with receipts takes its time to pass WAL without events.
  const milliseconds idle = WritePace::kIntervalMax * WritePace::kIdleIntervalsMax;
  return hold(*obstacle, facts_.has_receipts ? kMarkPatience + idle : kMarkPatience,
              &OutboxCleaner::ask_others, now);
}

/// A slot has not passed the mark. After so long, the round ends without removing anything.
Result<> OutboxCleaner::hold(const CleanupObstacle& obstacle, milliseconds patience, Resume again,
                             Now now) {
  if (now.mono - marked_at_ < patience) return pause(now, kMarkLook, again);
  held_ = obstacle;
  // The application needs the partitions of the coming days, however long a slot stands still.
  leaf_ = facts_.leaves.size();
  return next_leaf(now);
}

/// Forgets the tables that are gone, and what is known of those whose rows may have moved.
void OutboxCleaner::remember_leaves() {
  std::map<std::string, LeafState> states;
  for (const CleanupLeaf& leaf : facts_.leaves) {
    const std::string key = state_key(facts_, leaf);
    auto known = states_.extract(key);
    if (known && known.mapped().version == leaf.version) {
      states.insert(std::move(known));
    } else {
      states[key].version = leaf.version;
    }
  }
  states_ = std::move(states);
  std::map<std::string, std::string> complete;
  for (const CleanupTable& table : facts_.tables) {
    complete.insert(days_complete_.extract(table.oid));
  }
  days_complete_ = std::move(complete);
}

OutboxCleaner::LeafState& OutboxCleaner::state_of(const CleanupLeaf& leaf) {
  return states_[state_key(facts_, leaf)];
}

DueMap::Round OutboxCleaner::round_of(std::size_t leaf) const {
  const std::size_t leaves = facts_.leaves.size();
  const CleanupTable& table = facts_.tables[facts_.leaves[leaf].table];
  const std::int64_t share = kRangesInAll / static_cast<std::int64_t>(leaves);
  return {.now_ms = facts_.now_ms,
          .retention_ms = config_.retention_ms,
          .pages = facts_.leaves[leaf].pages,
          .writes = facts_.leaves[leaf].writes,
          .ranges_max = std::clamp(share, kLeafRangesMin, kLeafRangesMax),
          .spot_check = (leaf + round_ * kSpotChecks) % leaves < kSpotChecks,
          .horizon = mark_.xid,
          .deletes = facts_.leaves[leaf].deletes,
          .has_receipts = table.has_receipts() || table.readers.size() > 1,
          .rows_per_second = config_.rows_per_second};
}

Result<> OutboxCleaner::on_horizon(const QueryResult& rows, Now now) {
  mark_stands_still_ = rows.text(0, "xid") == mark_.xid;
  mark_.xid = rows.text(0, "xid");
  mark_.server = slot_->server_run();
  return query(CleanupSql::wal_end(), &OutboxCleaner::on_wal_end, now);
}

Result<> OutboxCleaner::on_wal_end(const QueryResult& rows, Now now) {
  mark_lsn_ = Lsn::parse(rows.text(0, "lsn")).value_or(Lsn::max());
  slot_->await_position(mark_lsn_);
  marked_at_ = now.mono;
  return pause(now, kMarkLook, &OutboxCleaner::await_mark);
}

// Receipts need no mark, but without one a row that is merely in the backlog would be reported.
Result<> OutboxCleaner::await_mark(Now now) {
  if (confirmed_ < mark_lsn_) {
    return hold(relay_behind_obstacle(mark_lsn_), kMarkPatience, &OutboxCleaner::await_mark, now);
  }
  if (!others_.listed().empty()) return ask_others(now);
  held_.reset();
  return next_leaf(now);
}

/// The next pages, the next table or partition, and then the days ahead.
Result<> OutboxCleaner::next_leaf(Now now) {
  const bool whole_days = config_.method != CleanupMethod::rows;
  for (; leaf_ < facts_.leaves.size(); ++leaf_, leaf_begun_ = false) {
    const CleanupLeaf& leaf = facts_.leaves[leaf_];
    if (!may_change(leaf.table)) continue;
    LeafState& state = state_of(leaf);
    if (whole_days && leaf.is_day) {
      if (leaf.is_over && round_ >= state.retry_round) {
        return change(
            leaf.table, sql_.end_partition(facts_, leaf, mark_), now,
            [this](const Answer& answer, Now at) { return on_partition_ended(answer, at); });
      }
    } else if (!leaf.is_young) {
      if (!std::exchange(leaf_begun_, true)) {
        state.map.begin_round(round_of(leaf_));
        state.locked = false;
      }
      if (const std::optional<DueMap::Step> step = state.map.next()) {
        step_ = *step;
        return take_step(now);
      }
    }
  }
  if (!whole_days) {
    table_ = facts_.tables.size();
  }
  return next_table(now);
}

Result<> OutboxCleaner::ask_bounds(Now now, Resume then, Resume otherwise) {
  return send(part_bounds_sql(facts_.leaves[leaf_].oid), now,
              [this, then, otherwise](const Answer& answer, Now at) -> Result<> {
                if (answer.error) {
                  return refused(facts_.leaves[leaf_].table, *answer.error, at, otherwise);
                }
                facts_.leaves[leaf_].bounds = answer.rows.text(0, "bounds");
                return (this->*then)(at);
              });
}

Result<> OutboxCleaner::take_step(Now now) {
  const CleanupLeaf& leaf = facts_.leaves[leaf_];
  if (leaf.lacks_bounds()) {
    return ask_bounds(now, &OutboxCleaner::take_step, &OutboxCleaner::next_leaf);
  }
  if (step_.kind != DueMap::Step::Kind::remove) {
    return read(leaf.table, sql_.look(facts_, leaf, step_, mark_), &OutboxCleaner::on_found, now,
                &OutboxCleaner::next_leaf);
  }
  return change(leaf.table, sql_.remove(facts_, leaf, step_, mark_), now,
                [this](const Answer& answer, Now at) { return on_removed(answer, at); });
}

Result<> OutboxCleaner::on_found(const QueryResult& rows, Now now) {
  state_of(facts_.leaves[leaf_]).map.found(step_, CleanupSql::take_found(rows));
  return pause(now, kBreath, &OutboxCleaner::next_leaf);
}

Result<> OutboxCleaner::on_partition_ended(const Answer& answer, Now now) {
  LeafState& state = state_of(facts_.leaves[leaf_++]);
  state.locked = answer.error && is_locked(*answer.error);
  state.must_stay = answer.error && !state.locked;
  state.unselected = state.must_stay ? parse_number(answer.error->detail).value_or(0) : 0;
  if (!answer.error) {
    ++counts_.ended_partitions;
  } else if (state.must_stay) {
    state.retry_round = round_ + state.retry_delay;
    state.retry_delay = std::min(2 * state.retry_delay, kPartitionRetryRoundsMax);
  }
  return next_leaf(now);
}

Result<> OutboxCleaner::on_removed(const Answer& answer, Now now) {
  const std::int64_t removed = answer.error ? 0 : answer.rows.number(0, "removed").value_or(0);
  LeafState& state = state_of(facts_.leaves[leaf_]);
  state.map.removed(step_, answer.error ? std::nullopt : std::optional(removed));
  state.locked |= answer.error.has_value();
  if (!answer.error && answer.rows.number(0, "due").value_or(removed) > removed) {
    state.swallowed = true;
  }
  counts_.removed_rows += static_cast<std::uint64_t>(removed);
  return pause(now, std::max(kBreath, milliseconds(removed * 1'000 / config_.rows_per_second)),
               &OutboxCleaner::next_leaf);
}

Result<> OutboxCleaner::next_table(Now now) {
  if (!days_.empty()) {
    const TimeRange day = std::move(days_.back());
    days_.pop_back();
    return change(table_ - 1, sql_.make_partition(facts_, table_ - 1, day), now,
                  [this](const Answer& answer, Now at) {
                    counts_.made_partitions += answer.error ? 0U : 1U;
                    return next_table(at);
                  });
  }
  while (table_ < facts_.tables.size()) {
    const std::size_t table = table_++;
    if (may_change(table) && days_complete_[facts_.tables[table].oid] != days_version(table)) {
      return read(table, sql_.missing_ranges(facts_, table), &OutboxCleaner::on_days, now,
                  &OutboxCleaner::next_table);
    }
  }
  if (facts_.tables.empty() && facts_.missing) {
    return fail(*facts_.missing);
  }
  if (!held_) counts_.round_ended = now.mono;
  trouble_.clear();
  standstill_.reset();
  forget_problems(true);
  note_leftovers();
  rest(now);
  return {};
}

/// The search for missing days may read the default partition, so it waits until this changes.
std::string OutboxCleaner::days_version(std::size_t table) const {
  std::string version = std::to_string(facts_.now_ms / kDaysCheckMs);
  auto leaf = std::partition_point(facts_.leaves.begin(), facts_.leaves.end(),
                                   [table](const CleanupLeaf& one) { return one.table < table; });
  for (; leaf != facts_.leaves.end() && leaf->table == table; ++leaf) version += ' ' + leaf->oid;
  return version;
}

Result<> OutboxCleaner::on_days(const QueryResult& rows, Now now) {
  if (rows.rows.empty()) {
    days_complete_[facts_.tables[table_ - 1].oid] = days_version(table_ - 1);
  }
  days_ = CleanupSql::take_ranges(rows);
  std::ranges::reverse(days_);
  return next_table(now);
}

void OutboxCleaner::rest(Now now) {
  resume_ = nullptr;
  next_ = now.mono + std::clamp(milliseconds(config_.retention_ms / 10), kRestMin, kRestMax);
}

void OutboxCleaner::give_up(const Error& error, Now now) {
  runner_.close();
  rest(now);
  using Reason = CleanupObstacle::Reason;
  standstill_ = {error.code == "55P03" ? Reason::lock : Reason::error,
                 "no rows are cleaned up: " + error.message, error.hint};
  if (const std::string text = describe(error); text != trouble_) {
    tell(LogLevel::warn, standstill_->message, error.hint);
    trouble_ = text;
  }
}

std::optional<MonoTime> OutboxCleaner::deadline() const {
  if (!confirmed_) {
    return std::nullopt;
  }
  return runner_.deadline_for(next_);
}

}  // namespace outrider
