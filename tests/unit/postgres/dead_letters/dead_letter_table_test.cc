#include "postgres/dead_letters/dead_letter_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

#include "postgres/client/binary_values.h"
#include "postgres/dead_letters/dead_letter_facts.h"
#include "support/cpp/deadline_loop.h"
#include "support/cpp/fake_postgres.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

/// outrider.dead_letters. A row's commit position serves as its number and as its sequence.
class TableModel {
 public:
  struct Row {
    int attempts = 1;
    std::string last_outcome;
  };
  std::map<std::int64_t, Row> rows;
  bool drops_inserts = false;

  Answer run(const FakeStatement& statement) {
    if (statement.sql == dead_letter_facts_sql()) {
      facts_read_by_ = statement.session;
      return rows_answer(
          {"standby", "read_only", "database", "role", "has_schema", "has_version", "has_table",
           "is_logged", "schema.USAGE", "v.SELECT", "d.SELECT", "d.INSERT", "d.DELETE", "d.UPDATE",
           "has_discards"},
          {{"f", "f", "shop", "relay", "t", "t", "t", "t", "t", "t", "t", "t", "t", "t", "f"}});
    }
    if (statement.sql == dead_letter_version_sql()) {
      validated_by_ = facts_read_by_;
      return rows_answer({"version"}, {{std::to_string(kDeadLetterSchemaVersion)}});
    }
    EXPECT_EQ(statement.session, validated_by_) << "the table is used before it is validated";
    if (statement.has("INSERT INTO")) return insert(statement);
    if (statement.has("AS wanted")) return count_missing(statement);
    if (statement.has("DELETE FROM")) return remove(statement);
    if (statement.sql.starts_with("UPDATE")) return refuse(statement);
    if (statement.has("DISTINCT ON (parked_key")) {
      return rows_answer({"parked_key", "commit_lsn", "index_in_transaction", "topic"},
                         {{"parked", binary_int8(1), binary_int8(0), "t"}});
    }
    if (statement.has("GROUP BY reason")) {
      return rows_answer(
          {"reason", "letters", "oldest", "waiting", "waiting_since"},
          {{"refused", binary_int8(std::ssize(rows)), std::nullopt, binary_int8(0), std::nullopt}});
    }
    EXPECT_TRUE(statement.has("AS fitting")) << statement.sql;
    return fetch();
  }

 private:
  /// The parameter is one number, or an array with a length before each.
  static std::vector<std::int64_t> numbers_at(const FakeStatement& statement,
                                              std::size_t parameter) {
    const std::string bytes = statement.parameters.at(parameter).value();
    if (const std::optional<std::int64_t> only = read_int8(bytes)) return {*only};
    std::vector<std::int64_t> numbers;
    for (std::size_t at = 24; at < bytes.size(); at += 12) {
      numbers.push_back(read_int8(bytes.substr(at, 8)).value());
    }
    return numbers;
  }

  Answer insert(const FakeStatement& statement) {
    std::int64_t stored = 0;
    for (const std::int64_t number : numbers_at(statement, 3)) {
      if (drops_inserts) break;
      const bool is_new = rows.try_emplace(number).second;
      EXPECT_TRUE(is_new || statement.has("DO NOTHING"));
      stored += is_new ? 1 : 0;
    }
    return rows_answer({"letters"}, {{binary_int8(stored)}});
  }

  Answer count_missing(const FakeStatement& statement) const {
    std::int64_t missing = 0;
    for (const std::int64_t number : numbers_at(statement, 2)) {
      missing += rows.contains(number) ? 0 : 1;
    }
    return rows_answer({"letters"}, {{binary_int8(missing)}});
  }

  Answer remove(const FakeStatement& statement) {
    if (statement.has("WITH numbered")) {
      constexpr std::string_view kNumber = "WHERE number = ANY ('{";
      rows.erase(std::stoll(statement.sql.substr(statement.sql.find(kNumber) + kNumber.size())));
      return {};
    }
    constexpr std::size_t kArrayHeader = 20;
    const std::string array = statement.parameters.at(2).value();
    for (std::size_t at = kArrayHeader + 4; at < array.size(); at += 12) {
      rows.erase(read_int8(array.substr(at, 8)).value());
    }
    return {};
  }

  Answer refuse(const FakeStatement& statement) {
    Row& row = rows.at(numbers_at(statement, 2).at(0));
    const std::string token = statement.parameters.at(3).value();
    if (row.last_outcome != token || !statement.has("last_outcome IS DISTINCT FROM")) {
      row = {row.attempts + 1, token};
    }
    return {};
  }

  Answer fetch() const {
    Answer answer =
        rows_answer({"number",      "commit_lsn",   "attempts",     "index_in_transaction",
                     "commit_time", "timestamp_ms", "header_names", "header_values",
                     "table_name",  "event_id",     "event_type",   "aggregate_id",
                     "mapped",      "topic",        "partition",    "key",
                     "payload",     "raw_row",      "reason",       "parked_key",
                     "code",        "message",      "last_failure", "retry_after",
                     "xid"},
                    {});
    for (const auto& [number, row] : rows) {
      answer.rows.rows.push_back({binary_int8(number), binary_int8(number),
                                  binary_int4(row.attempts), binary_int8(0), binary_int8(0),
                                  binary_int8(0), binary_bytea_array({}), binary_bytea_array({})});
      answer.rows.rows.back().resize(answer.rows.columns.size());
    }
    return answer;
  }

  int facts_read_by_ = 0;
  int validated_by_ = 0;
};

struct TableRig {
  static void ignore(const SourceNote&) {}

  explicit TableRig(FakePostgres& server)
      : table(DeadlineLoop::events(), {}, ignore, server.connector()) {
    server.handler = [this](const FakeStatement& statement) {
      return intercept && statement.has(intercepted) ? intercept() : model.run(statement);
    };
    loop.deadline = [this] { return table.deadline(); };
    loop.turn = [this] {
      if (Result<> driven = table.drive(loop.now); !driven) error = driven.error();
      for (std::uint64_t sequence = 0; table.next_stored(sequence);) {
        EXPECT_TRUE(model.rows.contains(static_cast<std::int64_t>(sequence)))
            << sequence << " is reported durable and was not committed";
        reported.push_back(sequence);
      }
    };
    table.open({}, loop.now);
  }

  ::testing::AssertionResult ready() {
    return loop.run_until([this] { return table.ready(); });
  }
  ::testing::AssertionResult reports(std::size_t count) {
    return loop.run_until([this, count] { return reported.size() >= count; });
  }
  void store(std::uint64_t number) {
    DeadLetter letter;
    letter.row.commit_lsn = Lsn::from_wire(number);
    EXPECT_EQ(table.store(letter, number, loop.now).value(), ProduceStatus::accepted);
  }

  TableModel model;
  std::string intercepted;  ///< Statements with this text go to `intercept`, if that is set.
  std::function<std::optional<Answer>()> intercept;
  DeadlineLoop loop;
  DeadLetterTable table;
  std::vector<std::uint64_t> reported;
  std::optional<Error> error;
};

TEST(DeadLetterTableCutConnection, EachIsStoredOnceAndReportedOnlyWhenCommitted) {
  const auto statements = for_each_cut([](FakePostgres& server) {
    TableRig rig(server);
    rig.model.rows[4] = {};  // Stored before a crash, and refused again now.
    ASSERT_TRUE(rig.ready());
    ASSERT_EQ(rig.table.parked_keys().size(), 1U);
    rig.store(1);
    rig.store(2);
    ASSERT_TRUE(rig.reports(2));
    rig.store(3);
    rig.store(4);
    ASSERT_TRUE(rig.reports(4));
    rig.table.read_again(rig.loop.now);
    ASSERT_TRUE(rig.ready());
    ASSERT_TRUE(rig.loop.run_until([&] { return rig.table.summary().has_value(); }));
    EXPECT_THAT(rig.reported, ElementsAre(1, 2, 3, 4));
    EXPECT_EQ(rig.table.summary()->letters, 4U);
    EXPECT_EQ(rig.table.waiting_letters(), 0U);
    EXPECT_FALSE(rig.table.trouble());
    EXPECT_FALSE(rig.error);
  });
  EXPECT_TRUE(std::ranges::any_of(statements, [](auto& each) { return each.has("AS wanted"); }));
}

TEST(DeadLetterTableCutConnection, OutcomesCountOnceAndPrecedeALaterFetch) {
  for_each_cut([](FakePostgres& server) {
    TableRig rig(server);
    rig.model.rows = {{1, {}}, {2, {}}, {3, {}}, {4, {}}, {5, {}}};
    ASSERT_TRUE(rig.ready());
    rig.table.resolve({1, false, "CODE", "refused again", 1s}, rig.loop.now);
    rig.table.resolve({2, true, "", "", 0s, {Lsn::from_wire(2), 0}, true, {2}}, rig.loop.now);
    rig.table.discard(3, rig.loop.now);
    rig.table.discard(4, rig.loop.now);
    rig.table.fetch({}, 0, 10, rig.loop.now);
    ASSERT_TRUE(rig.loop.run_until([&] { return rig.table.unresolved() == 0; }));
    EXPECT_EQ(rig.model.rows.size(), 2U);
    std::optional<std::vector<StoredLetter>> fetched;
    ASSERT_TRUE(
        rig.loop.run_until([&] { return (fetched = rig.table.take_fetched()).has_value(); }));
    ASSERT_EQ(fetched->size(), 2U);
    EXPECT_EQ(fetched->front().attempts, 2U);
    EXPECT_EQ(fetched->back().number, 5);
    EXPECT_EQ(fetched->back().attempts, 1U);
    EXPECT_FALSE(rig.error);
  });
}

TEST(DeadLetterTable, AnInsertThatATriggerDropsIsNeverReported) {
  FakePostgres server;
  TableRig rig(server);
  rig.model.drops_inserts = true;
  ASSERT_TRUE(rig.ready());
  rig.store(1);
  ASSERT_TRUE(rig.loop.run_until([&] { return rig.error.has_value(); }));
  EXPECT_EQ(rig.error->kind, ErrorKind::configuration);
  EXPECT_TRUE(rig.reported.empty());
}

TEST(DeadLetterTable, AFullDiskIsRetriedInTheSessionAndAStandbyInANewOne) {
  for (const auto& [sqlstate, connects] : {std::pair("53100", 1U), std::pair("25006", 2U)}) {
    FakePostgres server;
    TableRig rig(server);
    rig.intercepted = "INSERT INTO";
    rig.intercept = [code = sqlstate] { return error_answer(code); };
    ASSERT_TRUE(rig.ready());
    rig.store(1);
    ASSERT_TRUE(rig.loop.run_until([&] { return rig.table.trouble().has_value(); }));
    EXPECT_GT(rig.table.deadline(), rig.loop.now.mono);
    rig.intercept = nullptr;
    ASSERT_TRUE(rig.reports(1));
    EXPECT_EQ(server.connects(), connects);
    EXPECT_FALSE(rig.error);
  }
}

TEST(DeadLetterTable, ASlowStatementIsNamedThenGivenUp) {
  FakePostgres server;
  TableRig rig(server);
  rig.intercepted = "INSERT INTO";
  rig.intercept = [] { return std::nullopt; };
  ASSERT_TRUE(rig.ready());
  rig.store(1);
  const MonoTime began = rig.loop.now.mono;
  const auto seconds = [&] { return (rig.loop.now.mono - began) / 1s; };
  ASSERT_TRUE(rig.loop.run_until([&] { return rig.table.trouble().has_value(); }));
  EXPECT_THAT(describe(rig.table.trouble()), HasSubstr("has not answered"));
  EXPECT_EQ(seconds(), 10);
  ASSERT_TRUE(rig.loop.run_until([&] { return rig.table.reconnects() == 1; }));
  EXPECT_EQ(seconds(), 60);
  rig.intercept = nullptr;
  EXPECT_TRUE(rig.reports(1));
}

TEST(DeadLetterTable, ARefusedLoginIsReportedAndRetriedWithBackoff) {
  FakePostgres server;
  TableRig rig(server);
  ASSERT_TRUE(rig.ready());
  server.refuse_connections = Error{ErrorKind::configuration, "wrong password", "", "28P01"};
  server.drop_connections();
  rig.store(1);
  ASSERT_TRUE(rig.loop.run_until([&] { return rig.error.has_value(); }));
  EXPECT_EQ(rig.error->kind, ErrorKind::configuration);
  EXPECT_GT(rig.table.deadline(), rig.loop.now.mono);
  server.refuse_connections.reset();
  EXPECT_TRUE(rig.reports(1));
  EXPECT_FALSE(rig.table.trouble());
}

}  // namespace
}  // namespace outrider
