#include "base/text.h"

#include <gtest/gtest.h>

#include <cctype>
#include <string>
#include <vector>

namespace outrider {
namespace {

TEST(Text, ClassesAndCaseAreThoseOfTheCLocale) {
  for (int byte = 0; byte < 256; ++byte) {
    const auto c = static_cast<char>(byte);
    EXPECT_EQ(is_digit(c), std::isdigit(byte) != 0) << byte;
    EXPECT_EQ(is_lower(c), std::islower(byte) != 0) << byte;
    EXPECT_EQ(is_upper(c), std::isupper(byte) != 0) << byte;
    EXPECT_EQ(is_letter(c), std::isalpha(byte) != 0) << byte;
    EXPECT_EQ(is_alnum(c), std::isalnum(byte) != 0) << byte;
    EXPECT_EQ(is_space(c), std::isspace(byte) != 0) << byte;
    EXPECT_EQ(to_lower(c), static_cast<char>(std::tolower(byte))) << byte;
    EXPECT_EQ(to_upper(c), static_cast<char>(std::toupper(byte))) << byte;
  }
}

TEST(Text, OnlyAsciiLettersChangeCase) {
  EXPECT_EQ(to_lower("Ab_Ä1"), "ab_Ä1");
  EXPECT_EQ(to_upper("Ab_ä1"), "AB_ä1");
}

TEST(Text, AlnumOrOthers) {
  EXPECT_TRUE(is_alnum_or("", ""));
  EXPECT_TRUE(is_alnum_or("aZ.0-", ".-"));
  EXPECT_FALSE(is_alnum_or("a_b", ".-"));
  EXPECT_FALSE(is_alnum_or(std::string("a\0", 2), ".-"));
}

TEST(Text, TrimRemovesOnlyTheGivenBlanks) {
  EXPECT_EQ(trim(" \ta b\n ", " \t"), "a b\n");
  EXPECT_EQ(trim("  ", " "), "");
  EXPECT_EQ(trim("", " "), "");
}

TEST(Text, SplitKeepsEmptyParts) {
  using Parts = std::vector<std::string_view>;
  EXPECT_EQ(split_at(",a,,b,", ','), (Parts{"", "a", "", "b", ""}));
  EXPECT_EQ(split_at("", ','), Parts{""});
}

TEST(Text, Join) {
  EXPECT_EQ(join({}, ", "), "");
  EXPECT_EQ(join({"", "a", "", "b"}, ","), "a,,b");
  EXPECT_EQ(join(std::vector{1, 2}, "+", [](int n) { return std::to_string(n); }), "1+2");
}

TEST(Text, ReplaceAllDoesNotSearchWhatItInserted) {
  EXPECT_EQ(replace_all("a|b||", "|", "\\|"), "a\\|b\\|\\|");
  EXPECT_EQ(replace_all("aaa", "aa", ""), "a");
}

TEST(Text, WithoutQuotedEmptiesEachPair) {
  EXPECT_EQ(without_quoted(R"(at "a" and "b c": it's "open)"), R"(at "" and "": it's ")");
  EXPECT_EQ(without_quoted(R"(to 'a "b' "c")", '\''), R"(to '' "c")");
}

TEST(Text, OneLineEndsAfterAWholeWord) {
  EXPECT_EQ(one_line_of("a\nb c", 5), "a b c");
  EXPECT_EQ(one_line_of("one two three", 12), "one two...");
  EXPECT_EQ(one_line_of("one twö three", 10), "one...");
}

TEST(Text, Quoting) {
  EXPECT_EQ(quote_doubling(R"(it's "\)", '\''), R"('it''s "\')");
  EXPECT_EQ(quote_escaping(R"(it's "\)", '\''), R"('it\'s "\\')");
  EXPECT_EQ(quote_doubling("", '"'), "\"\"");
}

TEST(Padded, NeverCuts) {
  EXPECT_EQ(padded("ab", 4), "ab  ");
  EXPECT_EQ(padded("abcdef", 4), "abcdef");
}

TEST(Text, BytesHaveBinaryUnits) {
  EXPECT_EQ(bytes_words(-1), "0 bytes");
  EXPECT_EQ(bytes_words(0), "0 bytes");
  EXPECT_EQ(bytes_words(1), "1 byte");
  EXPECT_EQ(bytes_words(1'023), "1023 bytes");
  EXPECT_EQ(bytes_words(1'024), "1.0 KiB");
  EXPECT_EQ(bytes_words(1'024 * 1'024 - 1), "1.0 MiB");
  EXPECT_EQ(bytes_words(20ULL << 30U), "20 GiB");
  EXPECT_EQ(bytes_words(~0ULL), "16384 PiB");
}

}  // namespace
}  // namespace outrider
