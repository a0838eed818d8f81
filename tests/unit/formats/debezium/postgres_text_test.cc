#include "formats/debezium/postgres_text.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(PostgresText, ReadsDatesOfAllEras) {
  EXPECT_EQ(read_date("1970-01-01"), 0);
  EXPECT_EQ(read_date("2019-03-24"), 17'979);
  EXPECT_EQ(read_date("1969-12-31"), -1);
  EXPECT_EQ(read_date("12345-01-01"), 3'789'391);
  EXPECT_EQ(read_date("0044-03-15 BC"), -735'160);
  EXPECT_EQ(read_date("infinity"), std::nullopt);
  EXPECT_EQ(read_date("2019-03-24x"), std::nullopt);
}

TEST(PostgresText, ReadsTimesAndMovesThemToUtc) {
  EXPECT_EQ(read_time("20:52:59.123456"), 75'179'123'456);
  EXPECT_EQ(read_time("24:00:00"), 86'400'000'000);
  EXPECT_EQ(read_time_with_zone("20:52:59-03:30"), 1'379'000'000);
  EXPECT_EQ(read_time_with_zone("00:00:00+02"), 79'200'000'000);
  EXPECT_EQ(read_time_with_zone("00:00:00"), std::nullopt);
}

TEST(PostgresText, ReadsTimestampsWithAndWithoutAnOffset) {
  const auto seconds = [](std::string_view text) { return read_timestamp(text).value().seconds; };
  EXPECT_EQ(seconds("2019-03-24 20:52:59.5"), 1'553'460'779);
  EXPECT_EQ(read_timestamp("2019-03-24 20:52:59.5")->micros, 500'000);
  EXPECT_EQ(seconds("2019-03-24 20:52:59+05:30"), 1'553'440'979);
  EXPECT_EQ(seconds("0044-03-15 00:00:00+00 BC"), -63'517'824'000);
  EXPECT_EQ(seconds("1970-01-02"), 86'400);
  EXPECT_FALSE(read_timestamp("now"));
}

TEST(PostgresText, ReadsIntervals) {
  const auto interval = read_interval("-1 years -2 mons +3 days -04:05:06.789").value();
  EXPECT_EQ(interval.years, -1);
  EXPECT_EQ(interval.months, -2);
  EXPECT_EQ(interval.days, 3);
  EXPECT_EQ(interval.hours, -4);
  EXPECT_EQ(interval.minutes, -5);
  EXPECT_EQ(interval.second_micros, -6'789'000);
  EXPECT_TRUE(read_interval("00:00:00"));
  EXPECT_FALSE(read_interval("soon"));
}

TEST(PostgresText, ReadsArrays) {
  const auto elements = read_array(R"([2:6]={a,NULL,"NULL","q\"\\,",{1,"}"}})").value();
  ASSERT_EQ(elements.size(), 5U);
  EXPECT_EQ(elements[0].text, "a");
  EXPECT_EQ(elements[1].text, std::nullopt);
  EXPECT_EQ(elements[2].text, "NULL");
  EXPECT_EQ(elements[3].text, "q\"\\,");
  EXPECT_TRUE(elements[4].is_array);
  EXPECT_EQ(elements[4].text, R"({1,"}"})");
  EXPECT_TRUE(read_array("{}")->empty());
  for (const char* broken : {"", "{", "{a", "{\"a", "{\"a\\", "{{a}", "a}"}) {
    EXPECT_FALSE(read_array(broken)) << broken;
  }
}

TEST(PostgresText, ReadsHstores) {
  const auto pairs = read_hstore(R"("a"=>NULL, "k q"=>"v\"")").value();
  ASSERT_EQ(pairs.size(), 2U);
  EXPECT_EQ(pairs[0].second, std::nullopt);
  EXPECT_EQ(pairs[1].second, "v\"");
  for (const char* broken : {"a", "\"a", "\"a\"", "\"a\"=>", "\"a\"=>b"}) {
    EXPECT_FALSE(read_hstore(broken)) << broken;
  }
}

TEST(PostgresText, PrintsTimeAsJavaDoes) {
  EXPECT_EQ(iso_timestamp({1'553'460'779, 100'000}, 6), "2019-03-24T20:52:59.100000");
  EXPECT_EQ(iso_timestamp({1'553'460'779, 100'000}, -1), "2019-03-24T20:52:59.1");
  EXPECT_EQ(iso_timestamp({-1, 0}, -1), "1969-12-31T23:59:59");
  EXPECT_EQ(iso_date(3'789'391), "+12345-01-01");
  EXPECT_EQ(iso_date(-735'160), "-0043-03-15");
}

}  // namespace
}  // namespace outrider
