#include "core/checkpoint/position_record.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/json.h"
#include "base/text.h"
#include "core/checkpoint/recovery_progress.h"

namespace outrider {
namespace {

using testing::HasSubstr;

const SlotIdentity kIdentity{"7301234567890123456", "shop \"eu\"", "outrider", 3};
const WallTime kTime{std::chrono::seconds(1'700'000'000)};

StoredPosition split_position() {
  StoredPosition position;
  position.identity = kIdentity;
  position.point.lsn = Lsn::from_wire(0x16B374D848);
  position.point.partial_commit_lsn = Lsn::from_wire(0x16B374E000);
  position.point.partial_rows = 100'001;
  position.point.retried_letter = 42;
  position.point.retried_numbers = {7, 8, 9, 42};
  position.point.snapshot = R"({"after":["17"]})";
  position.catalog = "5 of 2 tables";
  position.flushed = Lsn::from_wire(0x16B374D000);
  position.exactly_once = true;
  return position;
}

Error refused(std::string_view value) {
  const auto decoded = decode_position(value, kIdentity);
  return decoded ? Error{} : decoded.error();
}

TEST(PositionRecord, EncodesWhatTheAdrSays) {
  EXPECT_EQ(encode_position_key(kIdentity),
            R"({"v":1,"database":"shop \"eu\"","slot":"outrider"})");
  StoredPosition witness;
  witness.identity = kIdentity;
  witness.identity.hosts = {"db1:5432", "db2:5432"};
  witness.flushed = witness.point.lsn = Lsn::from_wire(0x16B374D848);
  witness.catalog = R"({"identity":"x"})";
  witness.writer = "5eed";
  witness.tenure = 42;
  EXPECT_EQ(encode_position(witness, kTime),
            R"({"v":2,"kind":"witness","system_id":"7301234567890123456","timeline":3,)"
            R"("hosts":["db1:5432","db2:5432"],"lsn":"16/B374D848","catalog":{"identity":"x"},)"
            R"("writer":"5eed","tenure":42,"written_at":"2023-11-14T22:13:20.000Z"})");
}

TEST(PositionRecord, WhatIsWrittenIsReadBack) {
  const StoredPosition position = split_position();
  const auto decoded = decode_position(encode_position(position, kTime), kIdentity);
  ASSERT_TRUE(decoded) << decoded.error().message;
  EXPECT_EQ(decoded->identity, position.identity);
  EXPECT_EQ(decoded->point, position.point);
  EXPECT_EQ(decoded->flushed, position.flushed);
  EXPECT_EQ(decoded->catalog, position.catalog);
  EXPECT_TRUE(decoded->exactly_once);
}

TEST(PositionRecord, TheMarkTheRecoveryAndTheReceiptsAreMembersOfTheirOwn) {
  StoredPosition position = split_position();
  position.identity.hosts = {"db:5432"};
  position.receipts_from = Lsn();
  position.point.history = {HistoryMark::Kind::commit, Lsn::from_wire(0x16B374E000), 731, kTime};
  position.point.snapshot =
      RecoveryProgress{Lsn::from_wire(1), kTime, "5:-6,7:8,", R"("a b"."c")"}.encode();
  const std::string text = encode_position(position, kTime);
  EXPECT_THAT(text, HasSubstr(R"("history":{"kind":"commit","lsn":"16/B374E000","xid":731,)"));
  EXPECT_THAT(text, HasSubstr(R"("recovery":{"gap_from":"0/1",)"));
  const StoredPosition decoded = decode_position(text, kIdentity).value();
  EXPECT_EQ(decoded.point, position.point);
  EXPECT_EQ(decoded.identity.hosts, position.identity.hosts);
  EXPECT_EQ(decoded.receipts_from, Lsn());
  EXPECT_EQ(decoded.written_at, kTime);
  EXPECT_THAT(refused(replace_all(text, ":731,", R"(:"x",)")).message, HasSubstr("malformed"));
  EXPECT_THAT(refused(replace_all(text, "5:-6", "x")).message, HasSubstr("malformed"));
}

std::string record_1(const std::string& writer, const std::string& more = "") {
  return R"({"v":1,"kind":"witness","system_id":"7","timeline":3,"lsn":"16/B374D848",)" + more +
         R"("flushed_lsn":"16/B2000000","writer":")" + writer +
         R"(","written_at":"2023-11-14T22:13:20Z"})";
}

TEST(PositionRecord, TheWriterOfRecord1IsUnpacked) {
  const auto decoded = [](const std::string& writer) {
    return decode_position(record_1(writer), kIdentity, 9).value();
  };
  const StoredPosition full = decoded("5eed.42@16/1;commit;16/B374E000;731;1700000000000000");
  EXPECT_EQ(full.writer, "5eed");
  EXPECT_EQ(full.tenure, 42U);
  EXPECT_EQ(full.receipts_from, Lsn::from_wire(0x1600000001));
  EXPECT_EQ(full.point.history,
            (HistoryMark{HistoryMark::Kind::commit, Lsn::from_wire(0x16B374E000), 731, kTime}));
  EXPECT_EQ(full.written_at, kTime);
  EXPECT_EQ(decoded("5eed").tenure, 9U);
  EXPECT_EQ(decoded("5eed").receipts_from, Lsn::max());
  EXPECT_EQ(decoded("5eed").catalog, "");
  EXPECT_THAT(refused(record_1("5eed;commit;16/B374E000;x;1")).message, HasSubstr("malformed"));
}

TEST(PositionRecord, AWitnessOfRecord1KeepsItsMarginWhenItIsAmended) {
  const StoredPosition first = decode_position(record_1("5eed"), kIdentity).value();
  const StoredPosition second = decode_position(encode_position(first, kTime), kIdentity).value();
  EXPECT_EQ(second.point.lsn, Lsn::from_wire(0x16B374D848));
  EXPECT_EQ(second.flushed, Lsn::from_wire(0x16B2000000));
}

TEST(PositionRecord, TheCatalogOfRecord1IsUnpacked) {
  const auto catalog_of = [](const std::string& packed) {
    const std::string member = R"("catalog":)" + json_quoted(packed) + ",";
    return decode_position(record_1("5eed", member), kIdentity).value().catalog;
  };
  EXPECT_EQ(catalog_of(R"(id;t1,n2;0/5;7:7:;0/9;700;1/2/3/4/;{"last":1,"open":[]};11;12;)"
                       "pgoutput failover,lost@0/1=@x"),
            R"({"identity":"id","check":{"lsn":"0/9","xid":700,"time_ms":11,"confirmed_ms":12,)"
            R"("recorded_since":"0/5","bookmark":"7:7:","traces":["t1","n2"]},)"
            R"("gaps":{"last":1,"open":[]},"slot_kind":"pgoutput failover","slot_note":"lost"})");
  EXPECT_EQ(catalog_of("id@0/1@"), R"({"identity":"id"})");
  EXPECT_EQ(catalog_of(";;;;;;;{cut"), R"({"gaps":"{cut"})") << "damaged gaps still count as one";
}

TEST(PositionRecord, KeyTellsOursFromOthersAndStrangers) {
  const auto judge = [](std::string_view key) {
    return judge_position_key(key, kIdentity).value();
  };
  EXPECT_EQ(judge(encode_position_key(kIdentity)), PositionKeyIs::ours);
  EXPECT_EQ(judge(R"( {"slot":"outrider","v":1,"database":"shop \"eu\""} )"), PositionKeyIs::ours);
  EXPECT_EQ(judge(R"({"v":1,"database":"shop","slot":"outrider"})"), PositionKeyIs::anothers);
  EXPECT_EQ(judge(R"({"v":9,"database":"shop","slot":"outrider"})"), PositionKeyIs::anothers);
  EXPECT_EQ(judge(""), PositionKeyIs::foreign);
  EXPECT_EQ(judge("key"), PositionKeyIs::foreign);
  EXPECT_EQ(judge(R"({"id":7})"), PositionKeyIs::foreign);
}

TEST(PositionRecord, NewerVersionsAreRefusedAndNamed) {
  const auto key = judge_position_key(R"({"v":2,"slot":"outrider","site":"eu"})", kIdentity);
  ASSERT_FALSE(key);
  EXPECT_EQ(key.error().kind, ErrorKind::configuration);
  EXPECT_THAT(key.error().message, HasSubstr("a newer Outrider wrote it (format 2"));
  const Error value = refused(R"({"v":7,"kind":"witness","new":[1]})");
  EXPECT_EQ(value.kind, ErrorKind::configuration);
  EXPECT_THAT(value.message, HasSubstr("format 7"));
}

TEST(PositionRecord, OfAnotherSystemIsReadLikeOurs) {
  StoredPosition position = split_position();
  position.identity.system_id = "1";
  position.identity.timeline = 9;
  const auto decoded = decode_position(encode_position(position, kTime), kIdentity);
  ASSERT_TRUE(decoded);
  EXPECT_EQ(decoded->identity.system_id, "1");
  EXPECT_EQ(decoded->identity.timeline, 9u);
}

TEST(PositionRecord, AnythingElseIsRefused) {
  const std::string kind = R"({"v":1,"kind":"witness",)";
  const std::string named = kind + R"("system_id":"1","timeline":1,)";
  const std::string lsns = R"("lsn":"0/1","flushed_lsn":"0/1")";
  ASSERT_TRUE(decode_position(named + lsns + "}", kIdentity));
  for (const std::string& value :
       {std::string(), std::string("7"), std::string("{"), std::string(R"({"v":1})"),
        std::string(R"({"v":"1"})"), std::string(R"({"v":1,"v":1})"),
        R"({"v":1,"kind":"other","system_id":"1","timeline":1,)" + lsns + "}",
        kind + R"("system_id":1,"timeline":1,)" + lsns + "}",
        kind + R"("system_id":"1","timeline":-1,)" + lsns + "}",
        named + R"("lsn":"zero","flushed_lsn":"0/1"})", named + R"("lsn":"0/1"})",
        named + lsns + R"(,"tenure":"1"})", named + lsns + R"(,"partial_rows":3})",
        named + lsns + "} x",
        named + lsns + R"(,"retried_letter":3,"retried_numbers":[[3,2]]})",
        named + lsns + R"(,"retried_letter":3,"retried_numbers":[[1,600],[701,1200]]})"}) {
    EXPECT_EQ(refused(value).kind, ErrorKind::configuration) << value;
    EXPECT_THAT(refused(value).hint, HasSubstr("delivery.position_topic")) << value;
  }
}

}  // namespace
}  // namespace outrider
