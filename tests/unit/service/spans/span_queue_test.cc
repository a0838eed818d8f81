#include "service/spans/span_queue.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

class SpanQueueTest : public ::testing::Test {
 protected:
  void add(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) queue_.add({"p", "kafka"}, span_, now_);
  }

  SpanQueue::Share take() {
    const SpanQueue::Batch batch = queue_.take();
    return {batch.count, batch.spans.size()};
  }

  ExportSettings settings_;
  SpanQueue queue_{settings_};
  Span span_;
  MonoTime now_ = MonoTime{} + std::chrono::hours(1);
};

TEST_F(SpanQueueTest, ABatchIsDueWhenItIsFullOrHasWaited) {
  EXPECT_FALSE(queue_.due());
  add(settings_.batch_spans_max - 1);
  EXPECT_EQ(queue_.due(), now_ + settings_.batch_delay);
  add(2);
  EXPECT_EQ(queue_.due(), now_);
  EXPECT_EQ(take().count, settings_.batch_spans_max);
  EXPECT_EQ(queue_.due(), now_ + settings_.batch_delay);
}

TEST_F(SpanQueueTest, SpansHoldTheirPlaceUntilTheirFateIsKnownAndEachIsCountedOnce) {
  settings_.queue_spans_max = 6;
  settings_.batch_spans_max = 3;
  add(7);
  const SpanQueue::Share first = take();
  const SpanQueue::Share second = take();
  add(1);
  EXPECT_EQ(queue_.counts().queue_full, 2U);
  queue_.finish(first, 1);
  queue_.give_up(second);
  add(1);
  queue_.finish(take(), 1'000);
  const SpanCounts& counts = queue_.counts();
  EXPECT_EQ(counts.exported, 2U);
  EXPECT_EQ(counts.rejected, 2U);
  EXPECT_EQ(counts.unreachable, 3U);
  EXPECT_EQ(counts.queued, 0U);
  EXPECT_EQ(counts.exported + counts.dropped(), 9U);
}

TEST_F(SpanQueueTest, LargeSpansAreBoundedByTheirBytes) {
  constexpr std::size_t kSpanBytes = 10'000;
  span_.event_id.assign(kSpanBytes, 'x');
  add(2 * SpanQueue::kBytesMax / kSpanBytes);
  EXPECT_LE(queue_.counts().queued, SpanQueue::kBytesMax / kSpanBytes);
  const SpanQueue::Share first = take();
  EXPECT_LT(first.bytes, SpanQueue::kBatchBytes + 2 * kSpanBytes);
  queue_.finish(first, 0);
  const std::uint64_t before = queue_.counts().queued;
  add(1);
  EXPECT_EQ(queue_.counts().queued, before + 1);
}

}  // namespace
}  // namespace outrider
