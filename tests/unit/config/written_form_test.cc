#include "config/written_form.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>

#include "config/expansion.h"
#include "config_samples.h"

namespace outrider {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

PipelineConfig pipeline_with(const std::string& more, std::vector<std::string> sets = {}) {
  const Result<LoadedConfig> loaded = load_config_text(
      "o.yaml", minimal_file(more), {.path = {}, .environment = {}, .sets = std::move(sets)});
  EXPECT_TRUE(loaded) << loaded.error().message;
  return loaded ? loaded->config.pipelines.front() : PipelineConfig{};
}

TEST(WrittenForms, LetterCaseAndQuotesDoNotCount) {
  const PipelineConfig pipeline = pipeline_with(
      "    Delivery: {guarantee: Exactly-Once, transactionMs: \"50\"}\n"
      "    dead-letters: {automatic_retry: No}\n"
      "    outbox: {POSITION_HEADERS: \"Yes\"}\n");
  EXPECT_EQ(pipeline.delivery.guarantee, Delivery::exactly_once);
  EXPECT_EQ(pipeline.delivery.transaction_ms, 50);
  EXPECT_EQ(pipeline.dead_letters.automatic_retry, AutomaticRetry::off);
  EXPECT_TRUE(pipeline.outbox.position_headers);
  EXPECT_THAT(problem_of(minimal_file("    Name: other\n")), HasSubstr("name: is written twice"));
}

TEST(WrittenForms, ListsAndCommasStandForEachOther) {
  const PipelineConfig pipeline =
      pipeline_with("    outbox: {tables: 'a, \"b,c\"', headers: \"h->'x:y':z\"}\n",
                    {"pipelines.0.kafka.bootstrap_servers=[a:1, b:2]",
                     "pipelines.0.kafka.topics.config={cleanup.policy: [compact, delete]}"});
  EXPECT_THAT(pipeline.outbox.tables, ElementsAre("a", "\"b,c\""));
  EXPECT_THAT(pipeline.outbox.headers, ElementsAre(HeaderColumn{"h->'x:y'", "z"}));
  EXPECT_EQ(pipeline.kafka.bootstrap_servers.raw, "a:1,b:2");
  EXPECT_EQ(pipeline.kafka.topics.config.at("cleanup.policy"), "compact,delete");
  EXPECT_EQ(pipeline_with("", {"pipelines.0.kafka.bootstrap_servers=[::1]:1"})
                .kafka.bootstrap_servers.raw,
            "[::1]:1");
}

TEST(WrittenForms, ReferencesWorkInEveryType) {
  ::setenv("FORM_TEXT", "a,b", 1);
  ::setenv("FORM_TIME", "2s", 1);
  ::setenv("FORM_WORD", "STOP", 1);
  const PipelineConfig pipeline = pipeline_with(
      "    outbox: {tables: \"${env:FORM_TEXT}\"}\n"
      "    route: {replacement: \"${env:FORM_WORD}.${routedByValue}.${GROUP}\"}\n"
      "    dead_letters: {on_poison: \"${env:FORM_WORD}\"}\n"
      "    limits: {stall_timeout_ms: \"${env:FORM_TIME}\"}\n",
      {"pipelines.0.kafka.topics.config.x=${env:FORM_TIME}",
       "pipelines.0.source.heartbeat_sql=SELECT $${\"a\": 1}$$, '$${env:FORM_TEXT}'"});
  EXPECT_THAT(pipeline.outbox.tables, ElementsAre("a", "b"));
  EXPECT_EQ(pipeline.route.replacement, "STOP.${routedByValue}.${GROUP}");
  EXPECT_EQ(pipeline.dead_letters.on_poison, OnPoison::stop);
  EXPECT_EQ(pipeline.limits.stall_timeout_ms, 2000);
  EXPECT_EQ(pipeline.kafka.topics.config.at("x"), "2s");
  EXPECT_EQ(pipeline.source.heartbeat_sql, "SELECT $${\"a\": 1}$$, '${env:FORM_TEXT}'");
}

TEST(WrittenForms, NoReferenceIsTakenLiterally) {
  const auto problem = [](const std::string& set) {
    return problem_of(minimal_file(),
                      {.path = {}, .environment = {}, .sets = {"pipelines.0." + set}});
  };
  EXPECT_THAT(problem("source.publication=${env:FORM_UNSET}"), HasSubstr("\"FORM_UNSET\" is not"));
  for (const char* text : {"${PUBLICATION}", "${PUBLICATION:-a}", "${env:A:-a}", "${env:A"}) {
    EXPECT_THAT(problem(std::string("source.publication=") + text), HasSubstr("write ${env:NAME}"));
  }
  EXPECT_THAT(problem("kafka.oauth.token_file=${file:/x}"), HasSubstr("write the path itself"));
  ::setenv("FORM_LONG", std::string(kExpandedBytesMax + 1, 'x').c_str(), 1);
  EXPECT_THAT(problem("source.publication=${env:FORM_LONG}"), HasSubstr("more than 65536 bytes"));
  ::unsetenv("FORM_LONG");
}

TEST(WrittenForms, EscapedTextExpandsToItself) {
  const Option& option = *find_option("pipelines[].source.publication");
  for (const char* text : {"${env:A}", "$${env:A}", "$$${A}", "$${a}", "${", "$"}) {
    std::size_t bytes = 0;
    EXPECT_EQ(expand_references(option, escape_references(option, text), bytes).value(), text);
  }
}

TEST(WrittenForms, APieceOfADsnIsNoKeyToShow) {
  EXPECT_THAT(problem_of("version: 1\npipelines: [{source: {dsn: host=a,password=hunter2}}]\n"),
              AllOf(HasSubstr("unknown key \"password=…\""), Not(HasSubstr("hunter2"))));
}

}  // namespace
}  // namespace outrider
