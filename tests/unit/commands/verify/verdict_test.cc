#include "commands/verify/verdict.h"

#include <gmock/gmock.h>

namespace outrider::verify {
namespace {

constexpr std::int64_t kHour = 3'600'000;

/// Retention has cut partition 0 up to hour 10, and all of partition 1.
TopicState trimmed_topic() {
  TopicState topic{"t", std::vector<PartitionState>(2), TopicPolicy{.expired_before_ms = kHour}};
  topic.partitions[0].trimmed = topic.partitions[1].trimmed = true;
  topic.partitions[0].first_time_ms = 10 * kHour;
  return topic;
}

Status of_absent(const TopicState& topic, std::int64_t time_ms, std::int32_t partition = 0) {
  const RowFacts row{.time_ms = time_ms, .partition_hash = partition};
  return judge(row, Mismatch::Kind::absent, {&topic}).status;
}

TEST(Verdict, ARowIsMissingOnlyIfClearlyNewerThanTheOldestRecordOfItsPartition) {
  const TopicState topic = trimmed_topic();
  EXPECT_EQ(of_absent(topic, 11 * kHour), Status::missing);
  EXPECT_EQ(of_absent(topic, 10 * kHour + kClockSkewMs), Status::undecidable);
  EXPECT_EQ(of_absent(topic, kUnknownTime), Status::undecidable);
  EXPECT_EQ(of_absent(topic, 11 * kHour, 1), Status::undecidable);
  EXPECT_EQ(of_absent(topic, 11 * kHour, -1), Status::undecidable);
}

TEST(Verdict, OtherPartitionsAreRuledOutOnlyByAPolicyThatKeepsTheRecord) {
  TopicState topic = trimmed_topic();
  topic.policy = TopicPolicy{.limits_size = true};
  EXPECT_EQ(of_absent(topic, 11 * kHour), Status::undecidable);
  topic.policy = TopicPolicy{.expired_before_ms = 12 * kHour};
  EXPECT_EQ(of_absent(topic, 11 * kHour), Status::undecidable);
  topic.policy.reset();
  EXPECT_EQ(of_absent(topic, 11 * kHour), Status::undecidable);
}

TEST(Verdict, TheKeyMayHaveBeenInAnotherPartitionBeforeTheTopicGrew) {
  TopicState topic{"t", std::vector<PartitionState>(3), TopicPolicy{}};
  topic.partitions[0].trimmed = true;
  EXPECT_EQ(of_absent(topic, 11 * kHour, 5), Status::undecidable);
  // By then there were two partitions at least, so an odd hash did not lead to the first.
  topic.partitions[1].first_time_ms = 10 * kHour;
  EXPECT_EQ(of_absent(topic, 11 * kHour, 5), Status::missing);
  EXPECT_EQ(of_absent(topic, 11 * kHour, 2), Status::undecidable);
}

TEST(Verdict, GapsExplainOlderRowsWhateverThePolicyIsNow) {
  TopicState topic{"t", std::vector<PartitionState>(1), TopicPolicy{}};
  topic.partitions[0].has_gaps = true;
  EXPECT_EQ(of_absent(topic, 11 * kHour), Status::undecidable);
  topic.partitions[0].gaps_until_ms = 10 * kHour;
  EXPECT_EQ(of_absent(topic, 9 * kHour), Status::undecidable);
  EXPECT_EQ(of_absent(topic, 11 * kHour), Status::missing);
}

TEST(Verdict, NeitherAFutureTimeNorAnotherTablesRecordProvesALoss) {
  const TopicState topic = trimmed_topic();
  const Circumstances known{.topic = &topic, .now_ms = 12 * kHour};
  const RowFacts future{.time_ms = 13 * kHour, .partition_hash = 0};
  EXPECT_EQ(judge(future, Mismatch::Kind::absent, known).status, Status::undecidable);
  const RowFacts old{.time_ms = 9 * kHour, .partition_hash = 0};
  EXPECT_EQ(judge(old, Mismatch::Kind::key, known).status, Status::undecidable);
}

TEST(Verdict, AnIntactLogNeedsNeitherTimeNorSettings) {
  const TopicState topic{"t", std::vector<PartitionState>(2), std::nullopt};
  EXPECT_EQ(of_absent(topic, kUnknownTime), Status::missing);
}

TEST(Verdict, TheBacklogIsRecognisedAcrossTransactionIdWraparound) {
  const TopicState topic;
  constexpr std::uint32_t kBase = 10;
  const Circumstances known{&topic,
                            {RelayProgress::State::behind, write_order_of(0xFFFFFFF0, kBase)}};
  const auto status = [&](std::uint32_t xid) {
    return judge({.write_order = write_order_of(xid, kBase)}, Mismatch::Kind::absent, known).status;
  };
  EXPECT_EQ(status(0xFFFFFFEF), Status::missing);
  EXPECT_EQ(status(0xFFFFFFF0), Status::not_yet_relayed);
  EXPECT_EQ(status(20), Status::not_yet_relayed);
}

TEST(Verdict, ARowWithAReceiptOrADiscardIsNeverMissing) {
  const TopicState topic{"t", std::vector<PartitionState>(1), std::nullopt};
  const auto verdict = [&](const EventFacts& aside) {
    return judge({}, Mismatch::Kind::absent, {.topic = &topic, .aside = aside});
  };
  EXPECT_EQ(verdict({}).status, Status::missing);
  EXPECT_EQ(verdict({.receipt = EventFacts::Receipt::settled}).reason, Reason::not_in_topic);
  EXPECT_EQ(verdict({.discarded = EventFacts::Discarded::yes}).status, Status::discarded);
  EXPECT_EQ(verdict({.discarded = EventFacts::Discarded::perhaps}).status, Status::undecidable);
}

}  // namespace
}  // namespace outrider::verify
