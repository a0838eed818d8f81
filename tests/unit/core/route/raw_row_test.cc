#include "core/route/raw_row.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

const std::string kBytes("a\nb \0c", 6);

TEST(RawRow, BringsARowBackWithAnyBytesAndItsAnnotations) {
  const Relation relation{3, {"pub lic", "out\nbox"}, {{"id", kUuidOid}, {"x y", kTextOid}}};
  const std::vector<ColumnValue> values = {{ColumnValue::State::text, kBytes}, {}};
  const QualifiedName root{"r", "t"};
  const std::vector<RecordHeader> annotations = {{"a b", kBytes}, {"n", std::nullopt}};
  auto row = RawRow::decode(encode_raw_row(Insert{&relation, &root, values}, annotations));
  ASSERT_TRUE(row) << describe(row.error());
  EXPECT_FALSE((*row)->message().has_value());
  const Insert insert = (*row)->insert(9);
  EXPECT_EQ(insert.relation->name, relation.name);
  EXPECT_EQ(insert.relation->columns, relation.columns);
  EXPECT_EQ(*insert.root, root);
  ASSERT_EQ(insert.values.size(), 2U);
  EXPECT_EQ(insert.values[0].text, kBytes);
  EXPECT_EQ(insert.values[1].state, ColumnValue::State::null);
  ASSERT_EQ((*row)->annotations().size(), 2U);
  EXPECT_EQ((*row)->annotations()[0].name, "a b");
  EXPECT_EQ((*row)->annotations()[0].value, kBytes);
  EXPECT_FALSE((*row)->annotations()[1].value.has_value());
}

TEST(RawRow, BringsAMessageBackWithAnyBytes) {
  for (const bool transactional : {true, false}) {
    const LogicalMessage message{transactional, Lsn::from_wire(0x1000002A0), "shop", kBytes};
    auto row =
        RawRow::decode(encode_raw_row(message, std::vector<RecordHeader>{{"actor", "anna"}}));
    ASSERT_TRUE(row) << describe(row.error());
    ASSERT_TRUE((*row)->message().has_value());
    EXPECT_EQ((*row)->message()->transactional, transactional);
    EXPECT_EQ((*row)->message()->lsn, message.lsn);
    EXPECT_EQ((*row)->message()->prefix, "shop");
    EXPECT_EQ((*row)->message()->content, kBytes);
    EXPECT_EQ((*row)->annotations().size(), 1U);
  }
}

TEST(RawRow, RefusesWhatWasCutOrChanged) {
  const std::string whole = encode_raw_row(LogicalMessage{true, Lsn::from_wire(42), "shop", "{}"},
                                           std::vector<RecordHeader>{{"actor", "anna"}});
  for (std::size_t size = 0; size < whole.size(); ++size) {
    const auto cut = RawRow::decode(whole.substr(0, size));
    // Without its last part it is a whole message without annotations.
    EXPECT_TRUE(!cut || whole.substr(size).starts_with("header ")) << size;
  }
  EXPECT_FALSE(RawRow::decode(whole + "x"));
  EXPECT_FALSE(RawRow::decode("outrider-row 1\nmessage x 1 1\na\nb\n"));
}

}  // namespace
}  // namespace outrider
