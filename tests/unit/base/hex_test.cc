#include "base/hex.h"

#include <gtest/gtest.h>

#include <string>

namespace outrider {
namespace {

TEST(Hex, EachByteComesBack) {
  std::string bytes;
  for (int i = 0; i < 256; ++i) bytes += static_cast<char>(i);
  EXPECT_EQ(to_hex(bytes).substr(0, 8), "00010203");
  EXPECT_EQ(from_hex(to_hex(bytes)), bytes);
}

TEST(Hex, HalfAByteIsLeftOut) { EXPECT_EQ(from_hex("0ff"), std::string(1, '\x0f')); }

}  // namespace
}  // namespace outrider
