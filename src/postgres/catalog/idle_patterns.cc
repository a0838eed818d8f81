#include "postgres/catalog/idle_patterns.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/route/impossible_entries.h"

namespace outrider {

IdlePatterns::IdlePatterns(const OutboxConfig& outbox) : outbox_(outbox) {
  OutboxConfig alone = outbox;
  for (const std::string& entry : outbox.tables) {
    if (!is_table_pattern(entry)) continue;
    alone.tables = {entry};
    if (Result<TableRule> rule = TableRule::create(alone)) {
      patterns_.push_back({entry, std::move(*rule)});
    }
  }
}

Error IdlePatterns::problem_of(const std::string& entry) const {
  return why_entry_cannot_match(entry, outbox_)
      .value_or(Error{
          ErrorKind::configuration,
          fmt::format("no table matches the pattern {} of outbox.tables yet", entry),
          "the relay waits for the first one; if there should be one already, its events are being "
          "skipped: correct outbox.tables or outbox.exclude_tables (a connector's table lists), "
          "run outrider init --apply and outrider reload, and send the earlier rows with outrider "
          "republish",
          {}});
}

const std::vector<Error>& IdlePatterns::update(const std::vector<QualifiedName>& tables) {
  problems_.clear();
  for (Pattern& pattern : patterns_) {
    pattern.is_idle = std::ranges::none_of(
        tables, [&pattern](const QualifiedName& table) { return pattern.rule.matches(table); });
    if (!pattern.is_idle) continue;
    if (!pattern.problem) pattern.problem = problem_of(pattern.entry);
    Error& problem = problems_.emplace_back(*pattern.problem);
    problem.code = tables.empty() ? kNoTablesCode : kIdlePatternCode;
  }
  return problems_;
}

void IdlePatterns::update(const std::vector<QualifiedName>& tables, WallTime now,
                          const NoteSink& note) {
  update(tables);
  for (Pattern& pattern : patterns_) {
    if (pattern.is_idle && (!pattern.logged_at || now - *pattern.logged_at >= kLogEvery)) {
      pattern.logged_at = now;
      note({LogLevel::warn, pattern.problem->message, {{"hint", pattern.problem->hint}}});
    } else if (!pattern.is_idle && std::exchange(pattern.logged_at, std::nullopt)) {
      note({LogLevel::info, "a table matches the pattern now", {{"pattern", pattern.entry}}});
    }
  }
}

std::vector<Error> IdlePatterns::added_to(std::vector<Error> others) const {
  others.insert(others.end(), problems_.begin(), problems_.end());
  return others;
}

}  // namespace outrider
