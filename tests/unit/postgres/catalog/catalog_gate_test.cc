#include "postgres/catalog/catalog_gate.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

Answer probe_answer(const char* snapshot, const char* digest) {
  return {{{"snapshot", "digest"}, {{snapshot, digest}}}, std::nullopt};
}

TEST(CatalogGate, AdmitsWhatAProbeSawOnceAChangeWasLookedAt) {
  CatalogGate gate({});
  EXPECT_FALSE(gate.admits(10, {}));
  EXPECT_TRUE(gate.take(probe_answer("11:14:11", "a")));
  EXPECT_FALSE(gate.admits(10, {}));
  gate.looked();
  EXPECT_TRUE(gate.admits(10, {}));
  EXPECT_TRUE(gate.admits(13, {}));
  EXPECT_FALSE(gate.deadline());
  EXPECT_FALSE(gate.admits(11, {})) << "committed in the WAL, not yet visible";
  EXPECT_FALSE(gate.take(probe_answer("14:14:", "a")));
  EXPECT_TRUE(gate.admits(11, {}));
  EXPECT_FALSE(gate.admits(14, {}));
  EXPECT_TRUE(gate.take(probe_answer("15:15:", "b")));
  EXPECT_FALSE(gate.admits(14, {}));
}

TEST(CatalogGate, AdmitsNothingAfterAProbeThatFailed) {
  CatalogGate gate({});
  EXPECT_FALSE(gate.admits(10, {}));
  EXPECT_TRUE(gate.take({{}, ServerError{}}));
  gate.looked();
  EXPECT_FALSE(gate.admits(10, {}));
  EXPECT_TRUE(gate.deadline());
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
