#include "config/changes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

namespace outrider {
namespace {

using testing::ElementsAre;

Config sample() {
  Config config;
  for (const char* name : {"a", "b"}) {
    PipelineConfig& pipeline = config.pipelines.emplace_back();
    pipeline.name = name;
    pipeline.source.dsn.raw = "host=h password=${env:P}";
    pipeline.kafka.properties["sasl.password"] = SecretText{"first"};
  }
  return config;
}

std::vector<std::string> shown(const std::vector<SettingChange>& changes) {
  std::vector<std::string> texts;
  for (const SettingChange& change : changes) {
    texts.push_back(change.path + (change.reloads ? " reloads" : " restart"));
  }
  return texts;
}

TEST(Changes, NoneBetweenEqualConfigurations) {
  EXPECT_FALSE(compare_configs(sample(), sample()).any());
}

TEST(Changes, TellWhatAReloadAppliesFromWhatWaitsForAStart) {
  Config after = sample();
  after.log.level = LogLevel::debug;
  after.log.format = LogFormat::json;
  after.pipelines[1].limits.in_flight_records_max = 7;
  after.pipelines[1].kafka.properties["sasl.password"].raw = "second";
  after.pipelines[0].outbox.headers.push_back({"trace", ""});
  const ConfigChanges changes = compare_configs(sample(), after);
  EXPECT_THAT(shown(changes.process), ElementsAre("log.level reloads", "log.format restart"));
  EXPECT_THAT(changes.pipelines.at(0).settings, ElementsAre("outbox.headers"));
  EXPECT_THAT(changes.pipelines.at(1).settings,
              ElementsAre("kafka.properties", "limits.in_flight_records_max"));
}

TEST(Changes, SayWhatAReloadDoesToEachPipeline) {
  using Kind = PipelineChange::Kind;
  Config before = sample();
  before.pipelines.emplace_back().name = "gone";
  before.pipelines.emplace_back().name = "same";
  Config after = before;
  std::ranges::reverse(after.pipelines);
  EXPECT_FALSE(compare_configs(before, after).any());
  after.pipelines[1].name = "new";
  after.pipelines[2].limits.in_flight_records_max = 7;
  after.pipelines[3].limits.in_flight_records_max = 7;
  after.pipelines[3].route.topic = "another";
  const auto is = [](const char* name, Kind kind, auto... settings) {
    return testing::FieldsAre(name, kind, ElementsAre(settings...));
  };
  EXPECT_THAT(compare_configs(before, after).pipelines,
              ElementsAre(is("same", Kind::unchanged), is("new", Kind::added),
                          is("b", Kind::adjusted, "limits.in_flight_records_max"),
                          is("a", Kind::restarted, "route.topic", "limits.in_flight_records_max"),
                          is("gone", Kind::removed)));
}

}  // namespace
}  // namespace outrider
