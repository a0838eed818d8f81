#include "formats/registry/framing_mapper.h"

#include <gtest/gtest.h>

#include "fake_ids.h"

namespace outrider {
namespace {

using namespace std::string_literals;

/// A message's content is its payload; an empty one is a tombstone.
struct PlainMapper final : RecordMapper {
  Result<MapOutcome> map(const Insert&, const RowContext&, MappedRow&) override {
    return MapOutcome::not_outbox;
  }
  Result<MapOutcome> map_message(const LogicalMessage& message, const RowContext&,
                                 MappedRow& row) override {
    row.event.event_type = "Placed";
    row.record.topic = "orders";
    row.record.headers = {{"v", "3"}, {"null", std::nullopt}};
    row.record.value = message.content.empty() ? std::nullopt : std::optional(message.content);
    return MapOutcome::event;
  }
};

class FramingTest : public ::testing::Test {
 protected:
  FramingTest() { config_.framing = Framing::avro; }

  /// The value, or the code or kind of the error.
  std::string framed(std::string_view payload) {
    auto mapper = make_framing_mapper(std::make_unique<PlainMapper>(), config_, ids_);
    if (!mapper) return to_string(mapper.error().kind);
    LogicalMessage message;
    message.content = payload;
    MappedRow row;
    const Result<MapOutcome> outcome = (*mapper)->map_message(message, {}, row);
    return outcome ? std::string(row.record.value.value_or("tombstone")) : outcome.error().code;
  }

  SchemaRegistryConfig config_;
  FakeIds ids_;
};

TEST_F(FramingTest, PutsTheIdBeforeThePayloadAndLeavesATombstone) {
  EXPECT_EQ(framed(""), "tombstone");
  EXPECT_TRUE(ids_.asked.empty());
  EXPECT_EQ(framed("x"), "\0\1\2\3\4x"s);
  EXPECT_EQ(ids_.asked.at(0).subject + " " + ids_.asked.at(0).text, "orders-value latest");
}

TEST_F(FramingTest, ProtobufHasItsMessageIndexes) {
  config_.framing = Framing::protobuf;
  EXPECT_EQ(framed("x"), "\0\1\2\3\4\0x"s);
  config_.message_indexes = "1.0.64";
  EXPECT_EQ(framed("x"), "\0\1\2\3\4\6\2\0\x80\1x"s);
  config_.message_indexes = "${header:v}";
  EXPECT_EQ(framed("x"), "\0\1\2\3\4\2\6x"s);
}

TEST_F(FramingTest, SubjectAndVersionMayComeFromTheEvent) {
  config_.subject = "${topic}-shop.${event_type}";
  config_.version = "${header:v}";
  framed("x");
  EXPECT_EQ(ids_.asked.at(0).subject + " " + ids_.asked.at(0).text, "orders-shop.Placed 3");
  config_.version = "${event_type}";
  EXPECT_EQ(framed("x"), "SCHEMA_INVALID");
  for (const char* absent : {"${header:null}", "${header:other}"}) {
    config_.subject = absent;
    EXPECT_EQ(framed("x"), "NO_SUBJECT");
  }
}

TEST_F(FramingTest, WrongOptionsAreRefusedAtTheStart) {
  for (const char* wrong : {"${topic", "${key}", "${header:}", "0", "-1", ""}) {
    config_.version = wrong;
    EXPECT_EQ(framed("x"), "configuration") << wrong;
  }
  config_.version = "1";
  config_.message_indexes = "1..2";
  EXPECT_EQ(framed("x"), "configuration");
}

}  // namespace
}  // namespace outrider
