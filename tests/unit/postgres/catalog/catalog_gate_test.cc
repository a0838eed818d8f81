#include "postgres/catalog/catalog_gate.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using std::chrono::seconds;

TEST(CatalogGate, AdmitsWhatTheLastCheckSaw) {
  CatalogGate gate({}, seconds(1));
  EXPECT_FALSE(gate.admits(10, {}));
  EXPECT_FALSE(gate.is_unchanged("")) << "only a look can be compared with";
  gate.checked("11:14:11", "a");
  EXPECT_TRUE(gate.admits(10, {}));
  EXPECT_TRUE(gate.admits(13, {}));
  EXPECT_FALSE(gate.deadline());
  EXPECT_FALSE(gate.admits(11, {})) << "committed in the WAL, not yet visible";
  EXPECT_TRUE(gate.is_unchanged("a"));
  EXPECT_FALSE(gate.is_unchanged("b"));
  gate.checked("14:14:", "a");
  EXPECT_TRUE(gate.admits(11, {}));
  EXPECT_FALSE(gate.admits(14, {}));
  gate.reset();
  EXPECT_FALSE(gate.admits(10, {}));
  EXPECT_TRUE(gate.deadline());
}

TEST(CatalogGate, TransactionsWithoutEventsShareAProbeUntilAnEventWaits) {
  CatalogGate gate({}, seconds(1));
  const MonoTime asked = MonoTime{} + seconds(5);
  gate.checked("10:10:", "a");
  (void)gate.ask("SELECT", asked);
  EXPECT_FALSE(gate.admits_later(10));
  gate.checked("10:10:", "a");
  EXPECT_EQ(gate.deadline(), asked + seconds(1));
  EXPECT_FALSE(gate.waiting_since());
  EXPECT_FALSE(gate.admits(11, asked));
  EXPECT_EQ(gate.deadline(), asked);
  gate.checked("12:12:", "a");
  EXPECT_FALSE(gate.deadline());
}

TEST(CatalogGate, AGuardedPositionWaitsForACheckThatVouchesForIt) {
  const auto at = Lsn::from_wire;
  CatalogGate gate({}, seconds(1));
  EXPECT_EQ(gate.admit_position(at(50)), at(50));
  gate.guard_positions(true);
  gate.checked("10:10:", "a", at(100));
  EXPECT_FALSE(gate.deadline());
  EXPECT_EQ(gate.admit_position(at(200)), at(100));
  EXPECT_EQ(gate.deadline(), MonoTime{} + seconds(1));
  EXPECT_FALSE(gate.admits_message(at(210), {}));
  EXPECT_EQ(gate.deadline(), MonoTime{});
  gate.checked("10:10:", "a", at(210));
  EXPECT_FALSE(gate.deadline());
  EXPECT_TRUE(gate.admits_message(at(210), {}));
}

TEST(CatalogGate, ChecksThatDoNotVouchAdmitNothingAndEndInBeingStuck) {
  CatalogGate gate({}, seconds(1));
  gate.guard_positions(true);
  gate.checked("9:12:9", "a");
  EXPECT_TRUE(gate.has_looked());
  EXPECT_FALSE(gate.admits(11, {}));
  EXPECT_FALSE(gate.is_stuck());
  (void)gate.ask("SELECT", MonoTime{} + CatalogGate::kVouchTimeout);
  gate.checked("9:12:9", "a");
  EXPECT_TRUE(gate.is_stuck());
  gate.checked("12:12:", "a", Lsn::from_wire(100));
  EXPECT_TRUE(gate.admits(11, {}));
  EXPECT_FALSE(gate.is_stuck());
}

TEST(CatalogGate, ComparesXidsAcrossAWraparound) {
  const auto snapshot = XidSnapshot::parse("4294967290:4294967306:4294967290,4294967300");
  ASSERT_TRUE(snapshot);
  EXPECT_TRUE(snapshot->sees(4'294'967'291U));
  EXPECT_TRUE(snapshot->sees(9));
  EXPECT_FALSE(snapshot->sees(4));
  EXPECT_FALSE(snapshot->sees(10));
}

}  // namespace
}  // namespace outrider
