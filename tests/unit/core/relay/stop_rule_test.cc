#include "core/relay/stop_rule.h"

#include <gmock/gmock.h>

#include <algorithm>
#include <chrono>

#include "support/cpp/relay_fixture.h"

namespace outrider {
namespace {

class StopRuleTest : public testing::RelayFixture {
 protected:
  static RelayOptions daemon_options() {
    RelayOptions options = quiet_options();
    options.retry_configuration_errors = true;
    options.slot.witness = true;
    return options;
  }
  static Error refusal() { return {ErrorKind::configuration, "refused", "", "42501"}; }

  void run_for(std::chrono::seconds time) {
    for (const MonoTime end = now_.mono + time; now_.mono < end;) {
      turn();
    }
  }
  void fail_source(Error error) {
    source_.next_error = std::move(error);
    run_for(std::chrono::seconds(1));
  }
  /// Timeline 2 begins at `fork`.
  void promote(std::uint64_t fork) {
    source_.next_error = Error{ErrorKind::transient, "cut", "", ""};
    turn();
    source_.slot.timeline = 2;
    source_.fork = testing::at(fork);
  }
  std::ptrdiff_t count(const char* line) const { return std::ranges::count(trace_, line); }
};

TEST_F(StopRuleTest, AConfigurationErrorStopsTheFirstStart) {
  make(daemon_options());
  failures_ = {1, true, ErrorKind::configuration, 0};
  settle();
  EXPECT_EQ(relay_->phase(), Phase::stopped);
  EXPECT_TRUE(traced("stop configuration"));
}

TEST_F(StopRuleTest, AfterStreamingItIsRetriedForAsLongAsItLasts) {
  make(daemon_options());
  settle();
  failures_ = {1, true, ErrorKind::configuration, 0};
  run_for(std::chrono::seconds(300));
  EXPECT_FALSE(relay_->stop_error());
  EXPECT_LT(observer_.delays.size(), 100U);
  failures_ = {};
  run_for(std::chrono::seconds(11));
  EXPECT_EQ(relay_->phase(), Phase::streaming);
}

TEST_F(StopRuleTest, AStandbyRetriesToo) {
  make(daemon_options());
  source_.connects = false;
  turn();
  source_.set_state(SourceState::waiting);
  turn();
  failures_ = {1, true, ErrorKind::configuration, 0};
  run_for(std::chrono::seconds(5));
  EXPECT_FALSE(relay_->stop_error());
  EXPECT_GT(observer_.delays.size(), 1U);
}

TEST_F(StopRuleTest, AnErrorThatComesAfterEachReconnectBacksOffAllTheSame) {
  make(daemon_options());
  settle();
  source_.on_open = [this] { source_.next_error = refusal(); };
  fail_source(refusal());
  run_for(std::chrono::seconds(60));
  EXPECT_GE(observer_.delays.back(), std::chrono::seconds(5));
}

TEST_F(StopRuleTest, AnErrorThatIsNeverRetriedStopsAtAnyTime) {
  make(daemon_options());
  settle();
  fail_source(never_retried(refusal()));
  EXPECT_TRUE(traced("stop configuration"));
}

TEST_F(StopRuleTest, ACommandThatAPersonWaitsForDoesNotRetry) {
  settle();
  fail_source(refusal());
  EXPECT_TRUE(traced("stop configuration"));
}

TEST_F(StopRuleTest, ARefusingSinkIsRetriedAndItsRowsComeAgain) {
  make(daemon_options());
  queue_transaction(200, {"a"});
  settle();
  source_.on_open = [this] { queue_transaction(200, {"a"}); };
  sink_.reports.emplace_back(SinkLost{refusal()});
  turn();
  EXPECT_EQ(relay_->sink_error().value_or(Error{}).message, "refused");
  EXPECT_EQ(relay_->confirmed_lsn(), testing::at(100));
  sink_.acknowledge_at_once = true;
  run_for(std::chrono::seconds(1));
  EXPECT_EQ(count("produce 1 a"), 2);
  EXPECT_EQ(relay_->confirmed_lsn(), testing::at(210));
  EXPECT_FALSE(relay_->sink_error());
}

TEST_F(StopRuleTest, ASinkThatHasNeverStoredACheckpointStopsTheFirstStart) {
  sink_.limit = Lsn{};
  make(daemon_options());
  settle();
  sink_.reports.emplace_back(SinkLost{refusal()});
  settle();
  EXPECT_TRUE(traced("stop configuration"));
}

TEST_F(StopRuleTest, ARowThatALostSinkDidNotTakeComesAgain) {
  settle();
  source_.on_open = [this] {
    source_.changes.clear();
    sink_.produce_error.reset();
    queue_transaction(200, {"a"});
  };
  sink_.produce_error = Error{ErrorKind::transient, "no producer", "", ""};
  queue_transaction(200, {"a"});
  run_for(std::chrono::seconds(1));
  EXPECT_FALSE(relay_->stop_error());
  EXPECT_EQ(count("produce 1 a"), 1);
  EXPECT_EQ(relay_->confirmed_lsn(), testing::at(100));
}

TEST_F(StopRuleTest, ATransactionInFlightFromBeforeTheForkGoesOnAfterAPromotion) {
  make(daemon_options());
  source_.changes = {Begin{1, testing::at(200), now_.wall}};
  queue_row("a");
  settle();
  source_.on_open = [this] { queue_transaction(200, {"a", "b"}); };
  promote(210);
  run_for(std::chrono::seconds(1));
  EXPECT_FALSE(relay_->stop_error());
  EXPECT_EQ(count("produce 1 a"), 1);
  EXPECT_EQ(count("produce 2 b"), 1);
}

TEST_F(StopRuleTest, OneThatCommitsAtTheForkRestartsThePipeline) {
  make(daemon_options());
  source_.changes = {Begin{1, testing::at(200), now_.wall}};
  queue_row("a");
  settle();
  source_.on_open = [this] { queue_transaction(200, {"other", "rows"}); };
  promote(200);
  run_for(std::chrono::seconds(1));
  EXPECT_EQ(observer_.stop_code, "SERVER_PROMOTED");
  EXPECT_TRUE(relay_->stop_error().value_or(Error{}).restarts);
  EXPECT_EQ(count("produce 2 rows"), 0);
}

TEST_F(StopRuleTest, ACheckpointThatAnotherServerWroteMeanwhileSkipsNothing) {
  make(daemon_options());
  settle();
  StoredPosition other;
  other.identity = {"2", "app", "slot", 1};
  other.point.lsn = other.flushed = testing::at(900);
  other.exactly_once = true;
  sink_.position = other;
  source_.after_standby = true;
  fail_source({ErrorKind::transient, "cut", "", ""});
  EXPECT_EQ(observer_.stop_code, "OTHER_CLUSTER");
  EXPECT_EQ(relay_->tracker().flushed_lsn(), testing::at(100));
}

TEST(StopRule, RestartsOnlyWhereANewStartCanValidateTheSlot) {
  const auto decide = [](const char* code, OnSlotLost policy, bool streamed, bool checkpointed) {
    RelayOptions options;
    options.retry_configuration_errors = true;
    options.slot.on_slot_lost = policy;
    StopRule rule(options);
    if (streamed) rule.note_streamed();
    if (checkpointed) rule.note_checkpoint();
    const Error error{ErrorKind::fatal, "", "", code};
    const bool of_slot = error.code == "SLOT_MISSING" || error.code == "55000";
    return rule.decide(of_slot ? with_lost_slot(error) : error, StopRule::Side::source);
  };
  using enum StopRule::Action;
  EXPECT_EQ(decide("SERVER_PROMOTED", OnSlotLost::stop, true, true), restart);
  EXPECT_EQ(decide("SERVER_PROMOTED", OnSlotLost::stop, true, false), stop);
  EXPECT_EQ(decide("SLOT_MISSING", OnSlotLost::stop, true, true), stop);
  EXPECT_EQ(decide("SLOT_MISSING", OnSlotLost::recreate, true, true), restart);
  EXPECT_EQ(decide("SLOT_MISSING", OnSlotLost::recreate, false, true), stop);
  EXPECT_EQ(decide("55000", OnSlotLost::recreate, true, true), restart);
  EXPECT_EQ(decide("55000", OnSlotLost::stop, true, true), stop);
  EXPECT_EQ(decide("SERVER_RESTORED", OnSlotLost::recreate, true, true), stop);
}

}  // namespace
}  // namespace outrider
