#include "postgres/snapshot/snapshot_progress.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

using testing::HasSubstr;

SnapshotProgress sample() {
  SnapshotProgress progress;
  progress.slot = *Lsn::parse("16/B374D848");
  progress.id = "1700000000000000-42";
  progress.page = 7;
  progress.row = 1'000;
  progress.tables = {{"public.outbox", {"900", "2026-02-03 04:05:06+00"},
                      {"16400", "-42", "id 20, day 1184"}},
                     {"public.empty", {}}};
  progress.after = {"17", "it's \"this\"\n\\ \xC3\xA9"};
  progress.sorted = SortCursor{"created_at 1184", "2026-01-02 03:04:05+00", false};
  progress.rows = 6'500;
  progress.total = 500'000;
  return progress;
}

TEST(SnapshotProgress, ComesBackAsItWasWritten) {
  const auto read = decode_snapshot(encode_snapshot(sample()));
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(*read, sample());
  const auto blank = decode_snapshot(encode_snapshot({}));
  ASSERT_TRUE(blank) << blank.error().message;
  EXPECT_EQ(*blank, SnapshotProgress{});
}

TEST(SnapshotProgress, KeepsAKeyThatIsNoUtf8ToTheByte) {
  SnapshotProgress progress = sample();
  progress.after = {"\xFF\x01z", "plain"};
  const auto read = decode_snapshot(encode_snapshot(progress));
  ASSERT_TRUE(read) << read.error().message;
  EXPECT_EQ(read->after, progress.after);
}

TEST(SnapshotProgress, RefusesWhatItDoesNotKnow) {
  const std::string good = encode_snapshot(sample());
  for (const std::string& text :
       {std::string("pending"), std::string("{}x"), good.substr(0, good.size() - 1),
        "{\"more\":1," + good.substr(1), std::string("{\"table\":1}"),
        std::string("{\"slot\":\"nowhere\"}"), std::string("{\"after\":[1]}"),
        std::string("{\"tables\":[[]]}"),
        std::string("{\"marks\":[[\"1\",\"2\",\"3\"]]}")}) {
    const auto read = decode_snapshot(text);
    ASSERT_FALSE(read) << text;
    EXPECT_EQ(read.error().kind, ErrorKind::configuration);
    EXPECT_THAT(read.error().hint, HasSubstr("source.snapshot: never"));
  }
}

}  // namespace
}  // namespace outrider
