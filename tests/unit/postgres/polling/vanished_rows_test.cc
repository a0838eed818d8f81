#include "postgres/polling/vanished_rows.h"

#include <gtest/gtest.h>

#include <vector>

namespace outrider {
namespace {

/// What happens between two samples.
struct CountedInterval {
  int inserted = 0;
  int deleted = 0;
  int updated = 0;
  int rolled_back = 0;
};

std::int64_t vanished_after(const std::vector<CountedInterval>& intervals, TableCounts counts = {},
                            const PipelineConfig& pipeline = {}, std::int64_t kept = 0) {
  VanishedRows rows(pipeline);
  rows.add(counts);
  for (const CountedInterval& each : intervals) {
    counts.inserted += each.inserted + each.rolled_back;
    counts.deleted += each.deleted;
    counts.updated += each.updated;
    counts.live += each.inserted - each.deleted;
    rows.add(counts);
  }
  return rows.count(kept);
}

TableCounts counts_with_old_rows(bool has_peers = false, bool are_prompt = true) {
  TableCounts counts;
  counts.live = 1'000;
  counts.has_peers = has_peers;
  counts.are_prompt = are_prompt;
  return counts;
}

TEST(VanishedRows, AreInsertsThatNeitherASendNorARowExplains) {
  EXPECT_EQ(vanished_after({{50, 50}}), 50);
  EXPECT_EQ(vanished_after({{60, 50, 10}}), 50);
  EXPECT_EQ(vanished_after({{50, 50, 50}}), 0);
  EXPECT_EQ(vanished_after({{50, 50}}, counts_with_old_rows(), {}, 50), 0);
  EXPECT_EQ(vanished_after({{0, 50, 0, 50}}, counts_with_old_rows()), 0);
}

TEST(VanishedRows, AllowForCountersThatComeLate) {
  const TableCounts beside_peer = counts_with_old_rows(true);
  EXPECT_EQ(vanished_after({{5, 5}, {}, {}}, beside_peer), 0);
  EXPECT_EQ(vanished_after({{5, 5}, {}, {0, 0, 5}, {}}, beside_peer), 0);
  EXPECT_EQ(vanished_after({{5, 5}, {}, {}, {}}, beside_peer), 5);
  std::vector<CountedInterval> marked_first = {{0, 0, 5}, {}, {5, 5}};
  while (marked_first.size() < 2 * VanishedRows::kSamplesMax) {
    EXPECT_EQ(vanished_after(marked_first, counts_with_old_rows()), 0) << marked_first.size();
    marked_first.emplace_back();
  }
  EXPECT_EQ(vanished_after({{5, 5}}, counts_with_old_rows(false, false)), 0);
}

TEST(VanishedRows, AreNotInferredFromAnotherRelaysDeletes) {
  PipelineConfig deleting;
  deleting.source.polling.on_success = OnPublished::remove;
  EXPECT_EQ(vanished_after({{5, 5}, {}, {}, {}}, counts_with_old_rows(true), deleting), 0);
}

}  // namespace
}  // namespace outrider
