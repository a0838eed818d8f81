#include "formats/debezium/java/java_number.h"

#include <gtest/gtest.h>

#include <limits>

#include "formats/debezium/java/java_date.h"

namespace outrider {
namespace {

// The texts that Double.toString specifies since Java 19.
TEST(JavaNumber, PrintsDoublesAsJava) {
  const std::pair<double, const char*> texts[] = {
      {0.0, "0.0"},
      {-0.0, "-0.0"},
      {1.0, "1.0"},
      {-7.25, "-7.25"},
      {0.001, "0.001"},
      {0.0001, "1.0E-4"},
      {2.0e-3, "0.002"},
      {9999999.0, "9999999.0"},
      {1e7, "1.0E7"},
      {12345678.9, "1.23456789E7"},
      {2e23, "2.0E23"},
      {1e23, "1.0E23"},
      {8.41e21, "8.41E21"},
      {3.227054175137197e17, "3.227054175137197E17"},
      {5.684341886080802e-14, "5.684341886080802E-14"},
      {9007199254740993.0, "9.007199254740992E15"},
      {1.7976931348623157e308, "1.7976931348623157E308"},
      {2.2250738585072014e-308, "2.2250738585072014E-308"},
      {4.9e-324, "4.9E-324"},
      {std::numeric_limits<double>::quiet_NaN(), "NaN"},
      {-std::numeric_limits<double>::infinity(), "-Infinity"},
  };
  for (const auto& [value, text] : texts) EXPECT_EQ(java_double_text(value), text);
}

TEST(JavaNumber, PrintsFloatsAsJava) {
  EXPECT_EQ(java_float_text(0.1F), "0.1");
  EXPECT_EQ(java_float_text(0.001F), "0.001");
  EXPECT_EQ(java_float_text(9999999.0F), "9999999.0");
  EXPECT_EQ(java_float_text(1.4e-45F), "1.4E-45");
  EXPECT_EQ(java_float_text(3.4028235e38F), "3.4028235E38");
  EXPECT_EQ(java_float_text(16777216.0F), "1.6777216E7");
  EXPECT_EQ(java_float_text(2e10F), "2.0E10");
}

TEST(JavaNumber, PrintsDecimalsAsBigDecimal) {
  const auto text = [](const char* unscaled, std::int32_t scale) {
    return java_decimal_text({unscaled, scale});
  };
  EXPECT_EQ(text("1230", 2), "12.30");
  EXPECT_EQ(text("-5", 2), "-0.05");
  EXPECT_EQ(text("0", 0), "0");
  EXPECT_EQ(text("0", 7), "0E-7");
  EXPECT_EQ(text("1", 6), "0.000001");
  EXPECT_EQ(text("1", 20), "1E-20");
  EXPECT_EQ(text("-123", 20), "-1.23E-18");
  EXPECT_EQ(text("12", -3), "1.2E+4");
}

TEST(JavaDate, HasTheFormsOfDateAndOfHeaders) {
  constexpr std::int64_t kDay = 86'400'000;
  EXPECT_EQ(java_date_text(1'553'460'779'123), "Sun Mar 24 20:52:59 UTC 2019");
  EXPECT_EQ(java_date_text(-1), "Wed Dec 31 23:59:59 UTC 1969");
  EXPECT_EQ(java_date_text(-141'427 * kDay), "Fri Oct 15 00:00:00 UTC 1582");
  EXPECT_EQ(java_date_text(-141'428 * kDay), "Thu Oct 04 00:00:00 UTC 1582");
  EXPECT_EQ(java_date_text(951'782'400'000), "Tue Feb 29 00:00:00 UTC 2000");
  EXPECT_EQ(java_header_date(-kDay), "00:00:00.000Z");
  EXPECT_EQ(java_header_date(75'179'123), "20:52:59.123Z");
  EXPECT_EQ(java_header_date(kDay), "1970-01-02");
  EXPECT_EQ(java_header_date(253'402'300'799'999), "9999-12-31T23:59:59.999Z");
  EXPECT_EQ(java_header_date(1'553'385'600'000), "2019-03-24");
}

}  // namespace
}  // namespace outrider
