#include "postgres/replication/backlog_rest.h"

#include <gmock/gmock.h>

#include <vector>

#include "postgres/replication/read_pacer.h"

namespace outrider {
namespace {

/// The rests, in microseconds, within 3.5 MiB that come as 1 KiB every `gap_us`.
std::vector<std::int64_t> rests(int age_ms, int gap_us, std::size_t waiting = 1024) {
  BacklogRest rest;
  rest.on_transaction(std::chrono::milliseconds(age_ms));
  std::vector<std::int64_t> found;
  for (int read = 1; read <= 3'584; ++read) {
    const auto time =
        rest.on_read(MonoTime(std::chrono::microseconds(read * gap_us)), waiting, 1024);
    if (time.count() > 0) {
      found.push_back(time.count());
    }
  }
  return found;
}

TEST(BacklogRest, NeverDelaysFreshEvents) { EXPECT_THAT(rests(999, 10), ::testing::IsEmpty()); }

TEST(BacklogRest, DoesNotRestWhileTheReaderIsTheSlowerOne) {
  EXPECT_THAT(rests(5'000, 10, 100'000), ::testing::IsEmpty());
}

// A backlog makes the stream busy, so a reader that has caught up still pauses between its reads.
// Those pauses are a fraction of a millisecond, and may last several times as long as asked.
TEST(BacklogRest, TakesWhatAPauseHasGatheredForNoQueue) {
  EXPECT_THAT(rests(5'000, 2, 4 * ReadPacer::kGatherBytes), ::testing::SizeIs(3));
}

TEST(BacklogRest, RestsForAsLongAsAQueueTakesToFormAndNoLongerThanTheLimit) {
  EXPECT_THAT(rests(5'000, 2), ::testing::ElementsAre(2'048, 2'048, 2'048));
  EXPECT_THAT(rests(5'000, 500), ::testing::ElementsAre(100'000, 100'000, 100'000));
}

}  // namespace
}  // namespace outrider
