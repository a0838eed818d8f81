// The checkpoints in tests/compatibility, which the real releases wrote. incidents.py and
// recorder.py in tests/support/stored make the states that the tests expect.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <string>
#include <vector>

#include "base/json.h"
#include "core/checkpoint/position_record.h"
#include "postgres/checkpoints/checkpoint_contents.h"
#include "postgres/snapshot/snapshot_progress.h"

namespace outrider {
namespace {

/// The checkpoint of each release that has recorded this state.
std::map<std::string, StoredPosition> released_checkpoints(const std::string& state) {
  std::map<std::string, StoredPosition> found;
  for (const auto& folder : std::filesystem::directory_iterator("compatibility")) {
    std::ifstream file(folder.path() / "checkpoints.jsonl");
    for (std::string line; std::getline(file, line);) {
      const JsonDom entry = JsonDom::parse(line).value();
      if (entry["state"].text() != state) continue;
      found[folder.path().filename().string()] =
          decode_position(entry["record"].text(), {}).value();
    }
  }
  EXPECT_FALSE(found.empty()) << state;
  return found;
}

TEST(ReleasedCheckpoints, AStreamGoesOnWithItsLastCheckOfTheCatalog) {
  for (const char* state : {"streaming", "table"}) {
    for (const auto& [release, stored] : released_checkpoints(state)) {
      SCOPED_TRACE(release);
      const CheckpointContents contents = CheckpointContents::of(stored);
      EXPECT_EQ(contents.stage, CheckpointContents::Stage::stream);
      EXPECT_TRUE(stored.flushed.is_valid());
      EXPECT_EQ(stored.writer.size(), 16U);
      // The first release stored only the digest.
      EXPECT_EQ(contents.catalog.checkpoint.has_value(), release != "0.1.0-4cbaf54");
    }
  }
}

TEST(ReleasedCheckpoints, AnOpenGapKeepsItsTableAndRows) {
  for (const auto& [release, stored] : released_checkpoints("streaming")) {
    SCOPED_TRACE(release);
    std::vector<Gap> gaps = CheckpointContents::of(stored).gaps;
    if (release == "0.4.0") {  // It kept the possible gap beside the certain one.
      EXPECT_EQ(gaps.at(0).kind, Gap::Kind::possible);
      gaps.erase(gaps.begin());
    }
    ASSERT_EQ(gaps.size(), release >= "0.4.0" ? 1U : 0U);
    for (const Gap& gap : gaps) {
      EXPECT_EQ(gap.kind, Gap::Kind::missing);
      EXPECT_EQ(gap.table, "public.outbox");
      EXPECT_EQ(gap.rows, 1);
    }
  }
}

TEST(ReleasedCheckpoints, ASplitTransactionKeepsItsCountOfRows) {
  for (const auto& [release, stored] : released_checkpoints("split transaction")) {
    SCOPED_TRACE(release);
    EXPECT_TRUE(stored.exactly_once);
    EXPECT_TRUE(stored.point.partial_commit_lsn.is_valid());
    EXPECT_EQ(stored.point.partial_rows, 11U);
  }
}

TEST(ReleasedCheckpoints, ASnapshotKeepsItsLastKey) {
  for (const auto& [release, stored] : released_checkpoints("snapshot")) {
    SCOPED_TRACE(release);
    EXPECT_EQ(CheckpointContents::of(stored).stage, CheckpointContents::Stage::snapshot);
    const SnapshotProgress progress = decode_snapshot(stored.point.snapshot).value();
    EXPECT_GT(progress.rows, 0U);
    ASSERT_EQ(progress.after.size(), 1U);
    // A row's id ends with its number.
    EXPECT_TRUE(progress.after[0].ends_with("0" + std::to_string(progress.rows)));
  }
}

TEST(ReleasedCheckpoints, ARecoveryKeepsTheStartOfItsGap) {
  for (const auto& [release, stored] : released_checkpoints("recovery")) {
    SCOPED_TRACE(release);
    const CheckpointContents contents = CheckpointContents::of(stored);
    EXPECT_EQ(contents.stage, CheckpointContents::Stage::recovery);
    EXPECT_TRUE(contents.recovery.gap_from.is_valid());
    EXPECT_LT(contents.recovery.gap_from, stored.point.lsn);
  }
}

}  // namespace
}  // namespace outrider
