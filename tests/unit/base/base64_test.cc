#include "base/base64.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(Base64, WritesBothAlphabetsWithPadding) {
  EXPECT_EQ(base64("\x01\x02\xFF", Base64::standard), "AQL/");
  EXPECT_EQ(base64("\x01\x02\xFF", Base64::url_safe), "AQL_");
  EXPECT_EQ(base64("a", Base64::standard), "YQ==");
}

TEST(Base64, ReadsBase64UrlWithAndWithoutPadding) {
  EXPECT_EQ(decode_base64url(""), "");
  EXPECT_EQ(decode_base64url("-_8"), "\xFB\xFF");
  EXPECT_EQ(decode_base64url("YQ=="), "a");
  EXPECT_EQ(decode_base64url("YWI"), "ab");
  EXPECT_EQ(decode_base64url("a"), std::nullopt);
  EXPECT_EQ(decode_base64url("a+/b"), std::nullopt);
}

TEST(Base64, ReadsWrappedLinesButNoPaddingInTheMiddle) {
  EXPECT_EQ(decode_base64("YW\r\nJj+w==\n", Base64::standard), "abc\xFB");
  EXPECT_EQ(decode_base64("YQ==YQ==", Base64::standard), std::nullopt);
  EXPECT_EQ(decode_base64("YW J", Base64::standard), std::nullopt);
}

}  // namespace
}  // namespace outrider
