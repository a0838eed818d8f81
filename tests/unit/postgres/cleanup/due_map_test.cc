#include "postgres/cleanup/due_map.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>

namespace outrider {
namespace {

constexpr std::int64_t kMinuteMs = 60'000;
constexpr std::size_t kRowsInPage = 20;
constexpr std::int64_t kKeptForGood = -1;

/// A table that fills free pages first, as the server does, and a map that cleans it.
class PagedModel {
 public:
  PagedModel(std::int64_t retention_ms, std::int64_t ranges_max)
      : retention_ms_(retention_ms), ranges_max_(ranges_max) {}

  void insert(std::size_t rows, std::int64_t time_ms) {
    for (std::size_t i = 0; i < rows; ++i, ++writes) {
      if (free_.empty()) {
        free_.insert(pages.size());
        pages.emplace_back();
      }
      const auto chosen = fills_backwards ? std::prev(free_.end()) : free_.begin();
      auto& page = pages[*chosen];
      page.push_back(time_ms);
      if (page.size() == kRowsInPage) free_.erase(chosen);
    }
  }

  void vacuum() {
    while (!pages.empty() && pages.back().empty()) pages.pop_back();
    free_.clear();
    for (std::size_t page = 0; page < pages.size(); ++page) {
      if (pages[page].size() < kRowsInPage) free_.insert(page);
    }
  }

  /// Returns the pages that the round has read. It is broken off after so many steps.
  std::int64_t round(int steps = 1'000'000) {
    now_ms += kMinuteMs;
    const std::int64_t before = reads;
    map_.begin_round({now_ms, retention_ms_, std::ssize(pages), writes, ranges_max_, false,
                      std::to_string(horizon_is_held ? 0 : now_ms), 0, has_receipts,
                      rows_per_second});
    while (steps-- > 0) {
      const std::optional<DueMap::Step> step = map_.next();
      if (!step) break;
      step->kind == DueMap::Step::Kind::remove ? remove(*step) : look(*step);
    }
    return reads - before;
  }

  std::int64_t overdue() const {
    std::int64_t rows = 0;
    for (const auto& page : pages) {
      rows += std::ranges::count_if(page, [&](auto time) { return is_old(time); });
    }
    return rows;
  }

  std::vector<std::vector<std::int64_t>> pages;
  std::int64_t now_ms = 1'000'000'000'000;
  std::int64_t writes = 0;
  std::int64_t reads = 0;
  bool fills_backwards = false;
  bool locked = false;
  bool horizon_is_held = false;
  bool has_receipts = false;
  std::int64_t rows_per_second = 10'000;
  std::vector<std::int64_t> deletes;  ///< The pages of each.

 private:
  bool is_old(std::int64_t time) const {
    return time != kKeptForGood && time < now_ms - retention_ms_;
  }

  void remove(const DueMap::Step& step) {
    deletes.push_back(step.end - step.first);
    EXPECT_TRUE(has_receipts || deletes.back() <= DueMap::kRemovePagesMax);
    std::size_t removed = 0;
    for (auto page = step.first; page < std::min(step.end, std::ssize(pages)); ++page, ++reads) {
      if (locked || horizon_is_held) continue;
      removed += std::erase_if(pages[static_cast<std::size_t>(page)],
                               [this](auto time) { return is_old(time); });
    }
    map_.removed(step, locked ? std::nullopt : std::optional(static_cast<std::int64_t>(removed)));
  }

  void look(const DueMap::Step& step) {
    const bool all = step.kind == DueMap::Step::Kind::survey;
    const std::int64_t end = all ? std::ssize(pages) : std::min(step.end, std::ssize(pages));
    std::vector<DueMap::Found> found;
    for (std::int64_t page = step.first; page < end; ++page, ++reads) {
      for (const std::int64_t time : pages[static_cast<std::size_t>(page)]) {
        const std::int64_t range = page / step.range_pages;
        if (found.empty() || found.back().range != range) found.push_back({range, 0, 0});
        if (time == kKeptForGood) continue;
        DueMap::Found& last = found.back();
        last.oldest_ms = last.rows++ == 0 ? time : std::min(last.oldest_ms, time);
      }
    }
    map_.found(step, found);
  }

  const std::int64_t retention_ms_;
  const std::int64_t ranges_max_;
  std::set<std::size_t> free_;
  DueMap map_;
};

TEST(DueMap, ReadsNothingOfAnIdleTableUntilRowsAreDue) {
  PagedModel table(100 * kMinuteMs, 8'192);
  table.insert(20'000, table.now_ms);
  EXPECT_EQ(table.round(), 1'000);
  for (int round = 2; round <= 100; ++round) ASSERT_EQ(table.round(), 0);
  EXPECT_EQ(table.round(), 1'000);
  EXPECT_EQ(table.overdue(), 0);
}

PagedModel backfilled(std::size_t rows) {
  PagedModel table(kMinuteMs / 2, 8'192);
  table.has_receipts = true;
  table.insert(rows, table.now_ms);
  return table;
}

TEST(DueMap, OnlyABackfillGoesInLargeDeletes) {
  PagedModel table = backfilled(100'000);
  table.round(4);
  table.round();
  EXPECT_EQ(std::ssize(table.deletes), DueMap::kBackfillSteps);
  EXPECT_EQ(table.overdue(), 0);
  table.deletes.clear();
  for (std::int64_t n = 0; n < 10; ++n) table.insert(15'000, table.now_ms + n * 1'000);
  table.round();
  EXPECT_EQ(std::ranges::max(table.deletes), DueMap::kRemovePagesMax);
}

TEST(DueMap, ALowRateLimitsTheDeletesOfABackfill) {
  PagedModel table = backfilled(90'000);
  table.rows_per_second = 100;
  table.round();
  EXPECT_EQ(table.deletes.size(), 30U);
}

TEST(DueMap, TheDeletesOfABackfillShrinkWhileTheyFail) {
  PagedModel table = backfilled(100'000);
  table.locked = true;
  for (const std::int64_t pages : {626, 313, 156, 78, 64}) {
    table.deletes.clear();
    table.round();
    EXPECT_EQ(table.deletes.front(), pages);
  }
}

TEST(DueMap, ReadsEachReusedPageAFewTimesHoweverManyRowsStay) {
  for (const std::size_t staying : {0U, 100'000U}) {
    PagedModel table(50 * kMinuteMs, 8'192);
    table.insert(staying, kKeptForGood);
    for (int round = 0; round < 400; ++round) {
      if (round == 100) table.reads = 0;
      if (round % 10 == 0) table.vacuum();
      table.insert(40 * kRowsInPage, table.now_ms);
      table.round();
      if (round % 23 == 0) {
        ASSERT_EQ(table.overdue(), 0) << round;
      }
    }
    EXPECT_LE(table.reads, 3 * 300 * 40) << staying;
  }
}

// The server may go on far from where the search of reused pages has got to.
TEST(DueMap, KeepsUpWhereverTheServerReusesPages) {
  constexpr std::int64_t kRowsInRound = 400 * kRowsInPage;
  PagedModel table(10 * kMinuteMs, 8'192);
  table.fills_backwards = true;
  for (int round = 0; round < 120; ++round) {
    if (round % 40 == 0) table.vacuum();
    table.insert(kRowsInRound, table.now_ms);
    table.round();
    ASSERT_LE(table.overdue(), kRowsInRound) << round;
  }
}

TEST(DueMap, ReadsAGrowingTableAboutOnce) {
  PagedModel table(1'000 * kMinuteMs, 64);
  for (int round = 0; round < 100; ++round) {
    table.insert(100 * kRowsInPage, table.now_ms);
    table.round();
  }
  EXPECT_LT(table.reads, 2 * std::ssize(table.pages));
  table.now_ms += 950 * kMinuteMs;
  table.round();
  EXPECT_EQ(table.overdue(), 0);
}

TEST(DueMap, WaitsForTheEndOfABulkLoad) {
  PagedModel table(kMinuteMs, 8'192);
  table.horizon_is_held = true;  // By the transaction that loads the table.
  table.round();
  for (int round = 0; round < 5; ++round) {
    table.insert(100 * kRowsInPage, kKeptForGood);
    table.writes = 0;
    EXPECT_EQ(table.round(), 0);
  }
  table.writes = 500 * kRowsInPage;
  table.horizon_is_held = false;
  EXPECT_EQ(table.round(), 500);
}

// The server counts the rows of a procedure that commits in a loop only when the procedure ends.
TEST(DueMap, KeepsUpWithCommitsThatTheServerDoesNotCount) {
  for (const std::size_t pages : {2U, 40U}) {
    PagedModel table(10 * kMinuteMs, 8'192);
    for (int round = 0; round < 300; ++round) {
      if (round % 5 == 0) table.vacuum();
      table.insert(pages * kRowsInPage, table.now_ms);
      table.writes = 0;
      table.round();
      ASSERT_EQ(table.overdue(), 0) << pages << " pages a round, in round " << round;
    }
    EXPECT_LE(table.reads, 4 * 300 * pages);
  }
}

TEST(DueMap, ReadsNothingOfAnIdleTableOnceTheServerHasCounted) {
  PagedModel table(2 * kMinuteMs, 8'192);
  table.insert(20'000, kKeptForGood);
  const std::int64_t counted = table.writes;
  for (int round = 0; round < 10; ++round) {
    table.insert(100 * kRowsInPage, table.now_ms);
    table.writes = counted;
    table.round();
  }
  table.writes += 1'000 * kRowsInPage;
  for (int round = 0; round < 202; ++round) table.round();
  EXPECT_EQ(table.overdue(), 0);
  table.reads = 0;
  for (int round = 0; round < 10; ++round) table.round();
  EXPECT_EQ(table.reads, 0);
}

// After a reset of the statistics, the count never comes.
TEST(DueMap, ReadsNothingOfAnIdleTableThatTheServerNeverCounts) {
  PagedModel table(2 * kMinuteMs, 8'192);
  table.insert(20'000, kKeptForGood);
  const std::int64_t counted = table.writes;
  for (int round = 0; round < 10; ++round) {
    table.insert(100 * kRowsInPage, table.now_ms);
    table.writes = counted;
    table.round();
  }
  for (int round = 0; round < 10; ++round) table.round();
  EXPECT_EQ(table.overdue(), 0);
  table.reads = 0;
  for (int round = 0; round < 10; ++round) table.round();
  EXPECT_EQ(table.reads, 0);
}

TEST(DueMap, WaitsForTheHorizonButNotForALock) {
  PagedModel table(kMinuteMs, 8'192);
  table.insert(2'000, 0);
  table.horizon_is_held = true;
  table.round();
  EXPECT_EQ(table.round(), 0);
  table.horizon_is_held = false;
  table.locked = true;
  table.round();
  table.locked = false;
  table.round();
  EXPECT_EQ(table.overdue(), 0);
}

TEST(DueMap, FindsRowsThatTheServerDidNotCountWithinADay) {
  PagedModel table(kMinuteMs, 8'192);
  table.insert(2'000, 0);
  table.insert(2'000, kKeptForGood);
  table.round();
  table.vacuum();
  table.insert(100, 0);
  table.writes -= 100;
  table.now_ms += DueMap::kSurveyAnywayMs;
  table.round();
  EXPECT_EQ(table.overdue(), 0);
}

TEST(DueMap, RemovesEveryRowInBoundedTimeWhateverHappened) {
  for (unsigned seed = 0; seed < 20; ++seed) {
    std::mt19937 random(seed);
    const auto below = [&](unsigned limit) { return static_cast<int>(random() % limit); };
    PagedModel table((1 + below(20)) * kMinuteMs, 1 << below(8));
    for (int round = 0; round < 60; ++round) {
      const std::int64_t time = table.now_ms + (below(40) - 30) * kMinuteMs;
      table.insert(static_cast<std::size_t>(below(1'000)), below(5) == 0 ? kKeptForGood : time);
      if (below(4) == 0) table.vacuum();
      if (below(20) == 0) table.writes = 0;
      table.locked = below(6) == 0;
      table.horizon_is_held = below(6) == 0;
      table.round(below(4) == 0 ? below(5) : 1'000'000);
    }
    table.locked = table.horizon_is_held = false;
    for (int round = 0; round < 202; ++round) table.round();
    EXPECT_EQ(table.overdue(), 0) << "seed " << seed;
    table.reads = 0;
    for (int round = 0; round < 21; ++round) table.round();  // The longest retention.
    EXPECT_EQ(table.reads, 0) << "seed " << seed;
  }
}

}  // namespace
}  // namespace outrider
