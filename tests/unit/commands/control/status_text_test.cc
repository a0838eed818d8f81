#include "commands/control/status_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

namespace outrider {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

std::string text_of_pipelines(const std::string& pipelines) {
  return status_text(JsonDom::parse(R"({"pipelines":[)" + pipelines + "]}").value_or(JsonDom()));
}

std::string first_line_of(const std::string& members) {
  const std::string text = text_of_pipelines(R"({"name":"a",)" + members + "}");
  return text.substr(0, text.find('\n'));
}

TEST(StatusRows, CountDeadLettersThatARetryHasDelivered) {
  const auto with_retried = [](const std::string& count) {
    return text_of_pipelines(R"({"name":"a","dead_letters":{"retried":)" + count + "}}");
  };
  EXPECT_THAT(with_retried("2"), HasSubstr("2 delivered by a retry"));
  EXPECT_THAT(with_retried("0"), Not(HasSubstr("by a retry")));
}

TEST(StatusRows, SayThatAnExitNoteMayBeOutdated) {
  const JsonDom note = JsonDom::parse(R"({"pipelines":[{"name":"a"}]})").value_or(JsonDom());
  EXPECT_THAT(exit_note_text(note), HasSubstr("if you have mended this since, start the relay"));
}

TEST(StatusSummary, NamesTheStateAndLeavesDetailsToTheRows) {
  EXPECT_EQ(first_line_of(R"("ready":true,"message":"ready, standby: the slot is held by x")"),
            "pipeline a: ready, standby");
  EXPECT_EQ(first_line_of(R"("ready":true,"mode":"polling","role":"active")"),
            "pipeline a: ready, polling");
  EXPECT_EQ(first_line_of(R"("message":"NOT READY for 3 s: asked. Safe.",
                             "fault":{"state":"stopping","events":"safe","cause":"asked"})"),
            "pipeline a: NOT READY for 3 s, stopping; events are safe");
  EXPECT_EQ(first_line_of(R"("ready":true,"message":"ready, but with GAPS for 3 s: 1 open gap",
                             "fault":{"state":"gaps","events":"may_be_missing","cause":"gap"})"),
            "pipeline a: ready, but with GAPS for 3 s; EVENTS MAY BE MISSING");
}

TEST(StatusSummary, RowsFromTheTableAreNoStandstill) {
  const std::string standing = R"("ready":true,"catch_up":{"text":"standing still"},)";
  for (const char* work : {R"("snapshot":{"state":"reading","published":5,"total":10})",
                           R"("recovery":{"running":true,"sent":5,"total":10})"}) {
    const std::string text = text_of_pipelines(R"({"name":"a",)" + standing + work + "}");
    EXPECT_THAT(text, StartsWith("pipeline a: ready, sending "));
    EXPECT_THAT(text, HasSubstr("5 of 10 rows sent"));
    EXPECT_THAT(text, Not(HasSubstr("standing still")));
  }
}

TEST(StatusSummary, AProblemInAnyRowOfAnyPipelineShowsInTheFirstLine) {
  for (const std::string problem :
       {R"("slot_verdicts":[{"concern":"act"}])", R"("table_problems":{"first":[{}]})",
        R"("stuck_event":{"event_id":"e"})"}) {
    EXPECT_THAT(text_of_pipelines(R"({"name":"a","ready":true,"message":"ready, streaming"},
                                     {"name":"b","ready":true,"message":"ready, streaming",)" +
                                  problem + "}"),
                StartsWith("pipeline b: ready, streaming; needs attention\n"));
  }
}

TEST(StatusSummary, ACountFromBeforeTheNewestDeadLetterIsLeftOut) {
  EXPECT_THAT(text_of_pipelines(R"({"dead_letters":{"place":"table","stored":1,"in_table":0,
                                                    "count_outdated":true}})"),
              Not(HasSubstr("last count")));
}

}  // namespace
}  // namespace outrider
