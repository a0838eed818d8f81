#include "base/java_properties.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

using Entries = std::vector<std::pair<std::string, std::string>>;

TEST(JavaProperties, ReadsLinesAsJavaDoes) {
  EXPECT_EQ(parse_java_properties("#c\n! c\n\n  a = 1 \r\nb:2\rc 3\nd\n"),
            (Entries{{"a", "1 "}, {"b", "2"}, {"c", "3"}, {"d", ""}}));
  EXPECT_EQ(parse_java_properties("a==b\na\\=b=c\n=x"),
            (Entries{{"a", "=b"}, {"a=b", "c"}, {"", "x"}}));
  EXPECT_EQ(parse_java_properties("list=a,\\\n   b,\\\r\n\tc\nnext=1\\"),
            (Entries{{"list", "a,b,c"}, {"next", "1"}}));
  EXPECT_EQ(parse_java_properties(""), Entries{});
}

TEST(JavaProperties, ReadsEscapes) {
  EXPECT_EQ(parse_java_properties("a=\\u00fc\\t\\n\\q\\\\ \\ud83d\\ude00 \\ud83d"),
            (Entries{{"a", "ü\t\nq\\ 😀 ?"}}));
  EXPECT_EQ(parse_java_properties("a=\\u00g0"), std::nullopt);
  EXPECT_EQ(parse_java_properties("a=\\u12"), std::nullopt);
}

}  // namespace
}  // namespace outrider
