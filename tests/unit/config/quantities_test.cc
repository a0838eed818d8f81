#include "config/quantities.h"

#include <gtest/gtest.h>

#include <utility>

namespace outrider {
namespace {

using Quantity = std::pair<const char*, std::int64_t>;

TEST(Quantities, ReadDurations) {
  for (const auto& [text, ms] : std::initializer_list<Quantity>{{"5000", 5000},
                                                                {"5s", 5000},
                                                                {"5 S", 5000},
                                                                {"0s", 0},
                                                                {"0.25s", 250},
                                                                {"500ms", 500},
                                                                {"2000us", 2},
                                                                {"1m30s", 90'000},
                                                                {"1 hour 1 min", 3'660'000},
                                                                {"7d", 604'800'000},
                                                                {"PT1M5S", 65'000},
                                                                {"P1DT1H", 90'000'000}}) {
    EXPECT_EQ(parse_quantity(text, Measure::milliseconds), ms) << text;
  }
  EXPECT_EQ(parse_quantity("2ms", Measure::microseconds), 2000);
}

TEST(Quantities, ReadSizesAndCounts) {
  for (const auto& [text, bytes] : std::initializer_list<Quantity>{{"10MiB", 10'485'760},
                                                                   {"10Mi", 10'485'760},
                                                                   {"10 mb", 10'000'000},
                                                                   {"1.5KiB", 1536},
                                                                   {"2G", 2'000'000'000},
                                                                   {"5.24288e+06", 5'242'880}}) {
    EXPECT_EQ(parse_quantity(text, Measure::bytes), bytes) << text;
  }
  EXPECT_EQ(parse_quantity("20_000", Measure::count), 20'000);
  EXPECT_EQ(parse_quantity("-1", Measure::count), -1);
}

TEST(Quantities, NeverGuessOrRound) {
  for (const char* text : {"", "s", "1.000", "1,000", "1,5s", "010", "1500us", "1m30", "P1M", "-5s",
                           "5MiB", "1.2.3s", "1e+99", "9999999999999999w", "5 fortnights"}) {
    EXPECT_EQ(parse_quantity(text, Measure::milliseconds), std::nullopt) << text;
  }
  EXPECT_EQ(parse_quantity("5s", Measure::bytes), std::nullopt);
  EXPECT_EQ(parse_quantity("5k", Measure::count), std::nullopt);
}

}  // namespace
}  // namespace outrider
