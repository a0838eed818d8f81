// Formats the problems of individual outbox tables for the status JSON and for /readyz.
//
// A pipeline may have thousands of tables with the same fault, so both outputs give the total count
// and list only the first few problems. Pure. Thread: any.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "base/json.h"
#include "base/result.h"
#include "postgres/cleanup/cleanup_obstacles.h"

namespace outrider {

inline constexpr std::size_t kTableProblemsShown = 5;

/// Writes `table_problems`, the count and the first few problems, into the open JSON object.
void append_table_problems(JsonWriter& json, const std::vector<Error>& problems);
/// Writes `cleanup_blocked`, the reasons why old rows cannot be removed, into the open JSON object.
void append_cleanup_obstacles(JsonWriter& json, const std::vector<CleanupObstacle>& obstacles);

/// Returns the suffix for the pipeline's line in /readyz; empty if there are no problems.
std::string table_problem_words(const std::vector<Error>& problems);

}  // namespace outrider
