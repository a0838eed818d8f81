// The converter's options. Its bytes and schemas are compared with the real converter's in
// tests/e2e/schema_registry.
#include "formats/debezium/connect/avro_converter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../../registry/fake_ids.h"
#include "formats/debezium/connect/converter_factory.h"

namespace outrider::avro_converter_test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

const std::string kPackage = "io.confluent.kafka.serializers.subject.";

class AvroConverterTest : public ::testing::Test {
 protected:
  /// Converts the record shop.Order {`field`: 1}; gives its bytes, or the error.
  std::string convert(const DebeziumProperties& options, const char* field = "n",
                      Converter::Role role = Converter::Role::value) {
    DebeziumProperties properties = {{"c", std::string(kAvroConverter)}};
    for (const auto& [name, value] : options) properties["c." + name] = value;
    auto converter = make_converter(properties, "c", role, ids_);
    if (!converter) return describe(converter.error());
    ConnectSchema number;
    number.type = ConnectType::int32;
    auto record = std::make_shared<ConnectSchema>();
    record->type = ConnectType::structure;
    record->name = "shop.Order";
    record->fields = {{field, std::make_shared<const ConnectSchema>(number)}};
    (*converter)->set_topic("orders");
    const auto bytes = (*converter)->convert(record, {ConnectStruct{record, {ConnectValue{1}}}});
    return bytes ? std::string(bytes->value_or("null")) : describe(bytes.error());
  }

  const FakeIds::Asked& asked() const { return ids_.asked.at(ids_.asked.size() - 1); }

  FakeIds ids_;
};

TEST_F(AvroConverterTest, RegistersOrLooksUp) {
  EXPECT_EQ(convert({}), std::string("\0\1\2\3\4\2", 6));
  EXPECT_EQ(asked().kind, SchemaQuestion::Kind::register_schema);
  EXPECT_FALSE(asked().normalize);
  convert({{"auto.register.schemas", "false"}, {"normalize.schemas", "true"}});
  EXPECT_EQ(asked().kind, SchemaQuestion::Kind::look_up);
  EXPECT_TRUE(asked().normalize);
}

TEST_F(AvroConverterTest, EachSideHasItsOwnStrategy) {
  const DebeziumProperties both = {
      {"key.subject.name.strategy", kPackage + "RecordNameStrategy"},
      {"value.subject.name.strategy", kPackage + "TopicRecordNameStrategy"}};
  convert(both);
  EXPECT_EQ(asked().subject, "orders-shop.Order");
  convert(both, "n", Converter::Role::key);
  EXPECT_EQ(asked().subject, "shop.Order");
  convert({}, "n", Converter::Role::key);
  EXPECT_EQ(asked().subject, "orders-key");
}

TEST_F(AvroConverterTest, OptionsShapeTheSchema) {
  EXPECT_THAT(convert({}, "secret-1"),
              AllOf(HasSubstr("SCHEMA_INVALID"), Not(HasSubstr("secret"))));
  EXPECT_TRUE(ids_.asked.empty());
  convert({{"scrub.invalid.names", "true"}, {"connect.meta.data", "false"}}, "a-b");
  EXPECT_EQ(asked().text, R"({"type":"record","name":"Order","namespace":"shop",)"
                          R"("fields":[{"name":"a_b","type":"int"}]})");
}

TEST_F(AvroConverterTest, RefusesByName) {
  EXPECT_THAT(convert({{"value.subject.name.strategy", "my.Own"}}), HasSubstr("my.Own"));
  EXPECT_THAT(convert({{"auto.register.schemas", "false"}, {"use.latest.version", "true"}}),
              HasSubstr("c.use.latest.version"));
  EXPECT_THAT(convert({{"auto.register.schemas", "false"}, {"use.schema.id", "4"}}),
              HasSubstr("c.use.schema.id"));
  EXPECT_THAT(convert({}, "n", Converter::Role::header), HasSubstr("not known here"));
}

}  // namespace
}  // namespace outrider::avro_converter_test
