#include "formats/debezium/java/java_values.h"

#include <gtest/gtest.h>

#include "formats/debezium/connect/connect_json.h"

namespace outrider {
namespace {

TEST(JavaValues, DecimalsKeepTheirDigits) {
  ConnectDecimal number = read_decimal("-0012.30").value();
  EXPECT_EQ(number, (ConnectDecimal{"-1230", 2}));
  EXPECT_EQ(plain_text(number), "-12.30");
  strip_zeros(number);
  EXPECT_EQ(number, (ConnectDecimal{"-123", 1}));
  EXPECT_TRUE(set_scale(number, 4));
  EXPECT_EQ(plain_text(number), "-12.3000");
  EXPECT_FALSE(set_scale(number, 0));
  EXPECT_EQ(plain_text(read_decimal("0.00000001").value()), "0.00000001");
  EXPECT_EQ(read_decimal("-0.00"), (ConnectDecimal{"0", 2}));
  for (const char* none : {"", "-", "NaN", "1e5", "(1 + 2)"}) {
    EXPECT_FALSE(read_decimal(none)) << none;
  }
}

TEST(JavaValues, RoundsHalvesUp) {
  const auto rounded = [](std::string_view text, std::int32_t scale) {
    ConnectDecimal number = read_decimal(text).value();
    round_half_up(number, scale);
    return plain_text(number);
  };
  EXPECT_EQ(rounded("12.345", 2), "12.35");
  EXPECT_EQ(rounded("-9.95", 1), "-10.0");
  EXPECT_EQ(rounded("0.04", 1), "0.0");
  EXPECT_EQ(rounded("0.05", 0), "0");
  EXPECT_EQ(rounded("1.5", 3), "1.500");
}

TEST(JavaValues, HashMapsAreWalkedAsInJava) {
  const HstorePairs pairs = {{"b", "6"},  {"m", "5"},  {"y", "2"},
                             {"x1", "3"}, {"zz", "1"}, {"aaa", "4"}};
  std::string order;
  for (const std::size_t index : hash_map_order(pairs)) {
    order += pairs[index].first + " ";
  }
  EXPECT_EQ(order, "zz aaa b y x1 m ");
}

TEST(JavaValues, BytesHaveTheirTexts) {
  std::string json;
  append_json_text(json, "a\"\\\n\x1F/ü");
  EXPECT_EQ(json, R"("a\"\\\n\u001F/ü")");
}

}  // namespace
}  // namespace outrider
