#include "commands/verify/external_sort.h"

#include <algorithm>
#include <random>

#include <gmock/gmock.h>

namespace outrider::verify {
namespace {

Result<> carry_on() { return {}; }

TEST(ExternalSort, AgreesWithSortingInMemoryForAnyBufferAndAnyBytes) {
  // From entries larger than the buffer, over several merge passes and one, to no file at all.
  for (const std::size_t buffer : {1'000U, 50'000U, 300'000U, 8'000'000U}) {
    std::mt19937 random(static_cast<std::uint32_t>(buffer));
    ExternalSort sort(::testing::TempDir(), carry_on, buffer);
    std::vector<std::string> expected(5'000);
    for (std::string& entry : expected) {
      entry.resize(random() % (random() % 200 == 0 ? 3 * ExternalSort::kBlockBytes : 40));
      for (char& byte : entry) byte = static_cast<char>(random());
      ASSERT_TRUE(sort.add(entry));
    }
    std::vector<std::string> sorted;
    ASSERT_TRUE(sort.drain([&](std::string_view entry) {
      sorted.emplace_back(entry);
      return carry_on();
    }));
    std::sort(expected.begin(), expected.end());
    EXPECT_TRUE(sorted == expected) << buffer;
    EXPECT_EQ(sort.spilled_bytes() == 0, buffer == 8'000'000U);
  }
}

TEST(ExternalSort, KeepsItsEntriesAfterAVisitAndTakesMore) {
  for (const std::size_t buffer : {40U, 8'000U}) {
    ExternalSort sort(::testing::TempDir(), carry_on, buffer);
    std::string seen;
    const auto note = [&seen](std::string_view entry) {
      seen += entry;
      return carry_on();
    };
    for (const char* entry : {"d", "b", "e"}) ASSERT_TRUE(sort.add(entry));
    ASSERT_TRUE(sort.drain(note));
    for (const char* entry : {"c", "a"}) ASSERT_TRUE(sort.add(entry));
    ASSERT_TRUE(sort.drain(note));
    EXPECT_EQ(seen, "bdeabcde") << buffer;
  }
}

TEST(ExternalSort, NeedsItsDirectoryOnlyWhenTheBufferIsFull) {
  ExternalSort sort("/no/such/directory", carry_on, 100);
  ASSERT_TRUE(sort.add(std::string(60, 'a')));
  const Result<> second = sort.add(std::string(60, 'b'));
  ASSERT_FALSE(second);
  EXPECT_THAT(second.error().message, ::testing::HasSubstr("/no/such/directory"));
}

}  // namespace
}  // namespace outrider::verify
