// While the client retries silently, the sink names the broker's reason.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "fault/sink_driver.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

class KafkaStall : public ::testing::Test {
 protected:
  void SetUp() override {
    broker_.create_topic(positions_, 1);
    broker_.create_topic(test::kTopic, 1);
    ASSERT_TRUE(driver_.open_session());
    ASSERT_TRUE(driver_.produce_all(0, 1));
    ASSERT_TRUE(driver_.turn_until([&] { return driver_.delivered_.size() == 1; }));
    ASSERT_EQ(reason(), "");
  }

  std::string reason() { return describe(driver_.sink().stall_reason()); }

  bool reason_names(const char* text) {
    return driver_.turn_until([&] { return reason().find(text) != std::string::npos; });
  }

  void refuse_batches(rd_kafka_resp_err_t code) {
    broker_.push_errors(test::kProduceRequest, std::vector(1'000, code));
  }

  void save() {
    driver_.checkpoints().save(test::lsn(1'000), SaveMode::lazy, test::SinkDriver::now());
  }

  const std::string positions_ = DeliveryConfig{}.position_topic;
  test::MockBroker broker_;
  test::SinkDriver driver_{broker_.bootstrap_servers()};
};

TEST_F(KafkaStall, TheBrokersErrorIsNamedUntilTheAcknowledgement) {
  refuse_batches(RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS);
  ASSERT_TRUE(driver_.produce_all(1, 2));
  ASSERT_TRUE(reason_names("(NOT_ENOUGH_REPLICAS)")) << reason();
  EXPECT_THAT(reason(), HasSubstr(test::kTopic));
  EXPECT_THAT(reason(), HasSubstr("replicas back"));
  broker_.clear_errors(test::kProduceRequest);
  ASSERT_TRUE(driver_.turn_until([&] { return driver_.delivered_.size() == 2; }));
  EXPECT_EQ(reason(), "");
  EXPECT_THAT(driver_.log_, ::testing::Not(::testing::Contains(HasSubstr("MessageSet"))));
}

TEST_F(KafkaStall, APartitionWithoutALeader) {
  broker_.set_leader(test::kTopic, 0, -1);
  ASSERT_TRUE(driver_.produce_all(1, 2));
  EXPECT_TRUE(reason_names("has no leader")) << reason();
}

TEST_F(KafkaStall, ALeaderThatIsSilent) {
  broker_.set_round_trip(60s);
  ASSERT_TRUE(driver_.produce_all(1, 2));
  EXPECT_TRUE(reason_names("sends no acknowledgement")) << reason();
}

TEST_F(KafkaStall, ACheckpointThatIsRefused) {
  refuse_batches(RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR);
  save();
  ASSERT_TRUE(reason_names("(KAFKA_STORAGE_ERROR)")) << reason();
  EXPECT_THAT(reason(), HasSubstr(positions_));
  EXPECT_TRUE(driver_.sink().checkpoint_pending_since());
  broker_.clear_errors(test::kProduceRequest);
  ASSERT_TRUE(driver_.turn_until([&] { return driver_.checkpoints().durable().is_valid(); }));
  EXPECT_FALSE(driver_.sink().checkpoint_pending_since());
}

TEST_F(KafkaStall, ARestartClearsARevokedGrant) {
  broker_.push_errors(test::kProduceRequest, {RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED});
  save();
  ASSERT_TRUE(driver_.turn_until([&] { return driver_.end_.has_value(); }));
  EXPECT_FALSE(driver_.end_.value_or(Error{}).stops);
  driver_.end_.reset();
  driver_.lost_.clear();
  driver_.sink().restart(test::SinkDriver::now());
  ASSERT_TRUE(driver_.open_session());
  save();
  EXPECT_TRUE(driver_.turn_until([&] { return driver_.checkpoints().durable().is_valid(); }));
  EXPECT_FALSE(driver_.end_);
}

}  // namespace
}  // namespace outrider
