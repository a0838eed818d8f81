#include "base/utf8.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(Utf8, TellsValidFromInvalid) {
  for (const char* good : {"", "a", "ü", "€", "😀", "\xF4\x8F\xBF\xBF"}) {
    EXPECT_TRUE(is_utf8(good)) << good;
  }
  for (const char* bad :
       {"\x80", "\xC0\xAF", "\xC1\x81", "\xE0\x80\x80", "\xED\xA0\x80", "\xF0\x80\x80\x80",
        "\xF4\x90\x80\x80", "\xF5\x80\x80\x80", "\xE2\x82", "\xC3", "a\xFF"}) {
    EXPECT_FALSE(is_utf8(bad)) << bad;
  }
}

TEST(Utf8, ReadsBackWhatItEncodes) {
  for (const std::uint32_t code :
       {0x0U, 0x7FU, 0x80U, 0x7FFU, 0x800U, 0xFFFFU, 0x10000U, 0x10FFFFU}) {
    std::string text;
    append_utf8(code, text);
    const std::size_t size = text.size();
    text += '\xFF';
    EXPECT_EQ(front_character(text).code, code);
    EXPECT_EQ(front_character(text).size, size);
  }
}

TEST(Utf8, EncodesASurrogateAndDoesNotReadIt) {
  std::string text;
  append_utf8(0xD800, text);
  EXPECT_EQ(text, "\xED\xA0\x80");
  EXPECT_EQ(front_character(text).code, 0xFFFDU);
  EXPECT_EQ(front_character(text).size, 1U);
}

TEST(Utf8, CountsCharactersAndNotBytes) { EXPECT_EQ(count_characters("aé€😀"), 4U); }

}  // namespace
}  // namespace outrider
