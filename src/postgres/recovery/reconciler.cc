#include "postgres/recovery/reconciler.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/owed_rows.h"
#include "postgres/receipts/position_sql.h"
#include "postgres/recovery/late_rows.h"
#include "postgres/replication/wal_source.h"

namespace outrider {
namespace {

constexpr int kWatchIntervalsPerRound = 5;
/// The rest after a round, as multiples of its duration. With an index it ends after kRoundRestMax
/// unless that would break the smaller factor, so that a missed row is found within a minute.
constexpr int kRestFactor = 500;
constexpr int kIndexedRestFactorMin = 4;
constexpr int kUnindexedRestFactorMin = 100;
constexpr std::chrono::seconds kRoundRestMax{30};
constexpr int kAuditRestFactor = 1'000;
/// A longer rest between audits is stored, so that a restart does not repeat the audit.
constexpr std::chrono::minutes kStoredAuditRestMin{10};
/// A table that is locked by a migration fails for a round or two.
constexpr int kFailuresTold = 3;
constexpr std::chrono::hours kSharedAuditRestMax{1};

std::string inherit_receipts_sql(const TableReceipts& table, const std::string& former) {
  return fmt::format(
      R"(INSERT INTO outrider.receipts (slot, outbox, second, written_at, kind, hashes)
SELECT slot, {outbox}, second, written_at, kind, hashes
FROM outrider.receipts
WHERE slot = {slot} AND outbox = {former}
ON CONFLICT DO NOTHING;
UPDATE outrider.receipt_tables t
SET renamed_from = NULL,
  cleaned_second = (
    SELECT pg_catalog.max(cleaned_second)
    FROM outrider.receipt_tables
    WHERE slot = {slot} AND outbox IN ({outbox}, {former}))
WHERE {own})",
      fmt::arg("outbox", quote_literal(table.outbox)), fmt::arg("slot", quote_literal(table.slot)),
      fmt::arg("former", quote_literal(former)), fmt::arg("own", table.own_sql("t")));
}

std::string unchanged_table_sql(const TableReceipts& table, const OpenedSlot& slot) {
  return fmt::format(
      R"(EXISTS (
  SELECT FROM outrider.receipt_tables t
  WHERE {own}
    AND t.definition = {definition}
    AND t.first_second = {first_second}
    AND t.renamed_from IS NULL
    AND t.table_oid = {outbox}::pg_catalog.regclass
    AND {server}))",
      fmt::arg("own", table.own_sql("t")),
      fmt::arg("definition", quote_literal(table.definition.encode())),
      fmt::arg("first_second", table.first_second), fmt::arg("outbox", quote_literal(table.outbox)),
      fmt::arg("server", same_server_sql(slot)));
}

Reconciler::MissingCondition missing_condition_sql(const TableReceipts& table,
                                                   const MissingRows& missing) {
  if (missing.count == 0) return {};
  const ReceiptDefinition& rows = table.definition;
  const std::string is_listed = missing.hashes ? fmt::format("{} = ANY ('{{{}}}'::bigint[])",
                                                             rows.hash_sql(), *missing.hashes)
                                               : "true";
  return {dated_in_spans_sql(rows, missing.parts), is_listed + " AND " + table.unsent_sql()};
}

}  // namespace

Reconciler::Reconciler(EventLoop& loop, const SourceConfig& config, const DsnProvider& dsn,
                       NoteSink note, ReceiptTable& store, WalSource& source, LateRows* late_rows)
    : interval_(std::min<std::chrono::milliseconds>(
          std::chrono::milliseconds(kWatchIntervalsPerRound * config.watch_interval_ms),
          kRoundRestMax)),
      note_(std::move(note)),
      store_(store),
      source_(source),
      late_rows_(late_rows),
      runner_(loop, SideConnection::Purpose::reconcile, config, dsn),
      verdicts_(source.gaps(), note_) {
  store_.on_lost = [this] { on_receipts_lost(); };
  store_.on_kept_gaps = [&book = source.gaps()](const std::string& text) { book.inherit(text); };
}

void Reconciler::set_suspended(bool on) {
  if (!std::exchange(is_suspended_, on) && on) abandon_round();
}

void Reconciler::abandon_round() {
  runner_.close();
  round_.reset();
  verdicts_.forget();
  points_.clear();
  deferral_.forget_stream();
  for (auto& [name, table] : tables_) table.counted_activity.clear();
  next_round_ = {};
}

void Reconciler::drive(Now now) {
  const bool was_running = source_.gaps().is_reconciled();
  source_.gaps().set_reconciled(is_running());
  if (was_running && !is_running()) abandon_round();
  if (!is_running() || is_suspended_) return;
  const SourceProgress progress = source_.progress(now.mono);
  deferral_.observe({progress.work_ahead, progress.advances, source_.transaction_age()}, now.mono);
  // The checkpoint's gaps are known once the source has looked at the catalog.
  if (!round_ && !source_.awaits_first_look() && source_.catalog_watch().facts()) {
    const bool is_wanted =
        requested_round_ > rounds_begun_ || source_.gaps().revision() != seen_gaps_;
    if (is_wanted || (now.mono >= next_round_ && has_news(now.mono))) begin_round(now.mono);
  }
  if (!round_ && now.mono >= next_round_) next_round_ = now.mono + interval_ / 5;
  if (Result<> advanced = advance(now); !advanced) {
    runner_.close();
    if (!round_) return;
    note_failure({}, std::move(advanced).error());
    end_round(now.mono);
  }
}

std::optional<MonoTime> Reconciler::deadline() const {
  if (!is_running() || is_suspended_) return std::nullopt;
  if (!runner_.idle() && !runner_.closed()) return runner_.deadline();
  if (has_passed_points()) return MonoTime{};
  if (!round_) return next_round_;
  return waits() ? std::nullopt : std::optional(MonoTime{});
}

bool Reconciler::has_news(MonoTime now) const {
  const std::uint64_t activity = store_.server_activity();
  const auto owes_audit = [&](const auto& table) {
    const TableState& state = table.second;
    return state.audited_activity.value_or(activity) != activity && now >= state.audit_at;
  };
  const auto may_end = [](const Gap& gap) { return gap.is_accepted || !gap.rows_may_be_gone; };
  return seen_activity_ != activity || owes_recheck_ ||
         std::ranges::any_of(source_.gaps().gaps(), may_end) ||
         std::ranges::any_of(tables_, owes_audit);
}

bool Reconciler::waits() const {
  return store_.directory().is_refreshing() || store_.durable() < round_->fence;
}

// The stored position passes no fence during a snapshot, so a comparison would only slow it. The
// evidence about a gap cannot wait, because new receipts displace it from the census.
bool Reconciler::defers_sweeps(MonoTime now) const {
  if (requested_round_ > rounds_ended_ || !source_.gaps().gaps().empty()) return false;
  return is_snapshot_running_ || deferral_.applies(now);
}

void Reconciler::end_round_without_sweeps(MonoTime now) {
  seen_activity_.reset();
  end_round(now);
  if (is_snapshot_running_) return;
  // Most backlogs are over in a moment, and that of a start may only be presumed.
  if (!deferral_.has_begun()) next_round_ = now + interval_ / 5;
  next_round_ = std::min(next_round_, deferral_.defer(now));
}

std::uint64_t Reconciler::request_round() {
  next_round_ = {};
  seen_activity_.reset();
  return requested_round_ = rounds_begun_ + 1;
}

std::uint64_t Reconciler::request_audit(MonoTime since) {
  audit_since_ = std::max(audit_since_, since);
  return requested_audit_ = request_round();
}

void Reconciler::begin_round(MonoTime now) {
  round_ = Round{};
  round_->number = ++rounds_begun_;
  round_->began = std::max(now, audit_since_);  // `now` can be older than a request of this turn.
  round_->audits = requested_audit_ > rounds_ended_;
  seen_activity_ = store_.server_activity();
  owes_recheck_ = false;
  store_.refresh();
}

Result<> Reconciler::advance(Now now) {
  if (runner_.closed()) {
    if (!round_) return {};
    has_settings_ = false;
  }
  OUTRIDER_TRY(runner_.drive(now));
  if (has_passed_points()) return store_points(now);
  if (!round_ || !runner_.idle() || waits()) return {};
  if (round_->stage == Stage::prepare) return prepare_next(now);
  if (round_->stage == Stage::sweep) return sweep_next(now);
  const auto on_rows = [this](const QueryResult& rows, Now) {
    tables_.erase("");
    round_->stage = Stage::prepare;
    round_->wal_end = Lsn::parse(rows.text(0, "lsn")).value_or(Lsn::max());
    verdicts_.begin_round(rows.number(0, "oldest").value_or(0), rows.number(0, "next").value_or(0));
    // Most writers have ended a round later, and one audit then serves the request and the proof.
    round_->puts_audit_off =
        round_->audits && round_->number == rounds_ended_ + 1 && verdicts_.awaits_writers();
  };
  return send(fmt::format(
                  R"(SELECT pg_catalog.pg_snapshot_xmin(s) AS oldest,
  {next_xid} AS next,
  ({record_end}) AS lsn
FROM pg_catalog.pg_current_snapshot() s)",
                  fmt::arg("next_xid", kNextXidSql), fmt::arg("record_end", kLastRecordEndSql)),
              now, on_rows);
}

const Reconciler::Table* Reconciler::next_table() const {
  const auto& tables = store_.directory().tables();
  const auto next = std::find_if(tables.upper_bound(round_->table), tables.end(), [&](auto& each) {
    const Table& table = each.second;
    const bool is_prepared = table.first_second && table.renamed_from.empty();
    return !table.is_absent && table.definition && is_prepared == (round_->stage == Stage::sweep);
  });
  return next != tables.end() ? &next->second : nullptr;
}

Result<> Reconciler::prepare_next(Now now) {
  const Table* const table = next_table();
  if (table == nullptr) {
    if (!std::exchange(round_->table, {}).empty()) store_.refresh();
    round_->stage = Stage::sweep;
    if (defers_sweeps(now.mono)) end_round_without_sweeps(now.mono);
    return {};
  }
  const TableReceipts receipts{table->slot, table->outbox, *table->definition};
  std::string sql;
  if (!table->renamed_from.empty()) {
    // Rows under the former name may still be on their way.
    store_.await(round_->fence = round_->wal_end);
    if (waits()) return {};
    sql = inherit_receipts_sql(receipts, table->renamed_from) + "; ";
  }
  round_->table = table->outbox;
  if (table->first_second) return send(sql, now, [](const QueryResult&, Now) {});
  const std::optional<Gap> gap = verdicts_.missing_in(table->outbox);
  const SecondSpan missing = gap ? seconds_of(*gap) : SecondSpan();
  const auto begin = [this, sql, receipts, missing](const QueryResult& rows, Now at) {
    const std::optional<OwedRows> owed = take_owed_rows(rows, receipts);
    Result<> sent =
        send(sql + begin_owing_receipts_sql(receipts, owed, missing.first, missing.last), at,
             [](const QueryResult&, Now) {});
    if (!sent) note_failure(receipts.outbox, std::move(sent).error());
  };
  return send(owed_rows_sql(receipts), now, begin);
}

Result<> Reconciler::sweep_next(Now now) {
  if (!round_->sweep) {
    const Table* const table = next_table();
    if (table == nullptr) {
      verdicts_.end_round(store_.directory());
      deferral_.whole_round_ended();
      end_round(now.mono);
      return {};
    }
    return begin_table(*table, now);
  }
  TableSweep& sweep = *round_->sweep;
  if (!sweep.is_done()) {
    return send(sweep.statement(), now, [this, &sweep](const QueryResult& rows, Now at) {
      const std::int64_t compared = sweep.compared();
      sweep.take(rows);
      compared_rows_ += sweep.compared() - compared;
      store_.await(round_->fence = sweep.fence());
      if (sweep.is_done()) take_sweep(at.mono);
    });
  }
  const std::string evidence =
      sweep.missing().count == 0
          ? verdicts_.next_evidence_sql(sweep.order().table, round_->evidence_for)
          : std::string();
  if (evidence.empty()) return end_sweep(now);
  return send(evidence, now, [this](const QueryResult& rows, Now) {
    verdicts_.take_evidence(round_->table, round_->evidence_for, rows);
  });
}

TableSweep::Order Reconciler::order_for(const Table& table, MonoTime now) {
  TableState& state = tables_[table.outbox];
  TableSweep::Order order;
  order.table = *table.receipts();
  order.unchanged_sql = unchanged_table_sql(order.table, source_.slot());
  order.has_time_index = table.has_time_index;
  order.floor = table.floor_second;
  if (order.floor > kUndated) order.recent = state.recent;
  if (!table.is_audit_due && now >= state.audit_at) state.audit_at = now + kStoredAuditRestMin;
  order.is_audit = !round_->puts_audit_off &&
                   ((round_->audits && state.audited_at < audit_since_) || now >= state.audit_at);
  order.keeps_receipts = rounds_ended_ < keeps_until_;
  verdicts_.prepare(order);
  const std::optional<Gap> gap = verdicts_.missing_in(table.outbox);
  if (gap && gap->number == state.gap_number && !gap->is_accepted) {
    order.gap_parts = state.gap_parts;
  }
  order.awaits_recovery = late_rows_ != nullptr && table.is_sortable && !order.holds_missing &&
                          late_rows_->takes(table.outbox, now);
  return order;
}

// The statistics only spare a census. If they miss a change, the next audit makes up for it.
Result<> Reconciler::begin_table(const Table& table, Now now) {
  TableSweep::Order order = order_for(table, now.mono);
  const TableState& state = tables_[table.outbox];
  round_->table = table.outbox;
  round_->evidence_for = 0;
  round_->busy = {};
  round_->census.reset();
  const std::optional<WallTime> gap_from = verdicts_.census_since(table.outbox);
  const Recheck recheck = VerifiedPoint::decode(table.point).value_or(VerifiedPoint()).recheck;
  if (recheck.is_pending()) {
    // The counters move without a transaction, and the receipts of purged rows explain them.
    owes_recheck_ = order.keeps_receipts = true;
  }
  const bool is_due = recheck.is_due(second_of(now.wall + source_.clock_ahead()));
  if (!gap_from && !is_due && !order.is_audit && state.counted_activity == table.activity) {
    order.is_small = state.is_small;
    round_->sweep.emplace(std::move(order));
    return {};
  }
  round_->point = table.point;
  round_->activity = table.activity;
  TableCensus& census = round_->census.emplace(order.table, table.point, gap_from.has_value(),
                                               gap_from.value_or(WallTime()));
  return send(census.statement(), now,
              [this, &census, order](const QueryResult& rows, Now) mutable {
                census.take(rows);
                verdicts_.take_census(round_->table, census);
                order.gone_from = census.newly_gone_from().value_or(kEndOfTime);
                order.holds_missing |= census.is_new_table();
                order.awaits_recovery &= !order.holds_missing;
                round_->sweep.emplace(std::move(order));
              });
}

// A stream that always lags by more than a round would never pass a point that is replaced.
void Reconciler::propose_point(const TableCensus& census, bool is_clean) {
  const std::optional<VerifiedPoint> next = census.next_point(round_->activity, is_clean);
  tables_[round_->table].counted_activity = next ? "" : round_->activity;
  if (!next || (points_.has(round_->table) && !round_->audits)) return;
  points_.put(round_->table, {round_->point, next->encode(), census.fence()});
  store_.await(census.fence());
}

// Until the catalog was checked after a census, that census may lie in a gap that is not known yet.
Lsn Reconciler::verified_until() const {
  return std::min(store_.durable(), source_.catalog_watch().last_good().value_or(Lsn()));
}

// The former point may be the only evidence of a gap that is not stored yet.
bool Reconciler::has_passed_points() const {
  return runner_.idle() && points_.has_passed(verified_until()) && source_.gaps().is_stored();
}

// A table that is not relayed gets its gap only when it returns.
bool Reconciler::keeps_point(const std::string& name) const {
  const auto& tables = store_.directory().tables();
  const auto table = tables.find(name);
  return verdicts_.needs_point(name) || table == tables.end() ||
         !source_.catalog_watch().state().relays(table->second.oid);
}

Result<> Reconciler::store_points(Now now) {
  points_.drop_if([this](const std::string& table) { return keeps_point(table); });
  if (!has_passed_points()) return {};
  const OpenedSlot& slot = source_.slot();
  return runner_.send(
      points_.take_passed_sql(verified_until(), slot.identity.slot, same_server_sql(slot)), now,
      [this](const Answer&, Now) -> Result<> {
        // The next round makes a point again if it was refused.
        seen_activity_.reset();
        store_.refresh();
        return {};
      });
}

void Reconciler::take_sweep(MonoTime now) {
  const TableSweep& sweep = *round_->sweep;
  if (!sweep.is_valid()) {
    return note_failure(round_->table, transient("the table has changed meanwhile"));
  }
  TableState& state = tables_[round_->table];
  state.trouble.reset();
  state.failures = 0;
  state.recent = sweep.recent();
  state.is_small = sweep.was_small();
  if (round_->census) propose_point(*round_->census, sweep.missing().count == 0);
  state.missing_sql = missing_condition_sql(sweep.order().table, sweep.missing());
  state.missing_parts = sweep.missing().parts;
  if (sweep.order().is_audit) state.audited_at = round_->began;
  if (sweep.order().awaits_recovery && sweep.has_recent_missing()) {
    const SecondSpan span = sweep.missing().span;
    const std::string rows = fmt::format("{} {} {}", span.first, span.last, state.missing_sql.rows);
    late_rows_->found(round_->table, {std::hash<std::string>()(rows), span.first}, now);
  }
  verdicts_.take_sweep(sweep);
  note_gap_parts(state, sweep.missing().parts);
}

// A part stays until its gap ends, because rows that have left the table may come back.
void Reconciler::note_gap_parts(TableState& state, const SecondSpans& found) {
  const std::optional<Gap> gap = verdicts_.missing_in(round_->table);
  if (!gap) state.gap_parts.clear();
  if (!gap || found.empty()) return;
  state.gap_number = gap->number;
  for (const SecondSpan& part : found) add_span(state.gap_parts, part);
}

Result<> Reconciler::end_sweep(Now now) {
  const TableSweep::Order order = round_->sweep->order();
  round_->sweep.reset();
  const Duration busy = round_->busy;
  round_->rest_wanted += busy * kRestFactor;
  if (!order.is_audit) {
    round_->rest_min +=
        busy * (order.has_time_index ? kIndexedRestFactorMin : kUnindexedRestFactorMin);
    return {};
  }
  // The tables share the time that audits may take.
  const auto tables = static_cast<std::int64_t>(store_.directory().tables().size());
  const Duration rest = busy * kAuditRestFactor;
  TableState& state = tables_[round_->table];
  state.audit_at =
      now.mono + std::max(rest, std::min<Duration>(rest * tables, kSharedAuditRestMax));
  state.audited_activity = seen_activity_.value_or(0);
  if (rest < kStoredAuditRestMin) return {};
  return send(fmt::format(
                  R"(UPDATE outrider.receipt_tables t
SET audit_after = pg_catalog.now() + {seconds:.0f} * interval '1 second'
WHERE {own})",
                  fmt::arg("seconds", to_seconds(rest)), fmt::arg("own", order.table.own_sql("t"))),
              now, [](const QueryResult&, Now) {});
}

void Reconciler::end_round(MonoTime now) {
  // The rest shrinks with source.watch_interval_ms, like the interval.
  const Duration rest_max = std::min<Duration>(kRoundRestMax, interval_ * 6);
  next_round_ = now + std::max({Duration(interval_), round_->rest_min,
                                std::min(round_->rest_wanted, rest_max)});
  if (round_->puts_audit_off) {
    request_round();
  } else {
    rounds_ended_ = round_->number;
  }
  if (late_rows_ != nullptr) late_rows_->round_ended(now);
  round_.reset();
  seen_gaps_ = source_.gaps().revision();
  if (std::ranges::any_of(source_.gaps().gaps(), &Gap::is_accepted))
    next_round_ = now + interval_ / 5;
  const auto& known = store_.directory().tables();
  std::erase_if(tables_, [&known](const auto& each) {
    const auto table = known.find(each.first);
    return !each.first.empty() &&
           (table == known.end() || table->second.is_absent || !table->second.definition);
  });
}

Result<> Reconciler::send(const std::string& sql, Now now, OnRows on_rows) {
  auto on_answer = [this, sent = now.mono, on_rows = std::move(on_rows)](const Answer& answer,
                                                                         Now at) -> Result<> {
    round_->busy += at.mono - sent;
    if (!answer.error) {
      on_rows(answer.rows, at);
      return {};
    }
    Error error = classify_server_error("the server refused", *answer.error);
    if (round_->table.empty()) return fail(std::move(error));
    note_failure(round_->table, std::move(error));
    return {};
  };
  std::string settings = std::string(kJoinSettings) + "SET LOCAL row_security = off; ";
  if (!runner_.connection().pooled()) {
    settings = std::exchange(has_settings_, true) ? "" : replace_all(settings, " LOCAL", "");
  }
  return runner_.send(settings + sql, now, std::move(on_answer));
}

void Reconciler::note_failure(const std::string& table, Error error) {
  error.message = fmt::format("{} cannot be compared with the receipts: {}",
                              table.empty() ? "the outbox" : "table " + table, error.message);
  error.hint =
      "events still flow and no unsent row is cleaned up, but a missed row is not reported until "
      "this works again; the relay keeps trying";
  TableState& state = tables_[table];
  if (++state.failures == kFailuresTold) {
    note_({LogLevel::warn, error.message, {{"hint", error.hint}}});
  }
  state.trouble = std::move(error);
  seen_activity_.reset();
  round_->sweep.reset();
}

std::vector<Error> Reconciler::problems(bool all) const {
  std::vector<Error> found;
  for (const auto& [name, table] : tables_) {
    if (is_running() && table.trouble && (all || table.failures >= kFailuresTold)) {
      found.push_back(*table.trouble);
    }
  }
  return found;
}

std::map<std::string, Reconciler::MissingCondition> Reconciler::missing_rows_sql() const {
  std::map<std::string, MissingCondition> conditions;
  for (const auto& [name, table] : tables_) {
    if (!table.missing_parts.empty()) conditions[name] = table.missing_sql;
  }
  return conditions;
}

MissingSeconds Reconciler::missing_seconds() const {
  MissingSeconds seconds;
  for (const auto& [name, table] : tables_) {
    if (!table.missing_parts.empty()) seconds[name] = table.missing_parts;
  }
  return seconds;
}

void Reconciler::on_receipts_lost() {
  note_({LogLevel::warn,
         "the receipts are gone or may not be used, so the relay goes on without them; the "
         "clean-up keeps all rows, and a missed row is no longer found",
         {{"hint", "run \"outrider init --apply\" as an administrator, then restart the relay"}}});
}

}  // namespace outrider
