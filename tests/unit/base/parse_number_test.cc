#include "base/parse_number.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(ParseNumber, TakesOnlyAWholeNumber) {
  EXPECT_EQ(parse_number("-12"), -12);
  for (const char* text : {"", "+1", " 1", "1 ", "1x", "9223372036854775808"}) {
    EXPECT_EQ(parse_number(text), std::nullopt) << text;
  }
}

TEST(ParseHex, TakesOneToEightDigits) {
  EXPECT_EQ(parse_hex("fFffFFff"), 0xFFFFFFFFU);
  for (const char* text : {"", "-1", "+1", "0x1", "1g", "000000001"}) {
    EXPECT_EQ(parse_hex(text), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace outrider
