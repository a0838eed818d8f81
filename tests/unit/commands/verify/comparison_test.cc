#include "commands/verify/comparison.h"

#include <gmock/gmock.h>

namespace outrider::verify {
namespace {

using ::testing::ElementsAre;
using Kind = Mismatch::Kind;

/// All rows and records have the same event id. Rows are numbered in the order they are added.
class SharedId : public ::testing::Test {
 protected:
  using Found = std::tuple<std::uint32_t, Kind, bool>;

  static KafkaRecord make(const char* key, const char* value, const char* topic = "t") {
    KafkaRecord made;
    made.topic = topic;
    made.key = key;
    made.value = value;
    made.headers = {{"id", "1"}};
    return made;
  }
  void row(const KafkaRecord& expected) {
    ASSERT_TRUE(comparison_.add_row({{.write_order = rows_++}, "1", ""}, &expected));
  }
  void record(const KafkaRecord& read) { ASSERT_TRUE(comparison_.add_record(read, {})); }
  std::vector<Found> finish() {
    std::vector<Found> found;
    const auto take = [&](const Row& each, const Mismatch& mismatch, const EventFacts& aside) {
      found.emplace_back(each.facts.write_order, mismatch.kind,
                         fate_of(aside) == Fate::dead_letter || fate_of(aside) == Fate::discarded);
      return Result<>();
    };
    EXPECT_TRUE(comparison_.finish(take));
    return found;
  }

  Comparison comparison_{::testing::TempDir(), [](std::uint64_t) { return Result<>(); }};
  std::uint32_t rows_ = 0;
};

TEST_F(SharedId, OneRecordAccountsForTheOldestOfAnyNumberOfEqualRows) {
  for (int i = 0; i < 3'000; ++i) row(make("k", "v"));
  record(make("k", "v"));
  const std::vector<Found> found = finish();
  ASSERT_EQ(found.size(), 2'999U);
  EXPECT_EQ(found.front(), Found(1, Kind::absent, false));
}

TEST_F(SharedId, ASecondResultCountsTheRecordsThatCameSinceTheFirst) {
  row(make("k", "a"));
  row(make("k", "b"));
  record(make("k", "a"));
  EXPECT_THAT(finish(), ElementsAre(Found(1, Kind::absent, false)));
  record(make("k", "b"));
  EXPECT_THAT(finish(), ElementsAre());
  EXPECT_EQ(comparison_.delivered(), 2U);
}

TEST_F(SharedId, ADuplicateOfOneRowDoesNotHideTheLossOfAnother) {
  row(make("k", "a"));
  row(make("k", "b"));
  record(make("k", "a"));
  record(make("k", "a"));
  EXPECT_THAT(finish(),
              ElementsAre(Found(0, Kind::duplicate, false), Found(1, Kind::absent, false)));
}

TEST_F(SharedId, ARecordOfAnotherTopicOrKeyIsNoDuplicate) {
  row(make("k", "v"));
  record(make("k", "v"));
  record(make("k", "v", "other"));
  record(make("other", "v"));
  EXPECT_THAT(finish(), ElementsAre());
}

TEST_F(SharedId, AnAlteredSecondCopyIsADuplicate) {
  row(make("k", "v"));
  record(make("k", "v"));
  record(make("k", "altered"));
  EXPECT_THAT(finish(), ElementsAre(Found(0, Kind::duplicate, false)));
}

TEST_F(SharedId, WithoutAnIdTheContentIdentifiesAnEvent) {
  for (const char* key : {"absent", "null"}) {
    const auto without_id = [key](const char* value) {
      KafkaRecord made = make(key, value);
      made.headers = {{"id", "null"}};
      if (made.key == "absent") made.headers.clear();
      return made;
    };
    row(without_id("delivered"));
    row(without_id("lost"));
    record(without_id("delivered"));
    record(without_id("cleaned up"));
  }
  EXPECT_THAT(finish(), ElementsAre(Found(1, Kind::absent, false), Found(3, Kind::absent, false)));
}

TEST_F(SharedId, ADeadLetterAccountsForOneRowOfItsOwnTable) {
  row(make("k", "a"));
  row(make("k", "b"));
  ASSERT_TRUE(comparison_.add_set_aside(0, "1", {}));
  ASSERT_TRUE(comparison_.add_set_aside(1, "1", {}));
  EXPECT_THAT(finish(), ElementsAre(Found(0, Kind::absent, true), Found(1, Kind::absent, false)));
}

TEST_F(SharedId, ADiscardAccountsForOneMoreRow) {
  for (const char* value : {"a", "b", "c"}) row(make("k", value));
  ASSERT_TRUE(comparison_.add_set_aside(0, "1", {SetAside::Kind::discard}));
  ASSERT_TRUE(comparison_.add_set_aside(0, "1", {SetAside::Kind::letter}));
  EXPECT_THAT(finish(), ElementsAre(Found(0, Kind::absent, true), Found(1, Kind::absent, true),
                                    Found(2, Kind::absent, false)));
}

}  // namespace
}  // namespace outrider::verify
