#include "sinks/kafka/batches/request_meter.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using namespace std::chrono_literals;

class RequestMeterTest : public ::testing::Test {
 protected:
  struct Traffic {
    std::int64_t load;
    int per_second;
    std::chrono::microseconds round_trip;
    std::chrono::microseconds wait;
    bool ticks = false;
  };

  void run(const Traffic& traffic, std::chrono::milliseconds length) {
    const MonoTime end = now_ + length;
    while (now_ < end) {
      now_ += 1'000'000us / traffic.per_second;
      const MonoTime sent = now_ - traffic.round_trip;
      meter_.acknowledged(sent - traffic.wait, sent, now_);
      meter_.note_load(traffic.load);
      meter_.drive(now_, traffic.ticks);
    }
  }

  RequestMeter meter_;
  MonoTime now_{1h};
};

TEST_F(RequestMeterTest, OneProducerServesWhatOneConnectionCarries) {
  run({5, 200, 20ms, 10ms}, 5s);
  EXPECT_EQ(meter_.producers_wanted(), 1U);
  EXPECT_EQ(meter_.round_trip(), 20ms);
}

TEST_F(RequestMeterTest, MoreConnectionsDoNotHelpABrokerThatAnswersAtOnce) {
  run({144, 5'000, 200us, 30ms}, 5s);
  EXPECT_EQ(meter_.producers_wanted(), 1U);
}

TEST_F(RequestMeterTest, ManyBatchesThatDoNotQueueNeedNoMoreProducers) {
  run({20, 1'000, 1ms, 0ms}, 5s);
  EXPECT_EQ(meter_.producers_wanted(), 1U);
}

TEST_F(RequestMeterTest, QueueingCallsForProducersAndQuietKeepsThem) {
  run({144, 250, 20ms, 500ms}, 1s);
  EXPECT_GE(meter_.producers_wanted(), 8U);
  const std::size_t wanted = meter_.producers_wanted();
  run({1, 10, 20ms, 0ms}, 31s);
  EXPECT_EQ(meter_.producers_wanted(), wanted);
}

TEST_F(RequestMeterTest, OnATickOnlyBatchesThatKeepMissingItCallForProducers) {
  const Traffic read_on_the_next_tick{18, 1'000, 1ms, 9ms, true};
  const Traffic stalled{18, 1'000, 1ms, 80ms, true};
  run(read_on_the_next_tick, 1s);
  run(stalled, 50ms);
  run(read_on_the_next_tick, 1s);
  EXPECT_EQ(meter_.producers_wanted(), 1U);
  run(stalled, 200ms);
  EXPECT_GT(meter_.producers_wanted(), 1U);
}

TEST_F(RequestMeterTest, ABusyBrokerGetsFewBatchesAndADistantOneMany) {
  run({144, 1'000, 2ms, 100ms}, 1s);
  EXPECT_EQ(meter_.broker_batches(), 15);
  run({144, 5'000, 20ms, 5ms}, 31s);
  EXPECT_GT(meter_.broker_batches(), 144);
}

TEST_F(RequestMeterTest, OnlyANearConnectionGetsManyMoreBatchesThanItCarries) {
  EXPECT_EQ(meter_.connection_batches(), 6);
  run({1, 10, 20ms, 0ms}, 1s);
  EXPECT_EQ(meter_.connection_batches(), 6);
  run({1, 10, 200us, 0ms}, 1s);
  EXPECT_EQ(meter_.connection_batches(), 56);
}

}  // namespace
}  // namespace outrider
