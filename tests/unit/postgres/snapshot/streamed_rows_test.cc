#include "postgres/snapshot/streamed_rows.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace outrider {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

/// Its table has the key `n`, which is up to 9 when the slot is made.
class StreamedRowsTest : public ::testing::Test {
 protected:
  using Texts = std::vector<std::string>;

  static PagedTable outbox() {
    PagedTable table;
    table.name = {"public", "outbox"};
    table.columns = {{"n", kInt4Oid},    {"id", kTextOid},           {"payload", kTextOid},
                     {"done", kBoolOid}, {"aggregate_id", kTextOid}, {"event_type", kTextOid}};
    table.key = {0};
    return table;
  }

  static SnapshotProgress progress() {
    SnapshotProgress progress;
    progress.tables = {{"public.outbox", {"9"}}};
    return progress;
  }

  void stream(Texts texts, const RowChange* change = nullptr) {
    texts.resize(relation_.columns.size());
    std::vector<ColumnValue> values;
    for (const std::string& text : texts) values.push_back({ColumnValue::State::text, text});
    ASSERT_TRUE(rows_.add({&relation_, nullptr, values, change}));
  }

  /// The payloads of those that are left of a page.
  Texts left_of(std::vector<Texts> rows) {
    QueryResult page;
    for (Texts& row : rows) {
      row.resize(table_.columns.size());
      page.rows.emplace_back(row.begin(), row.end());
    }
    const Result<std::uint64_t> removed = rows_.remove_from(table_, page);
    EXPECT_EQ(removed, rows.size() - page.rows.size());
    Texts left;
    for (const auto& row : page.rows) left.push_back(row[2].value_or(""));
    return left;
  }

  const PagedTable table_ = outbox();
  Relation relation_{1, table_.name, table_.columns};
  StreamedRows rows_{{table_}, progress(), {}, {}, "/nonexistent"};
};

TEST_F(StreamedRowsTest, ARowIsKnownAlthoughItsBookkeepingHasChanged) {
  stream({"2", "b", "new", "f"});
  EXPECT_THAT(left_of({{"1", "a", "old", "f"}, {"2", "b", "new", "t"}, {"3", "c", "last", "f"}}),
              ElementsAre("old", "last"));
}

TEST_F(StreamedRowsTest, AnotherEventOfTheSameKeyStays) {
  stream({"2", "b", "new"});
  EXPECT_THAT(left_of({{"2", "b", "of a swapped table"}}), ElementsAre("of a swapped table"));
}

TEST_F(StreamedRowsTest, AnUpdateOrAnotherTablesInsertTakesNothingOut) {
  const RowChange update;
  stream({"1", "a", "old"}, &update);
  relation_.name.schema = "other";
  stream({"1", "a", "old"});
  EXPECT_THAT(left_of({{"1", "a", "old"}}), ElementsAre("old"));
}

TEST_F(StreamedRowsTest, APayloadIsNotComparedAcrossAChangeOfItsType) {
  relation_.columns[2].type_oid = kJsonOid;
  stream({"2", "b", "{ }"});
  EXPECT_THAT(left_of({{"2", "b", "{}"}}), IsEmpty());
}

TEST_F(StreamedRowsTest, WithoutTheKeyTheWholeEventIsNeeded) {
  relation_.columns[0].name = "renamed";
  stream({"2", "b", "new"});
  EXPECT_THAT(rows_.unrecognised(), IsEmpty());
  relation_.columns[2].name = "renamed too";
  stream({"3", "c", "unknown"});
  EXPECT_THAT(rows_.unrecognised(), ElementsAre(table_.name));
  EXPECT_THAT(left_of({{"2", "b", "new"}, {"3", "c", "unknown"}}), ElementsAre("unknown"));
}

TEST_F(StreamedRowsTest, GrowingKeysNeedNoFile) {
  for (std::uint64_t n = 10; n < 11 + DigestSet::kMemorySlots / 2; ++n) stream({std::to_string(n)});
}

}  // namespace
}  // namespace outrider
