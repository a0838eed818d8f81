#include "postgres/polling/skipped_rows.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/polling/placeholder_marks.h"

namespace outrider {

void SkippedRowWatch::forget_counts() {
  for (auto& [name, watched] : watched_) watched.vanished.reset();
  if (step_ == Step::kept) step_ = Step::over;
}

void SkippedRowWatch::on_batch(const QualifiedName& table, std::size_t rows) {
  watched_[table].taken += static_cast<std::int64_t>(rows);
}

const PolledTable* SkippedRowWatch::table() const {
  const TableRotation::Table* found = tables_.find(turn_);
  return found != nullptr && found->sql && !found->failure ? &found->sql->table() : nullptr;
}

bool SkippedRowWatch::turn_to_next_table() {
  const auto& all = tables_.all();
  auto next = all.upper_bound(turn_);
  if (next == all.end()) {
    std::erase_if(watched_, [&all](const auto& each) { return !all.contains(each.first); });
    next = all.begin();
  }
  if (next == all.end()) return false;
  turn_ = next->first;
  step_ = Step::counts;
  return true;
}

std::optional<std::string> SkippedRowWatch::ask(MonoTime now) {
  if ((step_ == Step::over && !turn_to_next_table()) || table() == nullptr) {
    watched_[turn_].vanished.reset();
    end_turn(now);
    return std::nullopt;
  }
  asked_at_ = now;
  const Watched& watched = watched_[turn_];
  const std::string limit = "SET LOCAL statement_timeout = '1s'; ";
  if (step_ == Step::counts) return limit + TableCounts::sql(*table());
  if (step_ == Step::kept) return limit + watched.vanished->kept_sql(*table());
  if (!may_have_placeholders(*table())) {  // Its columns have changed since the last step.
    end_turn(now);
    return std::nullopt;
  }
  if (step_ == Step::ends) return limit + placeholder_at_ends_sql(*table(), watched.pages);
  return limit + placeholder_in_pages_sql(*table(), watched.next_page,
                                          watched.next_page + watched.pages_per_turn);
}

std::optional<Error> SkippedRowWatch::take(const Answer& answer, bool pooled, MonoTime now) {
  if (step_ != Step::counts) reading_ += now - asked_at_;
  const bool lacks_counts = step_ == Step::counts && (answer.error || answer.rows.rows.empty());
  if (step_ == Step::over || table() == nullptr || lacks_counts) {
    end_turn(now);
    return std::nullopt;
  }
  Watched& watched = watched_[turn_];
  std::optional<Error> found;
  if (step_ == Step::counts) {
    TableCounts counts = TableCounts::of(answer.rows);
    counts.has_peers = counts.has_peers || pooled;
    take_counts(watched, std::move(counts));
  } else if (!answer.error) {  // Otherwise the table's next turn repeats the step.
    found = step_ == Step::kept ? take_kept(watched, answer.rows)
                                : take_placeholder(watched, answer.rows);
  }
  do {
    step_ = static_cast<Step>(static_cast<int>(step_) + 1);
  } while (step_ != Step::over && !needs(watched, step_));
  if (step_ == Step::over) end_turn(now);
  return found;
}

// Each row that polling sends is updated once, so inserts beyond that may have a placeholder.
void SkippedRowWatch::take_counts(Watched& watched, TableCounts counts) {
  const std::int64_t unmarked = counts.inserted - counts.updated;
  if (unmarked > std::exchange(watched.unmarked, unmarked).value_or(unmarked)) {
    watched.wants_ends = watched.wants_search = true;
  }
  watched.pages = counts.pages;
  const bool searches = watched.next_page < watched.end_page;
  if (!searches && watched.wants_search && --watched.turns_to_search <= 0) {
    watched.wants_search = false;
    watched.turns_to_search = kTurnsBetweenSearches;
    watched.next_page = 0;
    watched.end_page = counts.pages;
    watched.pages_per_turn = 1 + kPagesPerTurn / std::max<std::int64_t>(counts.tables, 1);
  }
  counts.taken = watched.taken;
  if (!watched.vanished) watched.vanished.emplace(pipeline_);
  watched.vanished->add(std::move(counts));
}

std::optional<Error> SkippedRowWatch::take_placeholder(Watched& watched, const QueryResult& rows) {
  if (Result<> checked = check_no_placeholder(*table(), rows); !checked) {
    watched.found_by = step_;
    const bool was_known = std::exchange(watched.placeholder, checked.error()).has_value();
    return was_known ? std::nullopt : watched.placeholder;
  }
  if (watched.found_by == step_) watched.placeholder.reset();
  if (step_ == Step::ends) {
    watched.wants_ends = false;
  } else {
    watched.next_page += watched.pages_per_turn;
  }
  return std::nullopt;
}

std::optional<Error> SkippedRowWatch::take_kept(Watched& watched, const QueryResult& rows) {
  const std::int64_t lost = watched.vanished->count(rows.number(0, "kept").value_or(0));
  if (lost == 0) return std::nullopt;
  watched.loss = Error{
      ErrorKind::configuration,
      fmt::format("at least {} row(s) of {} were deleted before polling saw them, and their "
                  "events are LOST; so is each further row that is deleted at once",
                  lost, quote_table_name(turn_)),
      "remove the application's DELETE, or stop any other program that polls the table, or read "
      "the WAL with source.mode: wal; then write those events again, and restart the relay",
      {}};
  return watched.loss;
}

bool SkippedRowWatch::needs(const Watched& watched, Step step) const {
  if (step == Step::kept) return !watched.loss && watched.vanished && watched.vanished->count() > 0;
  if (!may_have_placeholders(*table())) return false;
  if (watched.placeholder) return watched.found_by == step;
  return step == Step::ends ? watched.wants_ends : watched.next_page < watched.end_page;
}

void SkippedRowWatch::end_turn(MonoTime now) {
  const auto count = std::max<std::ptrdiff_t>(std::ssize(tables_.all()), 1);
  step_ = Step::over;
  due_at_ = now + std::max<MonoTime::duration>(
                      {kInterval / count, kRestMin, kRestFactor * std::exchange(reading_, {})});
}

std::vector<Error> SkippedRowWatch::added_to(std::vector<Error> problems) const {
  for (const auto& [name, watched] : watched_) {
    if (watched.loss) problems.push_back(*watched.loss);
    if (watched.placeholder) problems.push_back(*watched.placeholder);
  }
  return problems;
}

}  // namespace outrider
