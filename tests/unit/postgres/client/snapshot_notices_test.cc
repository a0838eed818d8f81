#include "postgres/client/snapshot_notices.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

/// The texts are made up, since only their numbers may count.
SnapshotNotices notices_from_a0() {
  SnapshotNotices notices;
  notices.take("CreateDecodingContext", "slot \"0/1\"", "After 0/F00, WAL from 0/A0.");
  return notices;
}

TEST(SnapshotNotices, TheRestartPositionMayComeFirstOrSecond) {
  EXPECT_FALSE(SnapshotNotices().has_begun());
  EXPECT_EQ(notices_from_a0().restart_lsn().to_string(), "0/A0");
  SnapshotNotices reversed;
  reversed.take("CreateDecodingContext", "", "0/A0からWAL、0/F00以降");
  EXPECT_EQ(reversed.restart_lsn().to_string(), "0/A0");
}

TEST(SnapshotNotices, OnlyTheStepThatWaitsForNothingIsTheConsistentPoint) {
  SnapshotNotices notices = notices_from_a0();
  for (const char* step : {"first step at 0/A0", "second step at 0/B0"}) {
    notices.take("SnapBuildFindSnapshot", step, "About 2 older than 731.");
    EXPECT_TRUE(notices.is_building());
    EXPECT_FALSE(notices.consistent_point().is_valid());
  }
  notices.take("SnapBuildFindSnapshot", "点を1/C0で", "None is left.");
  EXPECT_FALSE(notices.is_building());
  EXPECT_EQ(notices.consistent_point().to_string(), "1/C0");
  EXPECT_FALSE(notices.cuts_transactions());
}

TEST(SnapshotNotices, ASavedSnapshotCutsTransactionsOnlyIfItIsALaterOne) {
  SnapshotNotices own = notices_from_a0();
  own.take("SnapBuildRestore", "point at 0/A0", "Saved.");
  EXPECT_FALSE(own.cuts_transactions());
  SnapshotNotices later = notices_from_a0();
  later.take("SnapBuildRestore", "point at 0/B0", "Saved.");
  EXPECT_TRUE(later.cuts_transactions());
}

TEST(SnapshotNotices, OtherNoticesAreIgnored) {
  SnapshotNotices notices = notices_from_a0();
  notices.take("exec_stmt_raise", "logical decoding found consistent point at 0/B0", "");
  EXPECT_FALSE(notices.consistent_point().is_valid());
}

}  // namespace
}  // namespace outrider
