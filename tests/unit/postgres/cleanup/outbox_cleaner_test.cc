#include "postgres/cleanup/outbox_cleaner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "core/route/outbox_layout.h"
#include "support/cpp/deadline_loop.h"
#include "support/cpp/fake_postgres.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

constexpr char kLatestRow[] = "2026-01-01 00:00:00+00";

/// The cleaner, a slot that lags behind each mark, and a table of one old partition with 130 pages.
class CleanupRig {
 public:
  CleanupRig(FakePostgres& server, CleanupMethod method, SourceMode mode = SourceMode::wal)
      : polls_(mode == SourceMode::polling) {
    PipelineConfig config;
    config.cleanup.retention_ms = 1'000;
    config.cleanup.method = method;
    config.source.mode = mode;
    const auto note = [this](const SourceNote& line) {
      warnings += line.level == LogLevel::warn ? 1 : 0;
      log += line.message;
      for (const auto& [name, value] : line.fields) log += " " + value;
    };
    const auto connector = [&server](EventLoop&, const ConnectionOptions& options) {
      EXPECT_TRUE(options.pin_settings);
      EXPECT_THAT(pin_settings_sql(options), HasSubstr("('lock_timeout', '1000')"));
      return server.connection();
    };
    cleaner.emplace(DeadlineLoop::events(), config, *CleanupSql::create(config), DsnProvider(),
                    note, polls_ ? std::nullopt : std::optional(CleanedSlot()), connector);
    server.handler = [this](const FakeStatement& statement) { return run(statement); };
    loop.deadline = [this] { return cleaner->deadline(); };
    loop.turn = [this] { turn(); };
    turn();
  }

  ::testing::AssertionResult ends_a_round() {
    const MonoTime before = cleaner->counts().round_ended;
    return loop.run_until([&] { return cleaner->counts().round_ended != before; });
  }

  DeadlineLoop loop;
  std::optional<OutboxCleaner> cleaner;
  std::set<int> full_ranges = {0, 64, 128};  ///< By first page; ten old rows each.
  bool dropped = false;
  std::set<std::string> missing_days = {"2026-02-01", "2026-02-02"};
  std::string refusal;  ///< SQLSTATE of every delete and drop.
  int marks = 0;
  int warnings = 0;
  std::string log;

 private:
  /// What one session has read, each after the one before.
  struct Guards {
    bool facts = false;
    Lsn mark = Lsn::max();
  };

  void turn() {
    if (loop.now.mono >= marked_at_ + 300ms) confirmed_ = wal_end_;
    cleaner->drive(loop.now, confirmed_);
  }

  Answer run(const FakeStatement& statement) {
    EXPECT_TRUE(statement.sql.starts_with("SET TRANSACTION ISOLATION LEVEL READ COMMITTED"));
    EXPECT_TRUE(statement.has("row_security = off"));
    Guards& guards = guards_[statement.session];
    if (statement.has("AS may_delete")) {
      guards = {true};
      return facts();
    }
    EXPECT_TRUE(guards.facts) << statement.sql;
    if (statement.has("pg_replication_slots")) return {};
    if (statement.has("AS oldest_ms")) return look();
    if (statement.has(CleanupSql::horizon())) {
      guards = {true};
      return rows_answer({"xid"}, {{std::to_string(++xid_)}});
    }
    if (statement.has(CleanupSql::wal_end())) {
      ++marks;
      marked_at_ = loop.now.mono;
      guards.mark = wal_end_ = Lsn::from_wire(wal_end_.to_wire() + 100);
      return rows_answer({"lsn"}, {{wal_end_.to_string()}});
    }
    return statement.has("DELETE FROM") || statement.has("DROP TABLE") ? remove(statement, guards)
                                                                       : days(statement);
  }

  Answer look() const {
    Answer answer =
        rows_answer({"range", "rows", "oldest_ms", "unknown", "undated", "unselected"}, {});
    for (int page = 0; page < 130; ++page) {
      const bool full = full_ranges.contains(page / 64 * 64);
      answer.rows.rows.push_back({std::to_string(page), full ? "1" : "0", "0", "0", "0", "0"});
    }
    return answer;
  }

  Answer remove(const FakeStatement& statement, const Guards& guards) {
    EXPECT_THAT(statement.sql, HasSubstr("o.processed_at) BETWEEN 86400"));
    EXPECT_TRUE(polls_ || confirmed_ >= guards.mark);
    if (!refusal.empty()) return error_answer(refusal);
    if (statement.has("DROP TABLE")) {
      EXPECT_FALSE(std::exchange(dropped, true));
      return {};
    }
    const std::size_t ranges = std::erase_if(full_ranges, [&](int page) {
      return statement.has(">= '(" + std::to_string(page) + ",0)'");
    });
    return rows_answer({"removed", "due"}, {{std::to_string(10 * ranges), std::nullopt}});
  }

  Answer days(const FakeStatement& statement) {
    if (statement.has("ATTACH PARTITION")) {
      EXPECT_EQ(std::erase_if(missing_days, [&](auto& day) { return statement.has(day); }), 1U);
      return {};
    }
    Answer answer = rows_answer({"begins", "ends", "name"}, {});
    for (const std::string& day : missing_days) {
      answer.rows.rows.push_back({day + " 00:00:00", day + " 12:00:00", "outbox_" + day});
    }
    return answer;
  }

  Answer facts() const {
    return rows_answer(
        {"number",    "recovery",       "may_delete",    "may_own",     "owner",
         "time_type", "has_processed0", "by_time",       "leaf",        "pages",
         "leaf_oid",  "cutoff",         "is_default",    "is_young",    "ends_at",
         "is_over",   "through_root",   "has_receipts",  "table_oid",   "now_ms",
         "file",      "writes",         "time_number",   "column_list", "relhastriggers",
         "deletes",   "has_owners",     "has_processed1"},
        {{"0",          "f",
          "t",          "t",
          "app",        std::to_string(kTimestamptzOid),
          "t",          "t",
          "public.old", "130",
          "16400",      "",
          "f",          "f",
          kLatestRow,   dropped ? "f" : "t",
          "f",          "f",
          "16390",      "1000000",
          "16400",      "0",
          "6",          "",
          "f",          "0",
          "f",          "t"}});
  }

  const bool polls_;
  std::map<int, Guards> guards_;
  int xid_ = 1'000;
  Lsn wal_end_ = Lsn::from_wire(100);
  Lsn confirmed_ = wal_end_;
  MonoTime marked_at_{};
};

TEST(OutboxCleanerCutConnection, DeletesOnlyBehindAConfirmedMarkOfTheSameSession) {
  for (const SourceMode mode : {SourceMode::wal, SourceMode::polling}) {
    const auto statements = for_each_cut([mode](FakePostgres& server) {
      CleanupRig rig(server, CleanupMethod::rows, mode);
      ASSERT_TRUE(rig.ends_a_round());
      EXPECT_TRUE(rig.full_ranges.empty());
      ASSERT_TRUE(rig.ends_a_round());
      EXPECT_LE(rig.cleaner->counts().removed_rows, 30U);
      EXPECT_EQ(rig.warnings, server.was_cut() ? 1 : 0);
    });
    EXPECT_EQ(statements.size(), mode == SourceMode::wal ? 16U : 12U);
  }
}

TEST(OutboxCleanerCutConnection, DropsAndCreatesEachPartitionOnce) {
  for_each_cut([](FakePostgres& server) {
    CleanupRig rig(server, CleanupMethod::drop_partitions);
    ASSERT_TRUE(rig.ends_a_round());
    EXPECT_TRUE(rig.dropped);
    EXPECT_TRUE(rig.missing_days.empty());
    EXPECT_EQ(rig.warnings, server.was_cut() ? 1 : 0);
  });
}

TEST(OutboxCleaner, ALockOrAnUnpublishedRowOnlyPostponesTheChange) {
  for (const auto& [method, sqlstate] :
       {std::pair(CleanupMethod::rows, "55P03"), std::pair(CleanupMethod::drop_partitions, "55P03"),
        std::pair(CleanupMethod::drop_partitions, +CleanupSql::kNotPublished)}) {
    FakePostgres server;
    CleanupRig rig(server, method);
    rig.refusal = sqlstate;
    ASSERT_TRUE(rig.ends_a_round());
    EXPECT_EQ(rig.cleaner->counts().removed_rows + rig.cleaner->counts().ended_partitions, 0U);
    EXPECT_EQ(rig.warnings, 0);
    ASSERT_EQ(rig.cleaner->obstacles().size(), 1U);
    EXPECT_STREQ(to_string(rig.cleaner->obstacles().front().reason),
                 rig.refusal == "55P03" ? "lock" : "not_known_published");
  }
}

TEST(OutboxCleaner, AnotherErrorEndsTheRoundAndIsLoggedOnce) {
  FakePostgres server;
  CleanupRig rig(server, CleanupMethod::rows);
  rig.refusal = "42501";
  ASSERT_TRUE(rig.loop.run_until([&] { return server.connects() == 3; }));
  EXPECT_EQ(rig.warnings, 1);
}

TEST(OutboxCleaner, AnUnfitTableOrServerIsNamedAndNothingIsDropped) {
  struct Unfit {
    SourceMode mode;
    std::string fact;  ///< The flag that is reversed. Without one, the table is missing.
    const char* words;
  };
  for (const Unfit& unfit : {Unfit{SourceMode::wal, "recovery", "the server is a standby"},
                             Unfit{SourceMode::wal, "may_own", "may not change the partitions"},
                             Unfit{SourceMode::wal, "by_time", "is not partitioned by"},
                             Unfit{SourceMode::wal, "", "does not exist"},
                             Unfit{SourceMode::polling, "", "does not exist"},
                             Unfit{SourceMode::polling, "has_processed0", "has no column"}}) {
    FakePostgres server;
    CleanupRig rig(server, CleanupMethod::drop_partitions, unfit.mode);
    server.handler = [&unfit, usual = server.handler](const FakeStatement& statement) {
      Answer answer = usual(statement).value_or(Answer());
      if (!statement.has("AS may_delete")) return answer;
      QueryResult& facts = answer.rows;
      for (std::size_t i = 0; i < facts.columns.size(); ++i) {
        if (facts.columns[i] == unfit.fact) facts.rows[0][i] = facts.rows[0][i] == "t" ? "f" : "t";
      }
      return unfit.fact.empty() ? Answer() : answer;
    };
    server.drop_connections();  // The first session has asked for the facts already.
    ASSERT_EQ(server.statements().size(), 1U);
    ASSERT_TRUE(rig.loop.run_until([&] { return server.connects() == 4; })) << unfit.words;
    EXPECT_THAT(rig.log, HasSubstr(unfit.words));
    EXPECT_FALSE(rig.dropped);
  }
}

TEST(OutboxCleaner, AMarkIsDroppedWhenTheRelayStandsBy) {
  FakePostgres server;
  CleanupRig rig(server, CleanupMethod::rows);
  ASSERT_TRUE(rig.loop.run_until([&] { return rig.cleaner->counts().removed_rows == 10; }));
  rig.cleaner->drive(rig.loop.now, std::nullopt);
  EXPECT_FALSE(rig.cleaner->deadline());
  rig.loop.turn();
  ASSERT_TRUE(rig.loop.run_until([&] { return rig.marks == 2; }));
  EXPECT_THAT(rig.full_ranges, ElementsAre(64, 128));
  EXPECT_TRUE(rig.ends_a_round());
}

TEST(OutboxCleaner, ItsIdleConnectionCannotWakeTheLoop) {
  FakePostgres server;
  CleanupRig rig(server, CleanupMethod::rows);
  ASSERT_TRUE(rig.ends_a_round());
  EXPECT_TRUE(server.rests(1));
  server.drop_connections();
  EXPECT_TRUE(rig.ends_a_round());
  EXPECT_EQ(rig.warnings, 1);
}

}  // namespace
}  // namespace outrider
