#include "postgres/schema/new_tables.h"

#include <gtest/gtest.h>

#include "postgres/client/embedded_sql.h"

namespace outrider {
namespace {

TEST(NewTables, AreThoseThatEndUpLogged) {
  const auto tables = tables_created_by(
      "CREATE UNLOGGED TABLE IF NOT EXISTS s.log (\n  a int\n);\n"
      "CREATE UNLOGGED TABLE IF NOT EXISTS s.version (\n  a int  -- A comment.\n);\n"
      "CREATE TABLE IF NOT EXISTS s.rows (\n  n  bigint GENERATED ALWAYS AS IDENTITY,\n  b "
      "text\n);\n"
      "ALTER TABLE s.version SET LOGGED;\n");
  ASSERT_EQ(tables.size(), 2U);
  EXPECT_EQ(tables[0].name, (QualifiedName{"s", "version"}));
  EXPECT_EQ(tables[0].columns, "a int");
  EXPECT_EQ(tables[1].columns, "n bigint GENERATED ALWAYS AS IDENTITY, b text");
  EXPECT_EQ(tables[1].identity_column, "n");
}

TEST(NewTables, OfAShippedFileHoldNoPlaceholder) {
  const QualifiedName outbox{"shop", "events"};
  for (const char* file : {"outbox_table_simple", "outbox_table_debezium"}) {
    EXPECT_TRUE(tables_created_by(sql_file_text(file)).empty());
    const auto tables = tables_created_by(sql_file_text(file), outbox);
    ASSERT_EQ(tables.size(), 1U);
    EXPECT_EQ(tables[0].name, outbox);
    EXPECT_EQ(tables[0].columns.find('%'), std::string::npos);
  }
}

TEST(NewTables, AnyCutOfAShippedFileCanBeRead) {
  const std::string_view text = sql_file_text("dead_letters");
  for (std::size_t size = 0; size <= text.size(); ++size) {
    EXPECT_LE(tables_created_by(text.substr(0, size)).size(), 2U);
  }
  EXPECT_EQ(tables_created_by(text).size(), 2U);
}

}  // namespace
}  // namespace outrider
