#include "postgres/recovery/recovery_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>

#include "postgres/client/sql_text.h"
#include "postgres/client/sqlstate.h"
#include "postgres/recovery/recovery_sql.h"
#include "postgres/snapshot/open_writers.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kWriterPollMin{10};
/// After so long a writer is named, and asked about at this interval.
constexpr std::chrono::seconds kWriterPatience{1};

/// The floors are stored, or the recovery's own receipts would raise them before it resumes. The
/// audit after a gap reports the rows below them.
std::string fix_floors_sql(const std::string& slot, const RecoveryProgress& progress) {
  const bool has_gap = progress.gap_from.is_valid();
  return fmt::format(
      R"({carried}UPDATE outrider.receipt_tables t
SET floor_second = {floor}{audit}
WHERE slot = {slot}
RETURNING outbox, floor_second)",
      fmt::arg("carried", write_carried_receipts_sql(slot, progress)),
      fmt::arg("floor", floor_sql()),
      fmt::arg("audit", has_gap ? ", audit_after = absent_since + interval '1 day'" : ""),
      fmt::arg("slot", quote_literal(slot)));
}

}  // namespace

RecoveryChecks::RecoveryChecks(EventLoop& loop, const PipelineConfig& config,
                               const DsnProvider& dsn, NoteSink note,
                               const TableDirectory& directory, LateRows::Tables late,
                               const RecoveryProgress& progress, const Connector& connector)
    : runner_(loop, SideConnection::Purpose::recovery, config.source, dsn, connector),
      note_(std::move(note)),
      late_(std::move(late)),
      floors_sql_(fix_floors_sql(config.source.slot, progress)),
      progress_(progress),
      insists_(insists_on_recovery(config)) {
  if (progress.gap_from.is_valid()) doubts_ = directory.dropped_since(progress.delivered_until);
  for (const auto& [name, table] : directory.tables()) {
    const std::optional<TableReceipts> receipts = table.receipts();
    if (!receipts || table.is_absent || !table.renamed_from.empty() || !table.is_sortable) continue;
    if (is_for_late_rows() && !late_.contains(name)) continue;
    tables_.push_back(*receipts);
    censuses_.emplace_back(*receipts, table.point, progress.gap_from.is_valid(),
                           progress.delivered_until);
  }
}

void RecoveryChecks::object(std::string objection) {
  objection_ = std::move(objection);
  step_ = Step::done;
  runner_.close();
}

void RecoveryChecks::vouch_for(const std::map<std::string, std::string>& doubts) {
  for (const auto& [table, doubt] : doubts) {
    vouched_.insert(table);
    doubts_[table] = doubt;
  }
}

void RecoveryChecks::hold_back(const GapBook& book) {
  for (const TableReceipts& table : tables_) {
    if (const std::optional<WallTime> until = book.held_until(table.outbox)) {
      held_floors_[table.outbox] =
          second_of(*until) + 1 + (table.definition.lacks_zone() ? kZoneAheadMax : 0);
    }
  }
}

Result<> RecoveryChecks::drive(Now now) {
  if (!is_done()) OUTRIDER_TRY(runner_.drive(now));
  if (is_done()) runner_.close();
  if (!runner_.idle() || now.mono < due_ || step_ == Step::snapshot) return {};
  if (step_ == Step::floors) return send(floors_sql_, now, &RecoveryChecks::take_floors);
  if (step_ == Step::writers) {
    return send(open_writers_sql(tables_), now, &RecoveryChecks::take_writers);
  }
  if (step_ == Step::recheck) {
    return send(order_recheck_sql(tables_.front().slot, undoubted_, progress_.delivered_until), now,
                &RecoveryChecks::take_recheck);
  }
  return send(censuses_[checked_].statement(), now, &RecoveryChecks::take_census);
}

std::optional<MonoTime> RecoveryChecks::deadline() const {
  if (is_done() || step_ == Step::snapshot) return std::nullopt;
  return runner_.idle() ? due_ : runner_.deadline();
}

void RecoveryChecks::snapshot_is_taken() {
  if (step_ == Step::snapshot) step_ = tables_.empty() ? Step::done : Step::census;
}

Second RecoveryChecks::floor_of(const std::string& table) const {
  const auto found = floors_.find(table);
  if (found == floors_.end()) return kEndOfTime;
  return std::max(found->second, held_floors_.contains(table) ? held_floors_.at(table) : kUndated);
}

Result<> RecoveryChecks::send(const std::string& sql, Now now,
                              void (RecoveryChecks::*take)(const QueryResult&, Now)) {
  const auto on_answer = [this, take](const Answer& answer, Now at) -> Result<> {
    if (answer.error) {
      const Error error = classify_server_error("cannot prepare the recovery", *answer.error);
      return fail(transient(error.message, "wait: the relay keeps trying", error.code));
    }
    (this->*take)(answer.rows, at);
    return {};
  };
  return runner_.send("SET LOCAL row_security = off; " + sql, now, on_answer);
}

void RecoveryChecks::take_floors(const QueryResult& rows, Now now) {
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const std::string table = rows.text(row, "outbox");
    Second& floor = floors_[table] = rows.number(row, "floor_second").value_or(kEndOfTime);
    if (late_.contains(table)) floor = std::max(floor, late_.at(table).first - 1);
  }
  awaited_since_ = now.mono;
  step_ = is_for_late_rows() ? Step::snapshot : Step::writers;
}

void RecoveryChecks::take_writers(const QueryResult& rows, Now now) {
  std::set<std::string> open;
  std::string who;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    if (awaited_ && !awaited_->contains(rows.text(row, "id"))) continue;
    open.insert(rows.text(row, "id"));
    who = table_writer_text(rows, row);
  }
  awaited_ = open;
  if (open.empty()) {
    wait_.reset();
    step_ = Step::snapshot;
    return;
  }
  const MonoTime::duration waited = now.mono - awaited_since_;
  due_ = now.mono + std::clamp<MonoTime::duration>(waited, kWriterPollMin, kWriterPatience);
  Error wait = transient("the recovery waits for " + who + ", which has written to the outbox",
                         "wait, or end that transaction; events flow when it ends");
  if (waited < kWriterPatience || describe(wait) == describe(wait_)) return;
  note_({LogLevel::warn, wait.message, {{"hint", wait.hint}}});
  wait_ = std::move(wait);
}

void RecoveryChecks::take_census(const QueryResult& rows, Now /*now*/) {
  TableCensus& census = censuses_[checked_];
  census.take(rows);
  const std::string& table = tables_[checked_].outbox;
  if (!vouched_.contains(table) || !census.has_marker()) objection_ = census.obstacle(insists_);
  if (const std::string doubt = census.doubt(); !doubt.empty()) {
    doubts_[table] = doubt;
  }
  if (progress_.gap_from.is_valid() && !doubts_.contains(table)) undoubted_.push_back(table);
  if (!objection_.empty()) {
    step_ = Step::done;
  } else if (++checked_ == tables_.size()) {
    step_ = undoubted_.empty() ? Step::done : Step::recheck;
  }
}

void RecoveryChecks::take_recheck(const QueryResult& /*rows*/, Now /*now*/) { step_ = Step::done; }

}  // namespace outrider
