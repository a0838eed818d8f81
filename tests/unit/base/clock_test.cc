#include "base/clock.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(Earliest, NoDeadlineIsLaterThanAny) {
  const MonoTime soon{std::chrono::seconds(1)};
  const MonoTime late = MonoTime::max();
  EXPECT_EQ(earliest(soon, late), soon);
  EXPECT_EQ(earliest(late, soon), soon);
  EXPECT_EQ(earliest(late, std::nullopt), late);
  EXPECT_EQ(earliest(std::nullopt, late), late);
  EXPECT_EQ(earliest(std::nullopt, std::nullopt), std::nullopt);
}

}  // namespace
}  // namespace outrider
