#include "sinks/kafka/topic_creation.h"

#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

using ::testing::ElementsAre;

/// Each wish as "replicas/in sync", where Kafka refuses all of them in this way.
std::vector<std::string> wishes_refused(const TopicConfig& config, const BrokerDefaults& defaults,
                                        const CreatedTopic& refusal = {
                                            "t", RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR,
                                            ""}) {
  TopicCreation creation({config}, defaults);
  std::vector<std::string> wishes;
  do {
    TopicConfig wish = creation.wish();
    wishes.push_back(fmt::format("{}/{}", wish.replication_factor, wish.config[kInSyncSetting]));
  } while (creation.step_down(refusal));
  return wishes;
}

TEST(TopicCreation, StepsDownFromThreeReplicasButNotBelowTheBrokersDefaults) {
  EXPECT_THAT(wishes_refused({}, {1, 1}), ElementsAre("3/2", "2/", "-1/"));
  EXPECT_THAT(wishes_refused({}, {2, 2}), ElementsAre("3/", "-1/"));
  EXPECT_THAT(wishes_refused({}, {3, 1}), ElementsAre("-1/2"));
  EXPECT_THAT(wishes_refused({}, {5, 3}), ElementsAre("-1/"));
  EXPECT_THAT(wishes_refused({}, {}), ElementsAre("3/2", "-1/"));
}

TEST(TopicCreation, KeepsWhatTheUserHasWritten) {
  TopicConfig config;
  config.replication_factor = 2;
  EXPECT_THAT(wishes_refused(config, {1, 1}), ElementsAre("2/"));
  config.replication_factor = 4;
  EXPECT_THAT(wishes_refused(config, {1, 1}), ElementsAre("4/2"));
  config.config[kInSyncSetting] = "1";
  EXPECT_THAT(wishes_refused(config, {1, 1}), ElementsAre("4/1"));
}

TEST(TopicCreation, StepsDownOnlyForARefusalThatALesserWishCanMend) {
  EXPECT_THAT(wishes_refused({}, {1, 1}, {"t", RD_KAFKA_RESP_ERR_POLICY_VIOLATION, ""}),
              ElementsAre("3/2", "3/", "2/", "-1/"));
  EXPECT_THAT(wishes_refused({}, {1, 1}, {"t", RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT, ""}),
              ElementsAre("3/2"));
  const CreatedTopic starting{"t", RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR,
                              "All brokers are currently fenced."};
  EXPECT_THAT(wishes_refused({}, {1, 1}, starting), ElementsAre("3/2"));
}

}  // namespace
}  // namespace outrider
