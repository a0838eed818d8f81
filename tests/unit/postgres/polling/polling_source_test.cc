#include "postgres/polling/polling_source.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>

#include "postgres/polling/polling_letters.h"
#include "support/cpp/deadline_loop.h"
#include "support/cpp/fake_postgres.h"
#include "support/cpp/polled_answers.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;

constexpr int kBatchRows = 3;

/// The outbox table. Row n lies at (0,n), and its id is n.
class OutboxModel {
 public:
  struct Row {
    int number = 0;
    bool acknowledged = false;  ///< By the sink; set by the test.
    bool processed = false;
    int attempts = 0;
    int locked_by = 0;
    char uncommitted = 0;  ///< The quote around its place in the marks, which tells their kind.
  };
  std::deque<Row> rows;
  bool pooled = false;
  std::string name = "public.outbox";

  void add(int count) {
    while (count-- > 0) rows.push_back({static_cast<int>(rows.size()) + 1});
  }
  Row& row(int number) { return rows.at(static_cast<std::size_t>(number - 1)); }
  bool drained() const { return std::ranges::none_of(rows, waits); }

  void unlock(int session) {
    for (Row& each : rows) {
      if (each.locked_by != session) continue;
      each.locked_by = 0;
      each.uncommitted = 0;
    }
  }

  Answer run(const FakeStatement& statement) {
    if (statement.has("AS may_mark"))
      return {polling_fact_rows(pooled ? -1 : statement.session), {}};
    if (statement.has("key_position")) return {polled_column_rows(shipped_polled_columns()), {}};
    if (statement.has("relname) AS name")) return rows_answer({"name"}, {{name}});
    if (statement.has("AS by_log")) {
      return rows_answer({"work", "by_log", "dead", "next_retry_ms"},
                         {{drained() ? "f" : "t", "f", "0", std::nullopt}});
    }
    if (statement.has("AS last_error")) return refused_rows();
    if (statement.has("WITH again") || statement.has("WITH gone")) return command(statement);
    write_marks(statement);
    if (statement.has("; COMMIT") || statement.sql.starts_with("COMMIT")) commit_marks();
    if (statement.has("; COMMIT") || statement.sql.starts_with("COMMIT") ||
        statement.sql == "ROLLBACK") {
      unlock(statement.session);
    }
    if (statement.sql == next_part_sql()) return fetch(statement.session, kPartRows);
    return statement.has("AS found") ? take(statement) : Answer{};
  }

 private:
  static bool waits(const Row& row) { return !row.processed && row.attempts == 0; }
  static std::size_t number_behind(const std::string& sql, std::string_view word) {
    return std::stoul(sql.substr(sql.rfind(word) + word.size()));
  }

  Answer take(const FakeStatement& statement) {
    // As if batch_bytes_max ended a batch there.
    const char* before_limit = statement.has("DECLARE") ? "'outrider.rows_max', (" : "LIMIT";
    const auto limit = std::min<std::size_t>(number_behind(statement.sql, before_limit), 2'500);
    cursor_.clear();
    for (const Row& each : rows) {
      if (waits(each) && cursor_.size() < limit) cursor_.push_back(each.number);
    }
    return fetch(statement.session,
                 statement.has("FETCH") ? number_behind(statement.sql, "FETCH") : limit);
  }

  Answer fetch(int session, std::size_t count) {
    std::vector<int> taken;
    for (; !cursor_.empty() && taken.size() < count; cursor_.pop_front()) {
      taken.push_back(cursor_.front());
      EXPECT_EQ(std::exchange(row(taken.back()).locked_by, session), 0)
          << "an earlier transaction is still open";
    }
    return {taken_rows("public.outbox", taken), {}};
  }

  void write_marks(const FakeStatement& statement) {
    const std::string& sql = statement.sql;
    for (auto at = sql.find("(0,"); at != std::string::npos; at = sql.find("(0,", at + 1)) {
      const char quote = sql[at - 1];
      if (quote != '"' && quote != '\'') continue;
      Row& each = row(std::stoi(sql.substr(at + 3, 8)));
      EXPECT_EQ(each.locked_by, statement.session) << "row " << each.number << " is not locked";
      EXPECT_EQ(each.acknowledged, quote == '"') << "row " << each.number;
      EXPECT_EQ(std::exchange(each.uncommitted, quote), 0) << "row " << each.number;
    }
  }

  void commit_marks() {
    for (Row& each : rows) {
      each.processed = each.processed || each.uncommitted == '"';
      each.attempts += each.uncommitted == '\'' ? 1 : 0;
    }
  }

  Answer refused_rows() const {
    Answer answer = rows_answer({"number", "event_id", "event_type", "aggregate_id", "raw_row",
                                 "attempts", "since", "retry_after", "last_error"},
                                {});
    for (const Row& each : rows) {
      if (each.processed || each.attempts == 0) continue;
      answer.rows.rows.push_back({std::to_string(each.number), "", "", "", "", "1", "", "", ""});
    }
    return answer;
  }

  Answer command(const FakeStatement& statement) {
    int count = 0;
    for (Row& each : rows) {
      const bool meant = statement.has("ANY ('{\"" + std::to_string(each.number) + "\"}'");
      if (!meant || each.processed || each.attempts == 0) continue;
      ++count;
      each.processed = statement.has("WITH gone");
      each.attempts = 0;
    }
    return rows_answer({"count"}, {{std::to_string(count)}});
  }

  std::deque<int> cursor_;
};

/// The source with a stand-in for the core, whose sink acknowledges `rows_a_turn`.
struct PollingRig {
  explicit PollingRig(FakePostgres& fake, OnPublished on_success = OnPublished::mark,
                      std::int64_t batch_rows = kBatchRows)
      : server(fake) {
    PipelineConfig config;
    config.source.mode = SourceMode::polling;
    config.source.polling.batch_rows_max = batch_rows;
    config.source.polling.on_success = on_success;
    source = std::move(*PollingSource::create(
        DeadlineLoop::events(), config, {}, [](const SourceNote&) {}, server.connector()));
    server.handler = [this](const FakeStatement& statement) { return model.run(statement); };
    server.on_disconnect = [this](int session) { model.unlock(session); };
    loop.turn = [this] { turn(); };
    loop.deadline = [this] {
      return source->has_buffered() || can_acknowledge() ? MonoTime{} : source->deadline();
    };
    source->set_reading(true);
    source->open(std::nullopt, loop.now);
  }
  ~PollingRig() { server.on_disconnect = nullptr; }

  bool can_acknowledge() const { return !in_flight.empty() && acknowledgements_left > 0; }

  void turn() {
    Result<> done = source->drive(loop.now);
    for (Change change; done && source->next(change, loop.now).value();) take(change);
    for (int i = 0; i < rows_a_turn && done && can_acknowledge(); ++i) done = acknowledge();
    if (!done) {
      errors.push_back(done.error());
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
      in_flight.emplace_back(std::stoi(std::string(insert->values[0].text)), Commit{});
    } else if (const auto* commit = std::get_if<Commit>(&change)) {
      in_flight.back().second = *commit;
    } else if (std::holds_alternative<StreamEnd>(change)) {
      ended = true;
      source->close();
    }
  }

  Result<> acknowledge() {
    const auto [number, commit] = in_flight.front();
    in_flight.pop_front();
    --acknowledgements_left;
    if (number == poison) {
      source->refuse(commit.commit_lsn, "too_large: no", false);
    } else if (!std::exchange(model.row(number).acknowledged, true)) {
      arrived.push_back(number);
    }
    flushed = commit.commit_end_lsn;
    return source->send_status({*flushed, *flushed}, loop.now);
  }

  ::testing::AssertionResult drains() {
    return loop.run_until([this] {
      return model.drained() && source->caught_up() && source->deadline() > loop.now.mono;
    });
  }

  FakePostgres& server;
  OutboxModel model;
  DeadlineLoop loop;
  std::unique_ptr<PollingSource> source;
  std::deque<std::pair<int, Commit>> in_flight;
  std::optional<Lsn> flushed;
  std::vector<int> arrived;  ///< Without repetitions.
  std::vector<Error> errors;
  int poison = 0;
  int rows_a_turn = 1;
  int acknowledgements_left = 1'000;
  bool ended = false;
};

void drain_with_a_poison_row(FakePostgres& server, OnPublished on_success, bool pooled) {
  PollingRig rig(server, on_success);
  rig.model.pooled = pooled;
  rig.model.add(7);
  rig.poison = 5;
  ASSERT_TRUE(rig.drains());
  rig.model.add(1);
  server.notify();
  ASSERT_TRUE(rig.drains());
  EXPECT_THAT(rig.arrived, ElementsAre(1, 2, 3, 4, 6, 7, 8));
  EXPECT_FALSE(rig.model.row(5).processed);
  EXPECT_EQ(rig.model.row(5).attempts, 1);
  EXPECT_EQ(rig.errors.size(), server.was_cut() ? 1U : 0U);
}

TEST(PollingSourceCutConnection, AllRowsArriveInOrderAndAreMarkedOnlyWhenAcknowledged) {
  const auto statements = for_each_cut(
      [](FakePostgres& server) { drain_with_a_poison_row(server, OnPublished::mark, false); });
  for (const char* part : {"LISTEN", "AS by_log", "; COMMIT; BEGIN", "ROLLBACK"}) {
    EXPECT_TRUE(std::ranges::any_of(statements, [&](auto& each) { return each.has(part); }))
        << part;
  }
}

TEST(PollingSourceCutConnection, TheSameWhenBatchesComeInParts) {
  const auto statements = for_each_cut([](FakePostgres& server) {
    PollingRig rig(server, OnPublished::mark, kAutomatic);
    rig.model.add(3'600);
    rig.poison = 2'100;
    rig.rows_a_turn = 100;
    rig.acknowledgements_left = 10'000;
    ASSERT_TRUE(rig.drains());
    EXPECT_EQ(rig.arrived.size(), 3'599U);
    EXPECT_TRUE(std::ranges::is_sorted(rig.arrived));
    EXPECT_EQ(rig.model.row(2'100).attempts, 1);
  });
  const auto marks_a_part = [](auto& each) { return each.has("AS marked") && !each.has("COMMIT"); };
  EXPECT_GE(std::ranges::count_if(statements, marks_a_part), 2);
  EXPECT_EQ(std::ranges::count(statements, next_part_sql(), &FakeStatement::sql), 2);
}

TEST(PollingSourceCutConnection, TheSameWhenDeletingBehindAPooler) {
  const auto statements = for_each_cut(
      [](FakePostgres& server) { drain_with_a_poison_row(server, OnPublished::remove, true); });
  EXPECT_TRUE(std::ranges::none_of(statements, [](auto& each) { return each.has("LISTEN"); }));
}

TEST(PollingSourceCutConnection, AnOverdueBatchIsGivenBackExceptForItsAcknowledgedRows) {
  for_each_cut([](FakePostgres& server) {
    PollingRig rig(server);
    rig.model.add(3);
    rig.acknowledgements_left = 1;
    ASSERT_TRUE(rig.loop.run_until(
        [&] { return !rig.errors.empty() && rig.errors.back().code == "HELD_TOO_LONG"; }));
    rig.acknowledgements_left = 1'000;
    ASSERT_TRUE(rig.drains());
    EXPECT_THAT(rig.arrived, ElementsAre(1, 2, 3));
  });
}

TEST(PollingSource, AnOverdueBatchMarksASettledRowBehindOneThatIsNot) {
  FakePostgres server;
  PollingRig rig(server);
  rig.model.add(3);
  rig.acknowledgements_left = 0;
  ASSERT_TRUE(rig.loop.run_until([&] { return rig.in_flight.size() == 3; }));
  rig.model.row(2).acknowledged = true;
  rig.source->learn_settled_from(
      [second = rig.in_flight[1].second.commit_lsn](Lsn row) { return row == second; });
  rig.model.name = "renamed.outbox";
  ASSERT_TRUE(rig.loop.run_until([&] { return rig.model.row(2).processed; }));
  EXPECT_FALSE(rig.model.row(1).processed || rig.model.row(3).processed);
  EXPECT_TRUE(std::ranges::any_of(server.statements(),
                                  [](auto& each) { return each.has("UPDATE renamed.outbox o"); }));
}

TEST(PollingSourceCutConnection, AStopMarksOnlyWhatWasAcknowledged) {
  for_each_cut([](FakePostgres& server) {
    PollingRig rig(server);
    rig.model.add(3);
    rig.acknowledgements_left = 2;
    ASSERT_TRUE(rig.loop.run_until([&] { return rig.arrived.size() == 2; }));
    const std::size_t errors = rig.errors.size();
    rig.source->finish();
    ASSERT_TRUE(rig.loop.run_until([&] { return rig.ended || rig.errors.size() > errors; }));
    EXPECT_TRUE(!rig.ended || rig.model.row(2).processed);
    EXPECT_FALSE(rig.model.row(3).processed);
  });
}

TEST(PollingSourceCutConnection, ABatchWhoseLocksAreLostComesAgain) {
  for (int acknowledged = 0; acknowledged < kBatchRows; ++acknowledged) {
    FakePostgres server;
    PollingRig rig(server);
    rig.model.add(4);
    rig.acknowledgements_left = acknowledged;
    ASSERT_TRUE(
        rig.loop.run_until([&] { return !rig.in_flight.empty() && !rig.can_acknowledge(); }));
    server.drop_connections();
    rig.acknowledgements_left = 1'000;
    ASSERT_TRUE(rig.drains());
    EXPECT_THAT(rig.arrived, ElementsAre(1, 2, 3, 4));
  }
}

TEST(PollingSource, ANotificationEndsThePause) {
  FakePostgres server;
  PollingRig rig(server);
  ASSERT_TRUE(rig.drains());
  rig.model.add(1);
  rig.turn();
  EXPECT_EQ(rig.model.row(1).locked_by, 0);
  server.notify();
  rig.turn();
  EXPECT_NE(rig.model.row(1).locked_by, 0);
}

TEST(PollingLettersCutConnection, EachCommandIsCarriedOutInOrder) {
  for_each_cut([](FakePostgres& server) {
    FakePostgres source_server;
    PollingRig rig(source_server);
    ASSERT_TRUE(rig.drains());
    rig.model.add(3);
    for (OutboxModel::Row& row : rig.model.rows) row.attempts = 1;
    server.handler = source_server.handler;
    PollingLetters letters(DeadlineLoop::events(), *rig.source, server.connector());
    rig.loop.turn = [&] { EXPECT_TRUE(letters.drive(rig.loop.now)); };
    rig.loop.deadline = [&] { return letters.deadline(); };

    letters.discard(1, rig.loop.now);
    ASSERT_TRUE(rig.loop.run_until([&] { return letters.unresolved() == 0; }));
    EXPECT_TRUE(rig.model.row(1).processed);
    DeadLetterFilter second;
    second.numbers = {2};
    ASSERT_TRUE(letters.start_retry(second));
    letters.fetch({}, 0, 10, rig.loop.now);
    std::optional<std::vector<StoredLetter>> fetched;
    ASSERT_TRUE(rig.loop.run_until([&] { return (fetched = letters.take_fetched()).has_value(); }));
    ASSERT_EQ(fetched->size(), 1U);
    EXPECT_EQ(fetched->front().number, 3);
    EXPECT_FALSE(rig.model.row(2).processed);
    EXPECT_FALSE(letters.retrying());
    EXPECT_FALSE(letters.trouble());
  });
}

}  // namespace
}  // namespace outrider
