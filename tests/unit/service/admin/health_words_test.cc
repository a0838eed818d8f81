#include "service/admin/health_words.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

using ::testing::HasSubstr;

constexpr std::uint64_t kGiB = 1024ULL * 1024 * 1024;

SlotHealth healthy() {
  SlotHealth health;
  health.exists = true;
  health.active = true;
  health.wal_status = "reserved";
  health.restart_lsn = Lsn::from_wire(kGiB);
  health.confirmed_lsn = Lsn::from_wire(2 * kGiB);
  health.wal_end = Lsn::from_wire(3 * kGiB);
  return health;
}

HealthVerdict first(const SlotHealth& health) { return slot_verdicts(health).front(); }

TEST(SlotVerdicts, AHealthySlotSaysWhatItKeeps) {
  const std::vector<HealthVerdict> verdicts = slot_verdicts(healthy());
  ASSERT_EQ(verdicts.size(), 1U);
  EXPECT_EQ(verdicts[0].concern, Concern::good);
  EXPECT_THAT(verdicts[0].text, HasSubstr("healthy"));
  EXPECT_THAT(verdicts[0].text, HasSubstr("2.0 GiB"));
}

TEST(SlotVerdicts, NoAnswerIsNoVerdict) {
  const std::vector<HealthVerdict> verdicts = slot_verdicts(std::nullopt);
  ASSERT_EQ(verdicts.size(), 1U);
  EXPECT_EQ(verdicts[0].concern, Concern::unknown);
}

TEST(SlotVerdicts, ALostOrMissingSlotIsAllThereIsToSay) {
  SlotHealth lost = healthy();
  lost.wal_status = "lost";
  lost.invalidation_reason = "wal_removed";
  lost.active = false;
  EXPECT_EQ(slot_verdicts(lost).size(), 1U);
  EXPECT_EQ(first(lost).concern, Concern::act);
  EXPECT_THAT(first(lost).text, HasSubstr("wal_removed"));
  SlotHealth conflicting = healthy();
  conflicting.invalidation_reason = "conflicting";
  EXPECT_EQ(first(conflicting).concern, Concern::act);
  SlotHealth gone;
  EXPECT_EQ(first(gone).concern, Concern::act);
  EXPECT_THAT(first(gone).text, HasSubstr("does not exist"));
}

TEST(SlotVerdicts, TheMostUrgentComesFirst) {
  SlotHealth health = healthy();
  health.active = false;
  health.wal_status = "unreserved";
  health.safe_wal_bytes = 0;
  health.catalog_xmin_age = kXminWatch;
  const std::vector<HealthVerdict> verdicts = slot_verdicts(health);
  ASSERT_EQ(verdicts.size(), 3U);
  EXPECT_EQ(verdicts[0].concern, Concern::act);
  EXPECT_THAT(verdicts[0].text, HasSubstr("in danger"));
  EXPECT_EQ(verdicts[1].concern, Concern::watch);
  EXPECT_EQ(verdicts[2].concern, Concern::watch);
}

TEST(SlotVerdicts, WarnsBeforeTheLimitIsReached) {
  SlotHealth health = healthy();
  health.safe_wal_bytes = kGiB;  // A third of what may be kept.
  EXPECT_EQ(first(health).concern, Concern::good);
  health.safe_wal_bytes = kGiB / 4;
  EXPECT_EQ(first(health).concern, Concern::watch);
  EXPECT_THAT(first(health).text, HasSubstr("256 MiB"));
  health = healthy();
  health.wal_status = "extended";
  EXPECT_EQ(first(health).concern, Concern::watch);
  health = healthy();
  health.catalog_xmin_age = kXminWatch - 1;
  EXPECT_EQ(first(health).concern, Concern::good);
  health.catalog_xmin_age = kXminAct;
  EXPECT_EQ(first(health).concern, Concern::act);
  health = healthy();
  health.active = false;
  EXPECT_EQ(first(health).concern, Concern::watch);
}

TEST(CatchUpVerdict, SaysBytesRateAndTime) {
  CatchUp::View view;
  EXPECT_EQ(catch_up_verdict(view).concern, Concern::unknown);
  view.state = CatchUp::State::catching_up;
  view.bytes_left = 3 * kGiB;
  EXPECT_EQ(catch_up_verdict(view).text, "catching up: 3.0 GiB of WAL left");
  view.bytes_per_s = 1024.0 * 1024;
  view.seconds_left = 3'072;
  EXPECT_EQ(catch_up_verdict(view).text,
            "catching up: 3.0 GiB of WAL left, 1.0 MiB/s, done in about 51 min");
  view.state = CatchUp::State::falling_behind;
  view.server_bytes_per_s = 2048.0 * 1024;
  EXPECT_EQ(catch_up_verdict(view).concern, Concern::watch);
  EXPECT_THAT(catch_up_verdict(view).text, HasSubstr("1.0 MiB/s are published and 2.0 MiB/s"));
  view.state = CatchUp::State::standing;
  EXPECT_EQ(catch_up_verdict(view).concern, Concern::watch);
  view.state = CatchUp::State::caught_up;
  EXPECT_EQ(catch_up_verdict(view).text, "caught up");
}

TEST(HealthWords, Durations) {
  EXPECT_EQ(duration_words(0), "less than a second");
  EXPECT_EQ(duration_words(1), "1 s");
  EXPECT_EQ(duration_words(119), "119 s");
  EXPECT_EQ(duration_words(120), "2 min");
  EXPECT_EQ(duration_words(7'500), "2 h 5 min");
  EXPECT_EQ(duration_words(7'200), "2 h");
  EXPECT_EQ(duration_words(3.0 * 86'400), "3 days");
  EXPECT_EQ(duration_words(1e300), "370 days");
}

}  // namespace
}  // namespace outrider
