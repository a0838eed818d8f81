// The polling source over several tables; polling_source_test.cc has the single one.
#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <map>

#include "base/text.h"
#include "postgres/polling/polling_letters.h"
#include "postgres/polling/polling_source.h"
#include "support/cpp/deadline_loop.h"
#include "support/cpp/fake_postgres.h"
#include "support/cpp/polled_answers.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr int kTenantBatchRows = 2;

/// The tables SCHEMA.outbox. Row n of each lies at (0,n), and its id is n.
class TenantsModel {
 public:
  struct Row {
    int number = 0;
    bool acknowledged = false;
    bool processed = false;
    bool dead = false;
  };
  struct Tenant {
    int oid = 0;
    std::deque<Row> rows = {};
    bool granted = true;
    bool has_payload = true;
    std::string error = {};        ///< The SQLSTATE of every statement that reads the table.
    std::string marks_error = {};  ///< That of its marks.
  };
  std::map<std::string, Tenant> tenants;
  std::function<void(const std::string& schema)> after_look;

  Tenant& add(const std::string& schema, int rows) {
    Tenant& tenant = tenants.try_emplace(schema, Tenant{++oids_}).first->second;
    while (rows-- > 0) tenant.rows.push_back({static_cast<int>(tenant.rows.size()) + 1});
    return tenant;
  }
  bool drained(const std::string& schema) const {
    return std::ranges::none_of(tenants.at(schema).rows, waits);
  }
  void end_transaction() { aborted_ = false; }

  Answer run(const FakeStatement& statement) {
    if (statement.sql == "ROLLBACK") end_transaction();
    EXPECT_FALSE(aborted_) << "a failed transaction is still open";
    if (statement.has("AS granted")) return listing(statement.session);
    if (statement.has("AS all_in_ours") || statement.has("AS has_peers")) return {};
    const std::vector<std::string> schemas = schemas_in(statement.sql);
    for (const std::string& schema : schemas) {
      const std::string error = tenants.contains(schema) ? tenants[schema].error : "42P01";
      if (!error.empty()) return refuse(statement, error);
    }
    if (schemas.empty()) return {};
    if (statement.has("AS pending")) return survey(schemas);
    Tenant& tenant = tenants[schemas.front()];
    if (statement.has("AS may_mark")) return {polling_fact_rows(0), {}};
    if (statement.has("key_position")) return columns(tenant);
    if (statement.has("AS by_log")) {
      Answer answer = look(tenant);
      if (after_look) after_look(schemas.front());
      return answer;
    }
    if (statement.has("AS found")) return take(schemas.front(), tenant);
    if (statement.has("AS last_error")) return dead_rows(statement, tenant);
    return statement.has("WITH marked") ? mark(statement, tenant) : command(statement, tenant);
  }

 private:
  static bool waits(const Row& row) { return !row.processed && !row.dead; }
  static int letter_number(const Tenant& tenant, const Row& row) {
    return 10 * row.number + tenant.oid;
  }

  /// The schemas are called t_SOMETHING, and a statement may name one several times.
  static std::vector<std::string> schemas_in(const std::string& sql) {
    std::vector<std::string> schemas;
    for (std::size_t at = sql.find("t_", 1); at != std::string::npos; at = sql.find("t_", at + 1)) {
      if (sql[at - 1] != ' ' && sql[at - 1] != '\'') continue;
      const std::string name = sql.substr(at, sql.find_first_of(".'", at) - at);
      if (schemas.empty() || schemas.back() != name) schemas.push_back(name);
    }
    return schemas;
  }

  Answer refuse(const FakeStatement& statement, const std::string& sqlstate) {
    aborted_ = statement.has("BEGIN") || statement.has("COMMIT");
    return error_answer(sqlstate);
  }

  Answer listing(int session) const {
    Answer answer = rows_answer({"pid", "recovery", "role", "schema_name", "table_name", "oid",
                                 "version", "granted", "ancestors"},
                                {});
    for (const auto& [schema, tenant] : tenants) {
      answer.rows.rows.push_back({std::to_string(session), "f", "relay", schema, "outbox",
                                  std::to_string(tenant.oid), "1", tenant.granted ? "t" : "f", ""});
    }
    if (tenants.empty()) {
      answer.rows.rows.emplace_back(answer.rows.columns.size()).front() = std::to_string(session);
    }
    return answer;
  }

  Answer survey(const std::vector<std::string>& schemas) {
    std::string pending;
    for (const std::string& schema : schemas) {
      pending += std::ranges::all_of(tenants[schema].rows, &Row::processed) ? 'f' : 't';
    }
    return rows_answer({"pending", "by_log"}, {{pending, "f"}});
  }

  static Answer columns(const Tenant& tenant) {
    std::vector<ColumnTraits> columns = shipped_polled_columns();
    if (!tenant.has_payload)
      std::ranges::find(columns, "payload", &ColumnTraits::name)->name = "remark";
    return {polled_column_rows(columns), {}};
  }

  static Answer look(const Tenant& tenant) {
    const auto dead =
        std::ranges::count_if(tenant.rows, [](Row row) { return row.dead && !row.processed; });
    return rows_answer({"work", "by_log", "dead", "next_retry_ms"},
                       {{std::ranges::any_of(tenant.rows, waits) ? "t" : "f", "f",
                         std::to_string(dead), std::nullopt}});
  }

  static Answer take(const std::string& schema, const Tenant& tenant) {
    std::vector<int> taken;
    for (const Row& row : tenant.rows) {
      if (waits(row) && std::ssize(taken) < kTenantBatchRows) taken.push_back(row.number);
    }
    return {taken_rows(schema + ".outbox", taken), {}};
  }

  Answer mark(const FakeStatement& statement, Tenant& tenant) {
    if (!tenant.marks_error.empty()) return refuse(statement, tenant.marks_error);
    for (Row& row : tenant.rows) {
      if (!statement.has(fmt::format("\"(0,{})\"", row.number))) continue;
      EXPECT_TRUE(row.acknowledged) << "row " << row.number << " of table " << tenant.oid;
      row.processed = true;
    }
    return {};
  }

  static Answer dead_rows(const FakeStatement& statement, const Tenant& tenant) {
    const int after = std::stoi(statement.sql.substr(statement.sql.rfind(" > ") + 3));
    Answer answer = rows_answer({"number", "event_id", "event_type", "aggregate_id", "raw_row",
                                 "attempts", "since", "retry_after", "last_error"},
                                {});
    for (const Row& row : tenant.rows) {
      const int number = letter_number(tenant, row);
      if (!row.dead || row.processed || number <= after) continue;
      answer.rows.rows.push_back({std::to_string(number), "", "", "", "", "1", "", "", ""});
    }
    return answer;
  }

  static Answer command(const FakeStatement& statement, Tenant& tenant) {
    int count = 0;
    for (Row& row : tenant.rows) {
      if (!row.dead || row.processed) continue;
      if (statement.has("WITH again")) {
        row.dead = false;
        ++count;
      } else if (statement.has(fmt::format("ANY ('{{\"{}\"}}'", letter_number(tenant, row)))) {
        row.processed = true;
      }
    }
    return rows_answer({"count"}, {{std::to_string(count)}});
  }

  int oids_ = 0;
  bool aborted_ = false;
};

/// The source with a stand-in for the core, whose sink acknowledges one row a turn.
struct TenantsRig {
  explicit TenantsRig(FakePostgres& fake) : server(fake) {
    PipelineConfig config;
    config.outbox.tables = {"t_*.outbox"};
    config.source.mode = SourceMode::polling;
    config.source.polling.batch_rows_max = kTenantBatchRows;
    const auto note = [this](const SourceNote& line) {
      if (line.level != LogLevel::info) warnings.push_back(line.message);
    };
    source = std::move(
        *PollingSource::create(DeadlineLoop::events(), config, {}, note, server.connector()));
    server.handler = [this](const FakeStatement& statement) { return model.run(statement); };
    server.on_disconnect = [this](int) { model.end_transaction(); };
    loop.turn = [this] { turn(); };
    loop.deadline = [this] {
      return source->has_buffered() || !in_flight.empty() ? MonoTime{} : source->deadline();
    };
    source->set_reading(true);
    source->open(std::nullopt, loop.now);
  }
  ~TenantsRig() { server.on_disconnect = nullptr; }

  void turn() {
    Result<> done = source->drive(loop.now);
    for (Change change; done && source->next(change, loop.now).value();) take(change);
    if (done && !in_flight.empty()) done = acknowledge();
    if (!done) {
      ++errors;
      EXPECT_EQ(done.error().kind, ErrorKind::transient) << describe(done.error());
      in_flight.clear();
      source->close();
      source->open(flushed, loop.now);
    }
  }

  void take(Change& change) {
    if (auto* start = std::get_if<StreamStart>(&change)) {
      std::optional<StoredPosition> stored;
      EXPECT_TRUE(source->join(stored, *start, flushed.value_or(Lsn())));
      flushed = start->confirmed_flush_lsn;
    } else if (const auto* insert = std::get_if<Insert>(&change)) {
      in_flight.push_back(
          {insert->relation->name.schema, std::stoi(std::string(insert->values[0].text)), {}});
    } else if (const auto* commit = std::get_if<Commit>(&change)) {
      in_flight.back().end = commit->commit_end_lsn;
    }
  }

  Result<> acknowledge() {
    const Sent sent = in_flight.front();
    in_flight.pop_front();
    ++records;
    auto& row = model.tenants.at(sent.schema).rows.at(static_cast<std::size_t>(sent.number - 1));
    if (!std::exchange(row.acknowledged, true)) {
      arrived[sent.schema].push_back(sent.number);
      turns += sent.schema.back();
    }
    flushed = sent.end;
    return source->send_status({*flushed, *flushed}, loop.now);
  }

  ::testing::AssertionResult drains(const std::string& schema) {
    return loop.run_until([&] { return model.drained(schema); });
  }
  ::testing::AssertionResult rests() {
    return loop.run_until(
        [&] { return source->caught_up() && source->deadline() > loop.now.mono; });
  }
  ::testing::AssertionResult runs_for(std::chrono::seconds time) {
    return loop.run_until([this, end = loop.now.mono + time] { return loop.now.mono >= end; });
  }
  ::testing::AssertionResult has_problems(std::size_t count) {
    return loop.run_until([&] { return source->table_problems().size() == count; });
  }

  struct Sent {
    std::string schema;
    int number = 0;
    Lsn end;
  };
  FakePostgres& server;
  TenantsModel model;
  DeadlineLoop loop;
  std::unique_ptr<PollingSource> source;
  std::deque<Sent> in_flight;
  std::optional<Lsn> flushed;
  std::map<std::string, std::vector<int>> arrived;  ///< Without repetitions.
  std::string turns;                                ///< The last letter of each one's schema.
  int records = 0;                                  ///< With repetitions.
  int errors = 0;
  std::vector<std::string> warnings;
};

TEST(PollingTablesCutConnection, TenantsComeAndGoWithoutAWarning) {
  const auto statements = for_each_cut([](FakePostgres& server) {
    TenantsRig rig(server);
    ASSERT_TRUE(rig.rests());
    EXPECT_THAT(std::exchange(rig.warnings, {}), ElementsAre(HasSubstr("no table matches")));
    rig.model.add("t_a", 3);
    rig.model.add("t_b", 1);
    ASSERT_TRUE(rig.drains("t_a") && rig.drains("t_b") && rig.runs_for(6s));
    rig.model.tenants.erase("t_a");
    rig.model.add("t_b", 2);
    rig.model.add("t_c", 1);
    server.notify();
    ASSERT_TRUE(rig.drains("t_b") && rig.drains("t_c") && rig.runs_for(6s));
    EXPECT_THAT(rig.arrived["t_a"], ElementsAre(1, 2, 3));
    EXPECT_THAT(rig.arrived["t_b"], ElementsAre(1, 2, 3));
    EXPECT_EQ(rig.source->tables().all().size(), 2U);
    EXPECT_THAT(rig.warnings, IsEmpty());
    EXPECT_LE(rig.errors, server.was_cut() ? 1 : 0);
  });
  for (const char* part : {"LISTEN", "AS granted", "AS pending", "EXPLAIN UPDATE", "WITH marked"}) {
    EXPECT_TRUE(std::ranges::any_of(statements, [&](auto& each) { return each.has(part); }))
        << part;
  }
}

TEST(PollingTablesCutConnection, AFaultyTableIsNamedOnceHoldsUpNobodyAndIsRetried) {
  for_each_cut([](FakePostgres& server) {
    TenantsRig rig(server);
    rig.model.add("t_a", 1).granted = false;
    rig.model.add("t_b", 1).has_payload = false;
    rig.model.add("t_c", 3);
    ASSERT_TRUE(rig.drains("t_c") && rig.has_problems(2) && rig.runs_for(3s));
    EXPECT_THAT(rig.source->table_problems()[0].hint, HasSubstr("UPDATE ON t_a.outbox TO relay"));
    EXPECT_THAT(rig.source->table_problems()[1].message, HasSubstr("t_b.outbox"));
    EXPECT_TRUE(rig.rests());
    rig.model.tenants["t_a"].granted = rig.model.tenants["t_b"].has_payload = true;
    ASSERT_TRUE(rig.drains("t_a") && rig.drains("t_b") && rig.has_problems(0));
    EXPECT_EQ(rig.warnings.size(), 2U);
  });
}

TEST(PollingTablesCutConnection, ALockIsAProblemOnlyOnceItLasts) {
  for_each_cut([](FakePostgres& server) {
    TenantsRig rig(server);
    rig.model.add("t_a", 0);
    rig.model.add("t_b", 0);
    ASSERT_TRUE(rig.rests());
    rig.model.add("t_a", 1).error = "55P03";
    rig.model.add("t_b", 1);
    server.notify(std::to_string(rig.model.tenants["t_a"].oid));
    ASSERT_TRUE(rig.drains("t_b"));
    EXPECT_THAT(rig.warnings, IsEmpty());
    ASSERT_TRUE(rig.has_problems(1));
    rig.model.tenants["t_a"].error.clear();
    ASSERT_TRUE(rig.drains("t_a") && rig.has_problems(0));
  });
}

TEST(PollingTables, RowsThatCannotBeMarkedAreNotPublishedAgainAndAgain) {
  FakePostgres server;
  TenantsRig rig(server);
  rig.model.add("t_a", 1).marks_error = "P0001";
  rig.model.add("t_b", 1);
  ASSERT_TRUE(rig.drains("t_b") && rig.has_problems(1) && rig.runs_for(100s));
  EXPECT_THAT(rig.source->table_problems()[0].hint, HasSubstr("restart the relay"));
  EXPECT_EQ(rig.records, 2);
  EXPECT_EQ(rig.errors, 0);
}

TEST(PollingTables, ATableThatIsDroppedWithADeadRowIsReported) {
  FakePostgres server;
  TenantsRig rig(server);
  rig.model.add("t_a", 1).rows.front().dead = true;
  ASSERT_TRUE(rig.rests());
  rig.model.tenants.erase("t_a");
  ASSERT_TRUE(rig.runs_for(6s));
  EXPECT_THAT(rig.warnings,
              ElementsAre(HasSubstr("had unpublished rows"), HasSubstr("no table matches")));
}

TEST(PollingTables, AnErrorOfTheServerIsChargedToNoTable) {
  FakePostgres server;
  TenantsRig rig(server);
  rig.model.add("t_a", 1).error = "53200";
  ASSERT_TRUE(rig.loop.run_until([&] { return rig.errors == 3; }));
  EXPECT_THAT(rig.source->table_problems(), IsEmpty());
}

TEST(PollingTables, TablesWithABacklogTakeTurns) {
  FakePostgres server;
  TenantsRig rig(server);
  rig.model.add("t_a", 8);
  rig.model.add("t_b", 4);
  rig.model.add("t_c", 1);
  ASSERT_TRUE(rig.drains("t_a"));
  EXPECT_EQ(rig.turns, "aabbcaabbaaaa");
}

TEST(PollingTables, IdleTablesShareAStatementAndANotificationWakesOne) {
  FakePostgres server;
  TenantsRig rig(server);
  for (std::size_t i = 0; i < 3 * TableRotation::kSurveyedMax; ++i) {
    rig.model.add(fmt::format("t_{}", i), 0);
  }
  ASSERT_TRUE(rig.rests() && rig.runs_for(1s));
  const auto sent_since = [&](std::size_t from, const char* part) {
    return std::count_if(server.statements().begin() + static_cast<std::ptrdiff_t>(from),
                         server.statements().end(), [&](auto& each) { return each.has(part); });
  };
  const std::size_t idle = server.statements().size();
  const MonoTime before = rig.source->empty_at();
  ASSERT_TRUE(rig.loop.run_until([&] { return rig.source->empty_at() > before + 2s; }));
  EXPECT_EQ(sent_since(idle, "AS pending"), 3);
  EXPECT_EQ(sent_since(idle, "AS work"), 0);

  const std::size_t notified = server.statements().size();
  server.notify(std::to_string(rig.model.add("t_50", 1).oid));
  ASSERT_TRUE(rig.drains("t_50"));
  EXPECT_EQ(sent_since(notified, "AS pending"), 0);
  EXPECT_EQ(sent_since(notified, "AS found"), 1);
}

TEST(PollingTables, ANotificationThatComesWithAnEmptyCheckWakesItsTable) {
  FakePostgres server;
  TenantsRig rig(server);
  rig.model.add("t_a", 0);
  ASSERT_TRUE(rig.rests());
  rig.model.add("t_b", 0);
  rig.model.after_look = [&](const std::string& schema) {
    if (schema == "t_b" && rig.model.tenants[schema].rows.empty()) {
      server.notify(std::to_string(rig.model.add(schema, 1).oid));
    }
  };
  ASSERT_TRUE(rig.loop.run_until([&] { return !rig.model.tenants["t_b"].rows.empty(); }));
  const auto notified = std::ssize(server.statements());
  ASSERT_TRUE(rig.drains("t_b"));
  EXPECT_TRUE(std::none_of(server.statements().begin() + notified, server.statements().end(),
                           [](auto& each) { return each.has("AS pending") && each.has("t_b"); }));
}

TEST(PollingTables, ManyProblemsMakeFewWarnings) {
  FakePostgres server;
  TenantsRig rig(server);
  for (int i = 0; i < 100; ++i) rig.model.add(fmt::format("t_{}", i), 0).granted = false;
  ASSERT_TRUE(rig.has_problems(100) && rig.runs_for(100s));
  EXPECT_EQ(std::ssize(rig.warnings), TableRotation::kNotesMax + 1);
}

TEST(PollingTablesCutConnection, DeadLetterCommandsReachEveryTableThatIsLeft) {
  for_each_cut([](FakePostgres& server) {
    FakePostgres source_server;
    TenantsRig rig(source_server);
    for (const char* schema : {"t_a", "t_b", "t_c"}) {
      for (TenantsModel::Row& row : rig.model.add(schema, 2).rows) row.dead = true;
    }
    ASSERT_TRUE(rig.rests());
    EXPECT_EQ(rig.source->tables().dead_rows(), 6U);
    rig.model.tenants.erase("t_c");
    server.handler = source_server.handler;
    PollingLetters letters(DeadlineLoop::events(), *rig.source, server.connector());
    rig.loop.turn = [&] { EXPECT_TRUE(letters.drive(rig.loop.now)); };
    rig.loop.deadline = [&] { return letters.deadline(); };
    const auto page_after = [&](std::int64_t after) {
      letters.fetch({}, after, 3, rig.loop.now);
      std::optional<std::vector<StoredLetter>> page;
      EXPECT_TRUE(rig.loop.run_until([&] { return (page = letters.take_fetched()).has_value(); }));
      return join(page.value(), " ", [](const StoredLetter& letter) {
        return fmt::format("{}:{}", letter.table, letter.number);
      });
    };

    EXPECT_EQ(page_after(0), "t_a.outbox:11 t_b.outbox:12 t_a.outbox:21");
    letters.discard(12, rig.loop.now);
    EXPECT_EQ(page_after(21), "t_b.outbox:22");
    EXPECT_TRUE(rig.model.tenants["t_b"].rows[0].processed);
    ASSERT_TRUE(letters.start_retry({}));
    ASSERT_TRUE(rig.loop.run_until([&] { return !letters.retrying(); }));
    EXPECT_EQ(page_after(0), "");
    EXPECT_FALSE(rig.model.tenants["t_a"].rows[0].processed);
    EXPECT_TRUE(server.was_cut() || letters.retried() == 3);
  });
}

}  // namespace
}  // namespace outrider
