// Taking and reading a snapshot, with the connection cut at each of its statements.
#include "postgres/snapshot/snapshot_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "postgres/snapshot/table_source.h"
#include "support/cpp/fake_postgres.h"

namespace outrider {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

/// Table "a" with the keys 1 to 5 and table "b" with 1 to 3, in pages of two rows.
class FakeTables {
 public:
  explicit FakeTables(FakePostgres& server) : server_(server) {
    server.handler = [this](const FakeStatement& statement) { return answer(statement); };
  }

  /// With every optional statement: table facts and a condition.
  std::unique_ptr<SnapshotReader> reader() {
    const auto condition = [](const PagedTable&) -> Result<std::vector<std::string>> {
      return std::vector<std::string>{"wanted"};
    };
    return std::make_unique<SnapshotReader>(
        server_.connection(), std::vector<QualifiedName>{{"public", "a"}, {"public", "b"}},
        condition, true);
  }

  bool truncated_at_first_page = false;
  bool count_times_out = false;

 private:
  /// The one-digit key that follows `before`.
  static int key_after(const FakeStatement& statement, std::string_view before) {
    const std::size_t at = statement.sql.find(before);
    return at == std::string::npos ? 0 : statement.sql[at + before.size()] - '0';
  }

  Answer answer(const FakeStatement& statement) {
    if (statement.has("AS key_position")) {
      return rows_answer({"number", "partitioned", "listed_children", "readable", "attname",
                          "atttypid", "atttypmod", "key_position", "cache"},
                         {{"0", "f", "", "t", "id", "23", "-1", "1", ""},
                          {"1", "f", "", "t", "id", "23", "-1", "1", ""}});
    }
    EXPECT_EQ(statement.single, statement.has("wanted")) << statement.sql;
    if (statement.has("asked(place") || statement.has("EXPLAIN")) return {};
    if (statement.has("BEGIN ISOLATION LEVEL REPEATABLE READ")) {
      snapshot_in_ = statement.session;
      truncated_ = false;
    }
    EXPECT_EQ(statement.session, snapshot_in_) << "outside a snapshot: " << statement.sql;
    if (statement.has("AS pid")) {
      return rows_answer({"at", "pid", "lsn"},
                         {{"1000", std::to_string(statement.session), "0/10"}});
    }
    if (statement.has("AS intact")) {
      const char* const intact = truncated_ ? "f" : "t";
      Answer marks =
          rows_answer({"number", "newest", "files", "known", "intact", "has_members"},
                      {{"0", "7", "8", "8", intact, "f"}, {"1", "7", "8", "8", intact, "f"}});
      marks.rows.rows.resize(statement.has("(1, 'public'") ? 2 : 1);
      return marks;
    }
    return read(statement);
  }

  Answer read(const FakeStatement& statement) {
    if (statement.has("AS k0")) {
      return rows_answer({"k0"}, {{statement.has("FROM public.a") ? "5" : "3"}});
    }
    const int after = key_after(statement, " > ('");
    const int until = key_after(statement, " <= ('");
    if (statement.has("AS count")) {
      return count_times_out ? error_answer("57014")
                             : rows_answer({"count"}, {{std::to_string(until - after)}});
    }
    if (!statement.has("SELECT c0")) return {};
    Answer page = rows_answer({"c0"}, {});
    truncated_ = truncated_at_first_page;
    for (int key = after + 1; !truncated_ && key <= std::min(until, after + 2); ++key) {
      page.rows.rows.push_back({std::to_string(key)});
    }
    return page;
  }

  FakePostgres& server_;
  int snapshot_in_ = 0;
  bool truncated_ = false;
};

Result<> drive_until(SnapshotReader& reader, const std::function<bool()>& done) {
  while (!done()) {
    if (!reader.deadline()) return fail(ErrorKind::fatal, "nothing would wake the reader");
    OUTRIDER_TRY(reader.drive(Now{}));
  }
  return {};
}

/// Runs `attempt`; if it is cut, nothing of it may remain, and it runs once more.
Result<> with_retry(FakePostgres& server, SnapshotReader& reader,
                    const std::function<Result<>()>& attempt) {
  Result<> first = attempt();
  if (!server.was_cut()) return first;
  if (first) return fail(ErrorKind::fatal, "the cut went unnoticed");
  EXPECT_EQ(first.error().kind, ErrorKind::transient) << first.error().message;
  EXPECT_TRUE(reader.closed());
  EXPECT_FALSE(reader.holds() || reader.asking() || reader.has_page());
  return attempt();
}

TEST(SnapshotReaderCutConnection, AnExportedSnapshotIsHeldOnlyOnceTheServerHasSaidSo) {
  for_each_cut([](FakePostgres& server) {
    FakeTables tables(server);
    const auto reader = tables.reader();
    const Result<> taken = with_retry(server, *reader, [&]() -> Result<> {
      reader->open();
      OUTRIDER_TRY(drive_until(*reader, [&] { return reader->looked(); }));
      reader->take("0003-1", {});
      OUTRIDER_TRY(reader->drive(Now{}));
      EXPECT_THAT(server.statements().back().sql, HasSubstr("SET TRANSACTION SNAPSHOT '0003-1'"));
      EXPECT_FALSE(reader->holds()) << "the export would be ended too early";
      return drive_until(*reader, [&] { return reader->ready(); });
    });
    ASSERT_TRUE(taken) << taken.error().message;
    const SnapshotProgress& progress = reader->progress();
    ASSERT_EQ(progress.tables.size(), 2U);
    EXPECT_THAT(progress.tables[0].until, ElementsAre("5"));
    EXPECT_THAT(progress.tables[1].until, ElementsAre("3"));
    EXPECT_EQ(progress.total, 8U);
    EXPECT_NE(reader->facts(1), nullptr);
    EXPECT_EQ(reader->facts(2), nullptr);
  });
}

TEST(SnapshotReaderCutConnection, ACountThatTimesOutLeavesNoTotal) {
  for_each_cut([](FakePostgres& server) {
    FakeTables tables(server);
    tables.count_times_out = true;
    const auto reader = tables.reader();
    const Result<> taken = with_retry(server, *reader, [&] {
      reader->take({}, {});
      return drive_until(*reader, [&] { return reader->ready(); });
    });
    ASSERT_TRUE(taken) << taken.error().message;
    EXPECT_EQ(reader->progress().total, std::nullopt);
  });
}

// After a TRUNCATE the page is empty, which would pass for the end of the table.
TEST(SnapshotReaderCutConnection, APageIsNeverGivenWithoutItsCheck) {
  for_each_cut([](FakePostgres& server) {
    FakeTables tables(server);
    tables.truncated_at_first_page = true;
    const auto reader = tables.reader();
    const auto read_page = [&]() -> Result<> {
      reader->take({}, {});
      OUTRIDER_TRY(drive_until(*reader, [&] { return reader->ready(); }));
      OUTRIDER_TRY(reader->ask(0, {{}, {"5"}}, Now{}));
      return drive_until(*reader, [&] { return reader->has_page(); });
    };
    const Result<> read = with_retry(server, *reader, read_page);
    ASSERT_FALSE(read);
    EXPECT_THAT(read.error().message, HasSubstr("was truncated"));
    EXPECT_TRUE(server.statements().back().has("AS intact"));
    EXPECT_FALSE(reader->has_page());
  });
}

/// Takes pages as the core does: one counts at its commit, and a reconnect resumes after it.
struct PageConsumer {
  std::optional<Lsn> flushed;
  std::vector<std::string> rows;

  Result<> read_to_end(TableSource& source) {
    source.open(flushed, Now{});
    std::vector<std::string> page;
    for (int turn = 0; turn < 200; ++turn) {
      OUTRIDER_TRY(source.drive(Now{}));
      Change change;
      OUTRIDER_TRY(const bool given, source.next(change, Now{}));
      if (!given) continue;
      if (const auto* start = std::get_if<StreamStart>(&change)) {
        flushed = start->confirmed_flush_lsn;
      } else if (const auto* row = std::get_if<Insert>(&change)) {
        page.push_back(row->relation->name.table + std::string(row->values[0].text));
      } else if (const auto* commit = std::get_if<Commit>(&change)) {
        rows.insert(rows.end(), page.begin(), page.end());
        page.clear();
        flushed = commit->commit_end_lsn;
      } else if (std::holds_alternative<Keepalive>(change)) {
        return {};
      }
    }
    return fail(ErrorKind::fatal, "the snapshot hangs");
  }
};

TEST(SnapshotReaderCutConnection, ASnapshotThatResumesYieldsEveryRowOnceAndInOrder) {
  for_each_cut([](FakePostgres& server) {
    FakeTables tables(server);
    std::unique_ptr<SnapshotReader> owned = tables.reader();
    SnapshotReader& reader = *owned;
    TableSource source(
        std::move(owned),
        [](const SourceNote& note) { EXPECT_NE(note.level, LogLevel::warn) << note.message; },
        SinkKind::kafka);
    PageConsumer consumer;
    const Result<> read = with_retry(server, reader, [&] { return consumer.read_to_end(source); });
    ASSERT_TRUE(read) << read.error().message;
    EXPECT_THAT(consumer.rows, ElementsAre("a1", "a2", "a3", "a4", "a5", "b1", "b2", "b3"));
    EXPECT_EQ(reader.progress().total, 8U);
  });
}

}  // namespace
}  // namespace outrider
