#include "postgres/snapshot/digest_set.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(DigestSet, KnowsItsTextsAndNoOthersBeyondItsMemory) {
  DigestSet set(::testing::TempDir(), 8);
  EXPECT_EQ(set.contains(""), false);
  for (int number = 0; number < 2'000; number += 2) ASSERT_TRUE(set.add(std::to_string(number)));
  for (int number = 0; number < 2'000; ++number) {
    ASSERT_EQ(set.contains(std::to_string(number)), number % 2 == 0) << number;
  }
}

TEST(DigestSet, NeedsItsDirectoryOnlyWhenItsMemoryIsFull) {
  DigestSet set("/nonexistent", 8);
  for (const char* text : {"a", "a", "b", "c", "d"}) ASSERT_TRUE(set.add(text));
  const Result<> added = set.add("e");
  ASSERT_FALSE(added);
  EXPECT_EQ(added.error().kind, ErrorKind::transient);
  EXPECT_THAT(added.error().hint, ::testing::HasSubstr("TMPDIR"));
  EXPECT_EQ(set.contains("d"), true);
}

}  // namespace
}  // namespace outrider
