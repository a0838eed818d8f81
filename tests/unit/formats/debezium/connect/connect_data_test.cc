#include "formats/debezium/connect_data.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

ConnectSchema text_schema() {
  ConnectSchema schema;
  schema.parameters = {{"scale", "2"}, {"precision", "10"}};
  schema.default_value = std::make_shared<ConnectValue>(ConnectValue{std::string("x")});
  return schema;
}

ConnectSchemaPtr table_schema() {
  ConnectSchema schema;
  schema.type = ConnectType::structure;
  schema.fields = {{"id", std::make_shared<ConnectSchema>()},
                   {"payload", std::make_shared<ConnectSchema>(text_schema())}};
  return std::make_shared<ConnectSchema>(schema);
}

TEST(ConnectData, ComparesSchemasByValue) {
  ConnectSchema other = text_schema();
  std::swap(other.parameters[0], other.parameters[1]);
  EXPECT_EQ(text_schema(), other);
  other.default_value = std::make_shared<ConnectValue>();
  EXPECT_NE(text_schema(), other);
  EXPECT_EQ(*table_schema(), *table_schema());
  EXPECT_TRUE(equal_schemas(table_schema(), table_schema()));
  EXPECT_FALSE(equal_schemas(table_schema(), nullptr));
  EXPECT_TRUE(equal_schemas(nullptr, nullptr));
}

TEST(ConnectData, FindsFieldsByName) {
  EXPECT_EQ(table_schema()->find("payload"), 1U);
  EXPECT_EQ(table_schema()->find("Payload"), std::nullopt);
}

TEST(ConnectData, ComparesNestedValues) {
  const ConnectStruct one{table_schema(), {{std::int32_t{1}}, {}}};
  ConnectStruct two{table_schema(), {{std::int32_t{1}}, {}}};
  EXPECT_EQ(ConnectValue{one}, ConnectValue{two});
  two.values[0] = {std::int64_t{1}};
  EXPECT_NE(ConnectValue{one}, ConnectValue{two});
  EXPECT_TRUE(one.values[1].is_null());
}

}  // namespace
}  // namespace outrider
