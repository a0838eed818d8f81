#include "service/admin/table_problems.h"

#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "commands/control/status_text.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

std::vector<Error> problems_of_tenants(int count) {
  std::vector<Error> problems;
  for (int i = 1; i <= count; ++i) {
    problems.push_back({ErrorKind::configuration,
                        fmt::format("t{}.outbox is unreadable", i),
                        fmt::format("grant on t{}", i),
                        {}});
  }
  return problems;
}

std::string status_with(const std::vector<Error>& problems) {
  JsonWriter json;
  json.open_object().name("pipelines").open_array().open_object();
  append_table_problems(json, problems);
  json.close_object().close_array().close_object();
  return status_text(JsonDom::parse(json.json()).value_or(JsonDom()));
}

TEST(TableProblems, NothingIsSaidWithoutAny) {
  EXPECT_EQ(table_problem_words({}), "");
  EXPECT_THAT(status_with({}), Not(HasSubstr("table problem")));
}

TEST(TableProblems, OneIsNamedWithItsRemedy) {
  const std::vector<Error> problems = problems_of_tenants(1);
  EXPECT_EQ(table_problem_words(problems),
            "; 1 outbox table has a problem [1] t1.outbox is unreadable; hint: grant on t1");
  EXPECT_THAT(status_with(problems), HasSubstr("t1.outbox is unreadable"));
  EXPECT_THAT(status_with(problems), HasSubstr("grant on t1"));
  EXPECT_THAT(status_with(problems), Not(HasSubstr("in all")));
}

TEST(TableProblems, OfManyTheFirstAreNamedAndAllAreCounted) {
  const std::vector<Error> problems = problems_of_tenants(2000);
  for (const std::string& text : {table_problem_words(problems), status_with(problems)}) {
    EXPECT_THAT(text, HasSubstr("2000"));
    EXPECT_THAT(text, HasSubstr("t5.outbox"));
    EXPECT_THAT(text, Not(HasSubstr("t6.outbox")));
  }
}

TEST(TableProblems, ANameCannotAddALineToReadyz) {
  const Error problem{ErrorKind::configuration, "\"a\nshop: ready\".outbox", {}, {}};
  EXPECT_THAT(table_problem_words({problem}), Not(HasSubstr("\n")));
}

}  // namespace
}  // namespace outrider
