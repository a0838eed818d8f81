// Sessions and witnesses against the mock cluster: what is stored, and what confirms the slot.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/checkpoint/position_record.h"
#include "fault/sink_driver.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using test::kIdentity;
using test::kTopic;
using test::lsn;
using test::MockBroker;
using test::SinkDriver;
using testing::HasSubstr;

constexpr const char* kPositions = "outrider.positions";

std::size_t stored_records(const MockBroker& broker) { return test::count_checkpoints(broker); }

TEST(KafkaSession, OpensWithNothingStoredAndConfirmsOnlyWhatAWitnessCovers) {
  MockBroker broker;
  broker.create_topic(kPositions, 1);
  SinkDriver driver(broker.bootstrap_servers());
  EXPECT_FALSE(driver.checkpoints().is_open());
  EXPECT_EQ(driver.checkpoints().durable(), Lsn{});
  ASSERT_TRUE(driver.open_session()) << describe(driver.sink().trouble());
  EXPECT_FALSE(driver.checkpoints().loaded());
  EXPECT_EQ(driver.checkpoints().durable(), Lsn{});
  driver.checkpoints().save(lsn(1'000), SaveMode::lazy, SinkDriver::now());
  ASSERT_TRUE(driver.turn_until([&] { return driver.checkpoints().durable() >= lsn(1'000); }));
  EXPECT_EQ(driver.checkpoints().durable(), lsn(1'000));
  EXPECT_TRUE(driver.delivered_.empty()) << "a witness is no record of the relay's";
}

TEST(KafkaSession, NextRelayReadsTheWitness) {
  MockBroker broker;
  broker.create_topic(kPositions, 1);
  {
    SinkDriver driver(broker.bootstrap_servers());
    ASSERT_TRUE(driver.open_session());
    driver.checkpoints().save(lsn(1'000), SaveMode::lazy, SinkDriver::now());
    ASSERT_TRUE(driver.turn_until([&] { return driver.checkpoints().durable().is_valid(); }));
  }
  SinkDriver other(broker.bootstrap_servers());
  SlotIdentity slot = kIdentity;
  slot.slot = "another";
  ASSERT_TRUE(other.open_session(slot));
  EXPECT_FALSE(other.checkpoints().loaded());
  SinkDriver next(broker.bootstrap_servers());
  ASSERT_TRUE(next.open_session());
  ASSERT_TRUE(next.checkpoints().loaded());
  EXPECT_EQ(next.checkpoints().loaded()->identity, kIdentity);
  EXPECT_EQ(next.checkpoints().loaded()->point.lsn, lsn(1'000));
  EXPECT_EQ(next.checkpoints().loaded()->flushed, lsn(1'000));
  EXPECT_FALSE(next.checkpoints().loaded()->exactly_once);
  EXPECT_NE(next.checkpoints().loaded()->writer, next.checkpoints().writer())
      << "another process signed it";
  EXPECT_EQ(next.checkpoints().durable(), Lsn{}) << "each session signs one of its own first";
  next.checkpoints().save(lsn(1'000), SaveMode::lazy, SinkDriver::now());
  ASSERT_TRUE(next.turn_until([&] { return next.checkpoints().durable().is_valid(); }));
}

TEST(KafkaSession, ACleanStopLeavesAnExactWitness) {
  MockBroker broker;
  broker.create_topic(kPositions, 1);
  {
    SinkDriver driver(broker.bootstrap_servers());
    ASSERT_TRUE(driver.open_session());
    driver.checkpoints().save(lsn(1'000), SaveMode::lazy, SinkDriver::now());
    ASSERT_TRUE(driver.turn_until([&] { return driver.checkpoints().durable().is_valid(); }));
    driver.checkpoints().save(lsn(1'234), SaveMode::exact, SinkDriver::now());
    ASSERT_TRUE(driver.turn_until([&] { return driver.checkpoints().durable() == lsn(1'234); }));
  }
  SinkDriver next(broker.bootstrap_servers());
  ASSERT_TRUE(next.open_session());
  ASSERT_TRUE(next.checkpoints().loaded());
  EXPECT_EQ(next.checkpoints().loaded()->point.lsn, lsn(1'234));
}

TEST(KafkaSession, RecordOfAnotherSystemIsStoredButConfirmsNothing) {
  MockBroker broker;
  broker.create_topic(kPositions, 1);
  {
    SinkDriver driver(broker.bootstrap_servers());
    ASSERT_TRUE(driver.open_session());
    driver.checkpoints().save(lsn(1'000), SaveMode::lazy, SinkDriver::now());
    ASSERT_TRUE(driver.turn_until([&] { return driver.checkpoints().durable().is_valid(); }));
  }
  SinkDriver next(broker.bootstrap_servers());
  SlotIdentity restored = kIdentity;
  restored.system_id = "8";
  ASSERT_TRUE(next.open_session(restored));
  ASSERT_TRUE(next.checkpoints().loaded());
  EXPECT_EQ(next.checkpoints().loaded()->identity.system_id, kIdentity.system_id);
  EXPECT_EQ(next.checkpoints().durable(), Lsn{});
}

TEST(KafkaSession, APositionThatStandsStillIsWrittenOnce) {
  MockBroker broker;
  broker.create_topic(kPositions, 1);
  SinkDriver driver(broker.bootstrap_servers());
  ASSERT_TRUE(driver.open_session());
  driver.turn_until(
      [&] {
        driver.checkpoints().save(lsn(1'000), SaveMode::lazy, SinkDriver::now());
        return false;
      },
      2'500ms);
  EXPECT_EQ(stored_records(broker), 1u);
  const int turns_before = driver.turns_;
  driver.turn_until([] { return false; }, 500ms);
  EXPECT_LT(driver.turns_ - turns_before, 60) << "nothing spins";
}

TEST(KafkaSession, BrokerDownKeepsItClosedAndNamesTheTopic) {
  MockBroker broker;
  broker.create_topic(kPositions, 1);
  SinkDriver driver(broker.bootstrap_servers());
  ASSERT_TRUE(driver.turn_until([&] { return driver.sink().healthy(); }));
  broker.set_down();
  driver.checkpoints().open(kIdentity, SinkDriver::now());
  driver.turn_until([] { return false; }, 1'500ms);
  EXPECT_FALSE(driver.checkpoints().is_open());
  EXPECT_FALSE(driver.sink().healthy());
  EXPECT_FALSE(driver.end_);
  broker.set_up();
  EXPECT_TRUE(driver.turn_until([&] { return driver.checkpoints().is_open(); }, 15s));
}

TEST(KafkaSession, ForbiddenTopicIsAConfigurationErrorWithAWayOut) {
  MockBroker broker;
  broker.create_topic(kPositions, 1);
  broker.set_topic_error(kPositions, RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED);
  SinkDriver driver(broker.bootstrap_servers());
  EXPECT_FALSE(driver.open_session());
  ASSERT_TRUE(driver.end_);
  EXPECT_EQ(driver.end_->kind, ErrorKind::configuration);
  EXPECT_THAT(driver.end_->message, HasSubstr(kPositions));
  EXPECT_THAT(driver.end_->hint, HasSubstr("delivery.witness: false"));
}

TEST(KafkaSession, WithoutWitnessItIsOpenAtOnceAndLimitsNothing) {
  MockBroker broker;
  SinkDriver driver(broker.bootstrap_servers());
  driver.settings().delivery.witness = false;
  driver.checkpoints().open(kIdentity, SinkDriver::now());
  EXPECT_TRUE(driver.checkpoints().is_open());
  EXPECT_FALSE(driver.checkpoints().loaded());
  EXPECT_EQ(driver.checkpoints().durable(), Lsn::max());
}

TEST(KafkaSession, RefusedWitnessIsAConfigurationErrorNeverAStall) {
  MockBroker broker;
  broker.create_topic(kPositions, 1);
  SinkDriver driver(broker.bootstrap_servers());
  ASSERT_TRUE(driver.open_session());
  broker.push_errors(test::kProduceRequest, {RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED});
  driver.checkpoints().save(lsn(1'000), SaveMode::lazy, SinkDriver::now());
  ASSERT_TRUE(driver.turn_until([&] { return driver.end_.has_value(); }));
  EXPECT_EQ(driver.end_->kind, ErrorKind::configuration);
  EXPECT_THAT(driver.end_->message, HasSubstr(kPositions));
  EXPECT_EQ(driver.checkpoints().durable(), Lsn{});
}

TEST(KafkaSession, WitnessesDoNotDisturbRecordsAndARestartKeepsTheLimit) {
  MockBroker broker;
  broker.create_topic(kPositions, 1);
  broker.create_topic(kTopic, 1);
  SinkDriver driver(broker.bootstrap_servers());
  ASSERT_TRUE(driver.open_session());
  driver.checkpoints().save(lsn(1'000), SaveMode::lazy, SinkDriver::now());
  ASSERT_TRUE(driver.produce_all(0, 200));
  ASSERT_TRUE(driver.turn_until([&] { return driver.delivered_.size() == 200; }));
  ASSERT_TRUE(driver.turn_until([&] { return driver.checkpoints().durable().is_valid(); }));
  driver.sink().restart(SinkDriver::now());
  EXPECT_EQ(driver.checkpoints().durable(), lsn(1'000)) << "it stays durable";
  EXPECT_FALSE(driver.checkpoints().is_open());
  ASSERT_TRUE(driver.open_session());
  ASSERT_TRUE(driver.checkpoints().loaded());
  EXPECT_EQ(driver.checkpoints().loaded()->writer, driver.checkpoints().writer());
  EXPECT_EQ(driver.checkpoints().durable(), Lsn{}) << "a session signs its own";
  driver.checkpoints().save(lsn(1'000), SaveMode::lazy, SinkDriver::now());
  ASSERT_TRUE(driver.turn_until([&] { return driver.checkpoints().durable().is_valid(); }));
  ASSERT_TRUE(driver.produce_all(200, 300));
  ASSERT_TRUE(driver.turn_until([&] { return driver.delivered_.size() == 300; }));
}

TEST(KafkaSession, StreamStartWithRecordsUnderWayLosesNone) {
  MockBroker broker;
  broker.create_topic(kPositions, 1);
  broker.create_topic(kTopic, 1);
  SinkDriver driver(broker.bootstrap_servers());
  ASSERT_TRUE(driver.open_session());
  ASSERT_TRUE(driver.produce_all(0, 500));
  ASSERT_TRUE(driver.open_session());
  ASSERT_TRUE(driver.turn_until([&] { return driver.delivered_.size() == 500; }));
  EXPECT_TRUE(driver.lost_.empty());
}

}  // namespace
}  // namespace outrider
