#include "outrider/base/text.h"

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

}  // namespace
}  // namespace outrider
