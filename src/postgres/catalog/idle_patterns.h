// IdlePatterns reports the patterns of outbox.tables that match no table at present.
//
// Such a pattern may wait for the first tenant, or be misspelt. In the second case the relay is
// ready and passes over events, so the log and the status keep saying so. The source hands in the
// tables that it has found. Pure. Thread: loop.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "core/route/table_rule.h"
#include "postgres/client/notes.h"

namespace outrider {

/// The codes of an idle pattern's problem, with and without other outbox tables.
inline constexpr char kIdlePatternCode[] = "PATTERN_IDLE";
inline constexpr char kNoTablesCode[] = "NO_TABLES";

class IdlePatterns {
 public:
  static constexpr std::chrono::hours kLogEvery{1};

  explicit IdlePatterns(const OutboxConfig& outbox);

  /// Takes all outbox tables that exist now, and returns a problem for each idle pattern.
  const std::vector<Error>& update(const std::vector<QualifiedName>& tables);
  /// The same, and logs a pattern when it becomes idle, every kLogEvery, and when that ends.
  void update(const std::vector<QualifiedName>& tables, WallTime now, const NoteSink& note);
  /// Returns `others`, which are more urgent, followed by the problems of these patterns.
  std::vector<Error> added_to(std::vector<Error> others) const;

 private:
  struct Pattern {
    std::string entry;
    TableRule rule;
    std::optional<Error> problem = {};  ///< Is kept, since the search for its cause takes time.
    bool is_idle = false;
    std::optional<WallTime> logged_at = {};
  };

  Error problem_of(const std::string& entry) const;

  OutboxConfig outbox_;
  std::vector<Pattern> patterns_;
  std::vector<Error> problems_;
};

}  // namespace outrider
