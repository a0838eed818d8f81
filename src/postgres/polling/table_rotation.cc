#include "postgres/polling/table_rotation.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/text.h"
#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

using TableStage = TableRotation::Table::Stage;

MonoTime turn_due_at(const TableRotation::Table& table) {
  if (table.stage == TableStage::quiet) {
    return table.survey_due ? MonoTime{} : MonoTime::max();
  }
  return table.stage == TableStage::busy ? table.schedule.due_at() : table.inspect_at;
}

void wake_table(TableRotation::Table& table) {
  if (table.stage == TableStage::quiet) table.stage = TableStage::busy;
  table.schedule.expect_rows();
}

Error dropped_undrained() {
  return {ErrorKind::transient,
          "an outbox table was dropped or renamed, and had unpublished rows when it was last read; "
          "they may be lost",
          "if they are needed, bring the table back under a name that outbox.tables matches; drain "
          "a table before you drop it (docs/guides/polling.md)",
          {}};
}

}  // namespace

TableRotation::TableRotation(const TableRule& rule, std::chrono::milliseconds interval,
                             NoteSink note, std::uint64_t seed)
    : several_(selects_several(rule)), interval_(interval), note_(std::move(note)), seed_(seed) {
  if (!several_) current_ = &add(rule.names().front());
}

TableRotation::Table& TableRotation::add(const QualifiedName& name) {
  Table table{name, PollSchedule(interval_, seed_ + tables_.size())};
  table.absent_at = listed_at_;
  return tables_.emplace(name, std::move(table)).first->second;
}

const TableRotation::Table* TableRotation::find(const QualifiedName& name) const {
  const auto found = tables_.find(name);
  return found == tables_.end() ? nullptr : &found->second;
}

MonoTime TableRotation::sweep_at() const {
  const auto least = kSweepPerTable * std::ssize(tables_);
  return swept_at_ + (sweep_wanted_ ? least : std::max(least, interval_));
}

MonoTime TableRotation::due_at() const {
  MonoTime due = several_ ? std::min(list_at_, sweep_at()) : MonoTime::max();
  for (const auto& [name, table] : tables_) due = std::min(due, turn_due_at(table));
  return due;
}

TableRotation::Step TableRotation::next(Now now) {
  if (several_ && now.mono >= list_at_) return Step::list;
  if (several_ && now.mono >= sweep_at()) {
    swept_at_ = now.mono;
    sweep_wanted_ = false;
    for (auto& [name, table] : tables_) table.survey_due = true;
  }
  const auto is_due = [now](const auto& entry) { return turn_due_at(entry.second) <= now.mono; };
  const auto start = tables_.upper_bound(last_turn_);
  auto due = std::find_if(start, tables_.end(), is_due);
  if (due == tables_.end()) {
    due = std::find_if(tables_.begin(), start, is_due);
    if (due == start) return Step::none;
  }
  last_turn_ = due->first;
  current_ = &due->second;
  if (current_->stage != TableStage::quiet) {
    return current_->stage == TableStage::busy ? Step::poll : Step::inspect;
  }
  surveyed_.clear();
  for (; due != tables_.end() && surveyed_.size() < kSurveyedMax; ++due) {
    if (due->second.stage == TableStage::quiet && std::exchange(due->second.survey_due, false)) {
      surveyed_.push_back(due->first);
    }
  }
  return Step::survey;
}

bool TableRotation::turn_to_new() {
  for (auto& [name, table] : tables_) {
    if (table.stage == TableStage::unchecked && table.inspect_at == MonoTime{}) {
      current_ = &table;
      return true;
    }
  }
  return false;
}

// On Outrider's default NOTIFY channel an unknown table OID is ignored. It belongs to another
// pipeline, or to a new table that the next table listing will find.
void TableRotation::on_notification(const std::string& payload, bool only_oids) {
  if (several_ && !payload.empty() && std::ranges::all_of(payload, is_digit)) {
    if (const auto found = by_oid_.find(payload); found != by_oid_.end()) {
      wake_table(*found->second);
      return;
    }
    if (only_oids) return;
  }
  sweep_wanted_ = true;
  for (auto& [name, table] : tables_) {
    if (table.stage == TableStage::busy) wake_table(table);
  }
}

// Applies a fresh list of the outbox tables. Polling failures are reported only here, for tables
// that are still listed, so that dropping a table raises no error.
void TableRotation::on_listed(const std::vector<ListedTable>& listed, Now now) {
  current_ = nullptr;
  by_oid_.clear();
  std::set<const Table*> present;
  for (const ListedTable& each : listed) {
    const auto found = tables_.find(each.name);
    Table& table = found == tables_.end() ? add(each.name) : found->second;
    present.insert(&table);
    by_oid_.emplace(each.oid, &table);
    if (each.fault) {
      fail_table(table, *each.fault, now, kGrace);
      table.inspect_at = MonoTime::max();
      table.version.clear();
    } else if (table.version != each.version) {
      table.version = each.version;
      table.stage = TableStage::unchecked;
      table.inspect_at = MonoTime{};
      continue;  // The table has changed, which may have fixed its failure.
    }
    if (table.failure && table.failure->lasts && !std::exchange(table.failure->reported, true)) {
      warn(table, table.failure->error, problem_notes_, now);
    }
  }
  std::erase_if(tables_, [&](const auto& entry) {
    if (present.contains(&entry.second)) return false;
    if (entry.second.schedule.has_rows_left()) {
      warn(entry.second, dropped_undrained(), problem_notes_, now);
    }
    inform(entry.second, "the table was dropped or no longer matches, and is no longer polled");
    return true;
  });
  listed_at_ = sent_.mono;
  list_at_ = now.mono + kListEvery;
  collect_problems();
  count_dead_rows();
}

// Applies the result of the query that checks idle tables for rows. A table that a NOTIFY woke
// meanwhile is skipped, since the result may be stale for it.
void TableRotation::on_surveyed(const PollingSurvey& survey, Now now) {
  for (std::size_t i = 0; i < surveyed_.size(); ++i) {
    Table& table = tables_.at(surveyed_[i]);
    if (table.stage != TableStage::quiet) continue;
    PollingLook look;
    look.work = survey.pending.at(i);
    look.by_log = survey.by_log;
    table.schedule.on_check_sent(sent_);
    table.schedule.on_checked(look, now);
    if (look.work && !look.by_log) wake_table(table);
  }
  count_dead_rows();
}

void TableRotation::on_survey_failed() {
  for (const QualifiedName& name : surveyed_) {
    Table& table = tables_.at(name);
    table.stage = TableStage::busy;
    table.schedule.check_at_once();
  }
}

void TableRotation::on_inspected(PollingSql sql, Relation relation,
                                 const std::vector<Error>& warnings, Now now) {
  Table& table = current();
  if (!table.sql && table.absent_at != MonoTime{}) inform(table, "polling a new outbox table");
  take_warnings(table, warnings, now);
  table.sql.emplace(std::move(sql));
  table.relation = std::move(relation);
  table.stage = TableStage::busy;
  if (several_) table.schedule.check_at_once();
}

void TableRotation::take_warnings(Table& table, const std::vector<Error>& warnings, Now now) {
  const std::vector<std::string> known = std::exchange(table.warned_of, {});
  const bool had_lost_index = std::exchange(table.lost_index, std::nullopt).has_value();
  for (const Error& warning : warnings) {
    table.warned_of.push_back(warning.message);
    const bool is_new = std::ranges::count(known, warning.message) == 0;
    if (is_new) warn(table, warning, advice_notes_, now);
    const bool is_lost = warning.code == kNoIndex && table.sql && (is_new || had_lost_index);
    if (is_lost && !table.lost_index) table.lost_index = warning;
  }
  if (had_lost_index && !table.lost_index) inform(table, "the outbox table has its indexes again");
  if (had_lost_index || table.lost_index) collect_problems();
}

void TableRotation::inspect_again() {
  current().stage = TableStage::unchecked;
  current().inspect_at = MonoTime{};
}

void TableRotation::note_rows_left(const QualifiedName& name) {
  if (const auto found = tables_.find(name); found != tables_.end()) {
    found->second.schedule.note_rows_left();
  }
}

void TableRotation::on_looked(const PollingLook& look, Now now) {
  Table& table = current();
  table.schedule.on_checked(look, now);
  count_dead_rows();
  if (look.work && !look.by_log) return;
  on_success();
  if (table.schedule.expects_rows()) return;
  if (several_ && (look.by_log || (look.dead == 0 && !look.next_retry))) {
    table.stage = TableStage::quiet;
    table.survey_due = false;
  }
}

void TableRotation::on_success() {
  const bool had_problem = current().has_problem();
  current().failure.reset();
  if (had_problem) {
    inform(current(), "the problem of the outbox table is gone, and its rows are polled");
    collect_problems();
  }
}

void TableRotation::fail_table(Table& table, Error error, Now now,
                               std::chrono::milliseconds grace) {
  // A different error restarts the grace period before a failure is reported, for example when a
  // table is first locked and then dropped.
  if (!table.failure || (!table.failure->reported && table.failure->error.code != error.code)) {
    table.failure = Table::Failure{{}, now.mono};
  }
  table.failure->error = std::move(error);
  table.failure->lasts = now.mono >= table.failure->since + grace;
  table.stage = TableStage::unchecked;
}

void TableRotation::set_aside(Error error, Now now, std::chrono::milliseconds grace) {
  Table& table = current();
  // Cap the retry delay lower for a transient error such as a lock timeout: unlike a fix by DDL,
  // the release of a lock does not show in the periodic table listing.
  const auto longest = error.kind == ErrorKind::transient ? kListEvery : kRetryMax;
  fail_table(table, std::move(error), now, grace);
  table.inspect_at = now.mono + table.failure->pause;
  table.failure->pause = std::min(2 * table.failure->pause, longest);
}

void TableRotation::give_up(Error error, Now now) {
  fail_table(current(), std::move(error), now, {});
  current().inspect_at = MonoTime::max();
}

void TableRotation::collect_problems() {
  problems_.clear();
  for (const auto& [name, table] : tables_) {
    if (table.has_problem()) {
      problems_.push_back(table.failure->error);
    } else if (table.lost_index) {
      problems_.push_back(*table.lost_index);
    }
  }
}

void TableRotation::warn(const Table& table, const Error& what, NoteBudget& budget, Now now) {
  if (now.mono >= budget.renewed_at + std::chrono::minutes(1)) budget = {now.mono};
  if (budget.left > 0) {
    note_({LogLevel::warn,
           what.message,
           {{"table", quote_table_name(table.name)}, {"hint", what.hint}}});
  } else if (budget.left == 0) {
    note_({LogLevel::warn,
           "further warnings about outbox tables are left out for a minute",
           {{"hint", "\"outrider doctor\" checks every table"}}});
  }
  budget.left = std::max(budget.left - 1, -1);
}

void TableRotation::inform(const Table& table, std::string message) const {
  note_({LogLevel::info, std::move(message), {{"table", quote_table_name(table.name)}}});
}

void TableRotation::count_dead_rows() {
  dead_rows_ = 0;
  for (const auto& [name, table] : tables_) {
    if (const std::optional<PollingLook>& look = table.schedule.last_check()) {
      *dead_rows_ += look->dead;
    }
  }
}

MonoTime TableRotation::checked_at() const {
  MonoTime oldest = several_ ? listed_at_ : MonoTime::max();
  for (const auto& [name, table] : tables_) {
    if (table.has_problem()) continue;
    oldest = std::min(oldest, std::max(table.absent_at, table.schedule.checked_at()));
  }
  return oldest;
}

// Returns the oldest time at which a table was last seen without pending rows. It is never later
// than the last query that listed the tables, since a table created after that may have rows.
MonoTime TableRotation::empty_at() const {
  MonoTime oldest = several_ ? listed_at_ : MonoTime::max();
  for (const auto& [name, table] : tables_) {
    if (table.has_problem()) continue;
    oldest = std::min(oldest, std::max(table.absent_at, table.schedule.empty_at()));
  }
  return oldest;
}

bool TableRotation::caught_up() const {
  const auto is_done = [](const auto& entry) {
    return entry.second.has_problem() || entry.second.schedule.caught_up();
  };
  return (!several_ || listed_at_ != MonoTime{}) && std::ranges::all_of(tables_, is_done);
}

bool TableRotation::has_refused() const {
  return std::ranges::any_of(tables_,
                             [](const auto& entry) { return entry.second.schedule.has_refused(); });
}

}  // namespace outrider
