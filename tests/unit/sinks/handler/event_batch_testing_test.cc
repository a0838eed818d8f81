#include "outrider/event_batch_testing.h"

#include <gtest/gtest.h>

#include <chrono>
#include <optional>
#include <stdexcept>
#include <thread>
#include <utility>

namespace outrider {
namespace {

using Answer = HandlerAnswer::Kind;

TestBatch one_order() { return TestBatch({{"OrderPlaced", "17", "{}"}}); }

TEST(TestBatch, GivesEventsAsARelayWould) {
  TestBatch test({{"OrderPlaced", "17", "{}", {{"tenant", "a"}}}, {"OrderGone", "17", {}}}, "shop");
  const EventBatch batch = test.next();
  ASSERT_EQ(batch.size(), 2U);
  EXPECT_EQ(batch.pipeline(), "shop");
  EXPECT_EQ(batch[0].topic, "outbox.event.OrderPlaced");
  EXPECT_EQ(batch[0].header("tenant"), "a");
  EXPECT_EQ(batch[0].header("id"), batch[0].id);
  EXPECT_NE(batch[0].id, batch[1].id);
  EXPECT_LT(batch[0].position, batch[1].position);
  EXPECT_EQ(batch[1].payload, std::nullopt);
  EXPECT_FALSE(batch[0].may_be_repeat);
}

TEST(TestBatch, TellsWhatAHandlerHasAnswered) {
  TestBatch test = one_order();
  EXPECT_EQ(test.serve([](const EventBatch&) {}).kind, Answer::done);
  EXPECT_EQ(test.serve([](const EventBatch&) { throw RejectEvent("no"); }).kind, Answer::rejected);
  const HandlerAnswer failure = test.serve([](const EventBatch&) { throw std::range_error("9"); });
  EXPECT_EQ(failure.kind, Answer::failed);
  EXPECT_EQ(failure.reason, "9");
  const HandlerAnswer later =
      test.serve([](const EventBatch&) { throw RetryLater("busy", std::chrono::seconds(3)); });
  EXPECT_EQ(later.kind, Answer::retry_later);
  EXPECT_EQ(later.delay, std::chrono::seconds(3));
}

TEST(TestBatch, AFurtherAttemptAndARowFromATableMayBeRepeats) {
  TestBatch test = one_order();
  const EventBatch first = test.next();
  const EventBatch second = test.next();
  EXPECT_EQ(second[0].id, first[0].id);
  EXPECT_EQ(second[0].attempt, 2U);
  EXPECT_TRUE(second[0].may_be_repeat);

  TestEvent row{"OrderPlaced", "17", "{}"};
  row.is_from_stream = false;
  const EventBatch polled = TestBatch({row}).next();
  EXPECT_FALSE(polled[0].position || polled[0].commit_time);
  EXPECT_TRUE(polled[0].may_be_repeat);
}

TEST(TestBatch, OnlyTheFirstAnswerCountsFromWhicheverThread) {
  TestBatch test = one_order();
  EventBatch batch = test.next();
  EXPECT_FALSE(test.answer());
  std::thread worker([moved = std::move(batch)]() mutable {
    moved.done();
    moved.fail(nullptr);
  });
  const std::optional<HandlerAnswer> answer = test.answer(std::chrono::minutes(1));
  worker.join();
  ASSERT_TRUE(answer);
  EXPECT_EQ(answer->kind, Answer::done);
}

TEST(TestBatch, ABatchThatIsOverwrittenIsDropped) {
  TestBatch test = one_order();
  EventBatch batch = test.next();
  EXPECT_FALSE(batch.is_obsolete());
  test.make_obsolete();
  EXPECT_TRUE(batch.is_obsolete());
  batch = one_order().next();
  ASSERT_TRUE(test.answer());
  EXPECT_EQ(test.answer()->kind, Answer::dropped);
}

}  // namespace
}  // namespace outrider
