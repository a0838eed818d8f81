#include "base/large_buffers.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>

namespace outrider {
namespace {

std::string without_zeros(std::size_t size) {
  std::string bytes(size, '\0');
  for (std::size_t i = 0; i < size; ++i) bytes[i] = static_cast<char>(1 + i % 251);
  return bytes;
}

TEST(LargeBuffers, MovingKeepsEveryByteAndTouchesNoNeighbour) {
  const std::string original = without_zeros(2 * kLargeBytes + 20'000);
  for (const std::size_t edge : {1U, 4'095U, 4'096U, 9'999U}) {
    std::string buffer = original;
    const std::size_t size = buffer.size() - 2 * edge;
    const std::string_view middle = std::string_view(buffer).substr(edge, size);
    const std::string moved = move_to_string(middle);
    EXPECT_TRUE(moved == original.substr(edge, size)) << edge;
    EXPECT_EQ(buffer.substr(0, edge), original.substr(0, edge));
    EXPECT_EQ(buffer.substr(edge + size), original.substr(edge + size));
    EXPECT_GT(std::ranges::count(middle, '\0'), std::ssize(middle) * 9 / 10) << "pages are gone";
    move_bytes(moved, buffer.data() + edge);
    EXPECT_TRUE(buffer == original) << edge;
  }
}

TEST(LargeBuffers, WhatIsNotLargeIsLeftAlone) {
  const std::string original = without_zeros(kLargeBytes - 1);
  std::string buffer = original;
  std::string copy(buffer.size(), '\0');
  move_bytes(buffer, copy.data());
  discard_if_large(buffer);
  release_if_large(buffer);
  EXPECT_TRUE(move_to_string(buffer) == original && copy == original && buffer == original);
}

TEST(LargeBuffers, ALargeScratchBufferIsFreed) {
  std::string buffer;
  reserve_if_large(buffer, without_zeros(kLargeBytes));
  EXPECT_GT(buffer.capacity(), 2 * kLargeBytes);
  release_if_large(buffer);
  EXPECT_EQ(buffer.capacity(), std::string().capacity());
}

}  // namespace
}  // namespace outrider
