#include "postgres/client/session_setup.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

namespace outrider {
namespace {

/// What is left out in the end by a session on a server that refuses these settings.
std::optional<SettingNames> left_out_after(const SettingNames& refused) {
  SessionSetup setup({"a", "b", "c"});
  for (int statements = 0; statements < 10; ++statements) {
    const bool passes = std::ranges::includes(setup.left_out(), refused);
    const SessionSetup::Step step = setup.take(!passes);
    if (step == SessionSetup::Step::failed) return std::nullopt;
    if (step == SessionSetup::Step::done) {
      EXPECT_TRUE(passes);
      return setup.left_out();
    }
  }
  ADD_FAILURE() << "the search does not end";
  return std::nullopt;
}

TEST(SessionSetup, NeedsOneStatementWhereNothingIsRefused) {
  EXPECT_EQ(SessionSetup({"a"}).take(false), SessionSetup::Step::done);
}

TEST(SessionSetup, LeavesOutExactlyTheRefusedConveniences) {
  for (unsigned choice = 0; choice < 8; ++choice) {
    SettingNames refused;
    if ((choice & 1U) != 0) refused.insert("a");
    if ((choice & 2U) != 0) refused.insert("b");
    if ((choice & 4U) != 0) refused.insert("c");
    EXPECT_EQ(left_out_after(refused), refused);
  }
}

TEST(SessionSetup, FailsWhereAnEssentialSettingIsRefused) {
  EXPECT_EQ(left_out_after({"timezone"}), std::nullopt);
}

}  // namespace
}  // namespace outrider
