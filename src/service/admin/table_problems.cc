#include "service/admin/table_problems.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <span>

#include "base/text.h"

namespace outrider {
namespace {

std::span<const Error> shown_problems(const std::vector<Error>& problems) {
  return std::span(problems).first(std::min(problems.size(), kTableProblemsShown));
}

}  // namespace

void append_table_problems(JsonWriter& json, const std::vector<Error>& problems) {
  json.name("table_problems").open_object();
  json.name("count").number(std::uint64_t{problems.size()}).name("first").open_array();
  for (const Error& problem : shown_problems(problems)) {
    json.open_object().name("message").text(problem.message);
    json.name("hint").text(problem.hint).close_object();
  }
  json.close_array().close_object();
}

void append_cleanup_obstacles(JsonWriter& json, const std::vector<CleanupObstacle>& obstacles) {
  json.name("cleanup_blocked").open_object();
  json.name("count").number(std::uint64_t{obstacles.size()}).name("first").open_array();
  for (std::size_t i = 0; i < std::min(obstacles.size(), kTableProblemsShown); ++i) {
    json.open_object().name("reason").text(to_string(obstacles[i].reason));
    json.name("message").text(obstacles[i].message);
    json.name("hint").text(obstacles[i].hint).close_object();
  }
  json.close_array().close_object();
}

std::string table_problem_words(const std::vector<Error>& problems) {
  if (problems.empty()) return {};
  std::string words = fmt::format("; {} outbox {} a problem", problems.size(),
                                  problems.size() == 1 ? "table has" : "tables have");
  std::size_t number = 0;
  for (const Error& problem : shown_problems(problems)) {
    words += fmt::format(" [{}] {}", ++number, describe(problem));
  }
  // Replace line breaks, which a table name may contain: /readyz has one line per pipeline.
  return one_line_of(words, words.size());
}

}  // namespace outrider
