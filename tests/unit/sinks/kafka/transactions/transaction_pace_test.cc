#include "sinks/kafka/transactions/transaction_pace.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using namespace std::chrono_literals;

class TransactionPaceTest : public testing::Test {
 protected:
  static constexpr MonoTime kBegun{1h};

  TransactionPace pace_{DeliveryConfig{}};
};

TEST_F(TransactionPaceTest, AThinStreamIsCommittedAtOnce) {
  pace_.committed(1, kBegun - 15ms, kBegun - 10ms);
  pace_.produced(false, kBegun);
  EXPECT_GT(pace_.due(kBegun, 1), kBegun) << "the rest of this turn's rows go with it";
  EXPECT_LT(pace_.due(kBegun, 1), kBegun + 1ms);
}

TEST_F(TransactionPaceTest, AStreamThatHasNotPausedIsNotThinHoweverFewRowsCameYet) {
  pace_.committed(1, kBegun - 60ms, kBegun - 50ms);
  pace_.produced(false, kBegun);
  EXPECT_FALSE(pace_.over(kBegun, 8, kBegun + 5ms));
  pace_.turn(kBegun + 5ms);
  EXPECT_FALSE(pace_.over(kBegun, 8, kBegun + 5ms));
  pace_.turn(kBegun + 6ms);
  EXPECT_TRUE(pace_.over(kBegun, 8, kBegun + 6ms));
}

TEST_F(TransactionPaceTest, ADenseStreamIsCommittedEvery100Milliseconds) {
  pace_.committed(500, kBegun - 500ms, kBegun);
  pace_.produced(false, kBegun + 99ms);
  EXPECT_EQ(pace_.due(kBegun, 500), kBegun + 100ms);
}

TEST_F(TransactionPaceTest, ABacklogSpendsLittleOfItsTimeOnCommits) {
  pace_.committed(500, kBegun - 300ms, kBegun);
  pace_.produced(true, kBegun + 1'700ms);
  EXPECT_EQ(pace_.due(kBegun, 50'000), kBegun + 1'800ms);
}

TEST_F(TransactionPaceTest, TheFirstRowsAfterACommitAreNotTakenForAThinStream) {
  pace_.committed(50'000, kBegun - 2s, kBegun - 1s);
  pace_.committed(50'000, kBegun - 300ms, kBegun);
  pace_.produced(true, kBegun);
  EXPECT_EQ(pace_.due(kBegun, 8), kBegun + 150ms);
}

TEST_F(TransactionPaceTest, TheEndOfABacklogIsNotKeptWaiting) {
  pace_.committed(500, kBegun - 300ms, kBegun);
  pace_.produced(true, kBegun + 200ms);
  pace_.acknowledged(kBegun + 400ms);
  EXPECT_EQ(pace_.due(kBegun, 50'000), kBegun + 550ms);
}

TEST_F(TransactionPaceTest, AnOutageDoesNotStretchTheNextTransactionBeyondItsLimit) {
  pace_.committed(500, kBegun - 10min, kBegun);
  pace_.produced(true, kBegun + 1min);
  EXPECT_EQ(pace_.due(kBegun, 90'000), kBegun + 5s);
}

TEST_F(TransactionPaceTest, TheUsersTimeStays) {
  DeliveryConfig config;
  config.transaction_ms = 700;
  TransactionPace pace(config);
  EXPECT_EQ(pace.due(kBegun, 1), kBegun + 700ms);
  pace.committed(500, kBegun - 1s, kBegun);
  pace.produced(true, kBegun + 699ms);
  EXPECT_EQ(pace.due(kBegun, 50'000), kBegun + 700ms);
}

}  // namespace
}  // namespace outrider
