#include "core/relay/witness_pacer.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

constexpr MonoTime kPacerStart = MonoTime{} + std::chrono::hours(1);

TEST(WitnessPacer, GoesOnAfterAHundredEventsOrASecond) {
  WitnessPacer pacer{WritePace(SourceConfig())};
  const Lsn first = Lsn::from_wire(100);
  const Lsn next = Lsn::from_wire(200);
  EXPECT_EQ(pacer.choose({first, 0}, false, kPacerStart), first);
  EXPECT_FALSE(pacer.due({first, 0}));
  EXPECT_EQ(pacer.due({next, 99}), kPacerStart + WritePace::kIntervalMax);
  EXPECT_EQ(pacer.choose({next, 99}, false, kPacerStart + WritePace::kIntervalMin), first);
  EXPECT_EQ(pacer.choose({next, 100}, false, kPacerStart + WritePace::kIntervalMin), next);
}

TEST(WitnessPacer, StaysAtTheLoadedPositionWhileASlotThatWentBackIsReplayed) {
  WitnessPacer pacer{WritePace(SourceConfig())};
  const Lsn loaded = Lsn::from_wire(500);
  pacer.stream_joined(loaded);
  EXPECT_EQ(pacer.choose({Lsn::from_wire(100), 0}, true, kPacerStart), loaded);
  EXPECT_FALSE(pacer.due({Lsn::from_wire(400), 1'000}));
  EXPECT_TRUE(pacer.due({Lsn::from_wire(501), 1'000}));
}

}  // namespace
}  // namespace outrider
