#include "postgres/preflight/platform.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

ServerFacts run_by(Platform platform) {
  ServerFacts facts;
  facts.platform = platform;
  facts.cluster_name = "main";
  facts.database = "shop";
  return facts;
}

TEST(Platform, EachHasItsOwnWayToTurnLogicalDecodingOn) {
  const auto hint = [](Platform platform) {
    return setting_hint(run_by(platform), {"wal_level", "logical"}).text();
  };
  EXPECT_EQ(hint(Platform::plain),
            "run ALTER SYSTEM SET wal_level = 'logical' and restart PostgreSQL");
  EXPECT_EQ(
      hint(Platform::patroni),
      "run patronictl edit-config main --force --pg wal_level=logical and restart PostgreSQL");
  EXPECT_EQ(hint(Platform::rds),
            "set rds.logical_replication to 1 in the parameter group and restart PostgreSQL");
  EXPECT_EQ(hint(Platform::cloud_sql),
            "set cloudsql.logical_decoding to on in the instance's flags and restart PostgreSQL");
  EXPECT_EQ(hint(Platform::azure),
            "set wal_level to logical in the server parameters and restart PostgreSQL");
}

TEST(Platform, OnlyAStatementIsOfferedAsSql) {
  const auto fix = [](Platform platform) {
    return setting_hint(run_by(platform), {"wal_level", "logical"}).error({}, "").fix;
  };
  EXPECT_EQ(fix(Platform::plain), "ALTER SYSTEM SET wal_level = 'logical'");
  EXPECT_EQ(fix(Platform::patroni), "");
  EXPECT_EQ(fix(Platform::rds), "");
}

TEST(Platform, NamesStayTextInCommands) {
  ServerFacts facts = run_by(Platform::patroni);
  facts.cluster_name = "a; b";
  facts.database = "it's \"$(x)\"";
  EXPECT_EQ(patroni_keep_slot_command(facts, "s", "pgoutput"),
            R"sh(patronictl edit-config 'a; b' --force --set 'slots.s={type: logical, )sh"
            R"sh(database: "it'\''s \"$(x)\"", plugin: pgoutput}')sh");
  facts.database = "my db";
  EXPECT_EQ(make_failover_slot_command(facts, "s"),
            R"sh(psql -d 'dbname='\''my db'\'' replication=database' )sh"
            R"sh(-c 'ALTER_REPLICATION_SLOT s (FAILOVER true)')sh");
}

}  // namespace
}  // namespace outrider
