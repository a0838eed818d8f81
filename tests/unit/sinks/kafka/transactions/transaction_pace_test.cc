#include "sinks/kafka/transactions/transaction_pace.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using namespace std::chrono_literals;

class TransactionPaceTest : public ::testing::Test {
 protected:
  static constexpr MonoTime kBegun{1h};

  TransactionPace pace_{DeliveryConfig{}};
};

TEST_F(TransactionPaceTest, AThinStreamIsCommittedAtOnce) {
  pace_.committed(kBegun - 15ms, kBegun - 10ms);
  pace_.produced(StreamRate::thin, kBegun);
  EXPECT_GT(pace_.due(kBegun), kBegun) << "the rest of this turn's rows go with it";
  EXPECT_LT(pace_.due(kBegun), kBegun + 1ms);
}

TEST_F(TransactionPaceTest, AStreamThatHasNotPausedIsNotThinHoweverFewRowsCameYet) {
  pace_.committed(kBegun - 60ms, kBegun - 50ms);
  pace_.produced(StreamRate::thin, kBegun);
  EXPECT_FALSE(pace_.over(kBegun, kBegun + 5ms));
  pace_.turn(kBegun + 5ms);
  EXPECT_FALSE(pace_.over(kBegun, kBegun + 5ms));
  pace_.turn(kBegun + 6ms);
  EXPECT_TRUE(pace_.over(kBegun, kBegun + 6ms));
}

TEST_F(TransactionPaceTest, ADenseStreamIsCommittedTheSoonerTheLessACommitTakes) {
  const auto interval_after = [this](std::chrono::milliseconds took) {
    pace_.committed(kBegun - took, kBegun);
    pace_.produced(StreamRate::dense, kBegun);
    return pace_.due(kBegun) - (kBegun - took);
  };
  EXPECT_EQ(interval_after(4ms), 20ms);
  EXPECT_EQ(interval_after(30ms), 40ms);
  EXPECT_EQ(interval_after(70ms), 100ms);
  pace_.produced(StreamRate::dense, kBegun + 150ms);
  EXPECT_EQ(pace_.due(kBegun), kBegun + 100ms) << "it never pauses";
}

TEST_F(TransactionPaceTest, AfterASlowEndingItWaitsOnlyForTheEventsThatQueuedUp) {
  pace_.committed(kBegun - 320ms, kBegun);
  pace_.produced(StreamRate::dense, kBegun);
  EXPECT_EQ(pace_.due(kBegun), kBegun + 20ms);
  pace_.produced(StreamRate::dense, kBegun + 200ms);
  EXPECT_EQ(pace_.due(kBegun), kBegun + 160ms) << "they keep coming";
}

TEST_F(TransactionPaceTest, ABacklogSpendsLittleOfItsTimeOnCommits) {
  pace_.committed(kBegun - 300ms, kBegun);
  pace_.produced(StreamRate::backlog, kBegun + 1'700ms);
  EXPECT_EQ(pace_.due(kBegun), kBegun + 1'800ms);
}

TEST_F(TransactionPaceTest, TheFirstRowsAfterACommitAreNotTakenForAThinStream) {
  pace_.committed(kBegun - 2s, kBegun - 1s);
  pace_.committed(kBegun - 300ms, kBegun);
  pace_.produced(StreamRate::backlog, kBegun);
  EXPECT_EQ(pace_.due(kBegun), kBegun + 150ms);
}

TEST_F(TransactionPaceTest, TheEndOfABacklogIsNotKeptWaiting) {
  pace_.committed(kBegun - 300ms, kBegun);
  pace_.produced(StreamRate::backlog, kBegun + 200ms);
  pace_.acknowledged(kBegun + 400ms);
  EXPECT_EQ(pace_.due(kBegun), kBegun + 550ms);
}

TEST_F(TransactionPaceTest, AnOutageDoesNotStretchTheNextTransactionBeyondItsLimit) {
  pace_.committed(kBegun - 10min, kBegun);
  pace_.produced(StreamRate::backlog, kBegun + 1min);
  EXPECT_EQ(pace_.due(kBegun), kBegun + 5s);
}

TEST_F(TransactionPaceTest, TheUsersTimeStays) {
  DeliveryConfig config;
  config.transaction_ms = 700;
  TransactionPace pace(config);
  EXPECT_EQ(pace.due(kBegun), kBegun + 700ms);
  pace.committed(kBegun - 1s, kBegun);
  pace.produced(StreamRate::backlog, kBegun + 699ms);
  EXPECT_EQ(pace.due(kBegun), kBegun + 700ms);
}

}  // namespace
}  // namespace outrider
