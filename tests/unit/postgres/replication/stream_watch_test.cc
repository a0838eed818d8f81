// The checks beside a running stream, with the control connection cut at each of their statements.
#include "postgres/replication/stream_watch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "support/cpp/fake_postgres.h"
#include "unit/postgres/catalog/fake_catalog.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;
using ::testing::IsSupersetOf;

/// A server with one outbox table, and a watch whose stream has just begun.
class WatchRig {
 public:
  explicit WatchRig(FakePostgres& server) : server_(server), control_(server.connection()) {
    server.handler = [this](const FakeStatement& statement) { return answer(statement); };
    begin();
  }

  void begin() {
    while (!control_.idle()) {
      (void)control_.drive(now_);
    }
    catalog.begin({Plugin::pgoutput, 150020, Lsn::from_wire(0x500), true});
    watch.begin(4711, "outrider_orders", now_);
    watch.watch_catalog();
  }

  /// Wakes the watch only at its own deadlines.
  Result<> run_until(const std::function<bool()>& done) {
    for (int turn = 0; turn < 200; ++turn) {
      if (done()) return {};
      now_.mono = std::max(now_.mono, watch.deadline().value_or(now_.mono));
      OUTRIDER_TRY(watch.drive(now_));
    }
    return fail(ErrorKind::poison, "the watch got no further");
  }

  Result<> run_until_error() {
    return run_until([] { return false; });
  }

  bool admits(std::uint32_t xid) { return watch.gate().admits(xid, now_.mono); }

 private:
  static SourceConfig with_heartbeat() {
    SourceConfig source = FakeSetup().source;
    source.heartbeat_sql = "SELECT 'heartbeat'";
    return source;
  }

  Answer answer(const FakeStatement& statement) {
    const bool lost = server_.cut && server_.cut->when == Cut::When::after_effect &&
                      server_.cut->index + 1 == server_.statements().size();
    const auto reply = [&](const char* kind, const std::vector<Row>& rows) {
      if (!lost) answered.insert(kind);
      return Answer{rows_of(rows), std::nullopt};
    };
    if (statement.has("outrider_probe")) {
      if (statement.has("PREPARE")) prepared_in_ = statement.session;
      EXPECT_EQ(prepared_in_, statement.session) << "the probe went with its session";
      return reply("probe", {probe});
    }
    if (!revoked.empty() && statement.has(revoked)) {
      return Answer{{}, ServerError{"42501", "permission denied", "", ""}};
    }
    if (statement.has("AS sync_state")) return reply("state", {state});
    if (statement.has("AS xmaxes")) return reply("catalog", {table});
    if (statement.has("AS found")) return reply("slot", {});
    if (statement.has("heartbeat")) return reply("heartbeat", {});
    if (statement.has("client_connection_check_interval")) return reply("unchecked", {});
    if (statement.has("outrider.left")) return reply("release", {});
    EXPECT_EQ(statement.sql, "SELECT 'lookup'");
    return reply("lookup", {Row{{"fact", "42"}}});
  }

  FakePostgres& server_;
  SqlRunner control_;
  const SourceConfig source_ = with_heartbeat();
  const NoteSink note_ = [](const SourceNote&) {};
  PartitionMap partitions_ = *PartitionMap::create({});
  SlotWatch slot_{source_.slot, std::chrono::seconds(1), note_};
  Now now_{};
  int prepared_in_ = 0;

 public:
  Row state = {{"sync_state", "async"},
               {"names", ""},
               {"wait", "Client:WalSenderWaitForWAL:"},
               {"awaited_standbys", std::nullopt},
               {"replay", std::nullopt},
               {"timeline", "00000002"}};
  Row probe = {{"snapshot", "950:951:"},
               {"digest", "1"},
               {"lsn", "0/2000"},
               {"time_ms", "2000"},
               {"oldest_xid", "950"}};
  Row table = healthy_catalog_row();
  std::string revoked;             ///< Statements that name it are refused.
  std::set<std::string> answered;  ///< Kinds of statements whose answer has reached the client.

  CatalogWatch catalog{source_, OutboxConfig()};
  StreamWatch watch{control_, source_, catalog, partitions_, slot_, note_, SinkKind::kafka};
};

TEST(StreamWatchCutConnection, TheStreamGoesOnAndEveryCheckIsMade) {
  for_each_cut([](FakePostgres& server) {
    WatchRig rig(server);
    rig.watch.look_up("SELECT 'lookup'");
    const Result<> ran = rig.run_until([&rig] {
      if (!rig.admits(940)) return false;
      EXPECT_THAT(rig.answered, IsSupersetOf({"probe", "catalog"}));
      return rig.answered.size() == 6 && rig.watch.timeline() == 2;
    });
    ASSERT_TRUE(ran) << ran.error().message;
    const std::optional<QueryResult> rows = rig.watch.take_lookup();
    ASSERT_TRUE(rows);
    EXPECT_EQ(rows->text(0, "fact"), "42");
    EXPECT_EQ(rig.watch.reconnects(),
              server.cut && server.cut->when != Cut::When::connect ? 1U : 0U);
  });
}

TEST(StreamWatchCutConnection, ACutCatalogCheckNeverCountsAsPassed) {
  for_each_cut([](FakePostgres& server) {
    WatchRig rig(server);
    ASSERT_TRUE(rig.run_until([&rig] { return rig.admits(899); }));
    // Transaction 950 takes the table out of the publication.
    rig.probe["snapshot"] = rig.table["snapshot"] = "951:951:";
    rig.probe["digest"] = rig.table["digest"] = "2";
    rig.table["member"] = rig.table["member_xmin"] = std::nullopt;
    rig.table["lsn"] = "0/2000";
    const Result<> ran = rig.run_until([&rig] { return rig.admits(950); });
    ASSERT_FALSE(ran) << "the transaction was let through";
    EXPECT_EQ(ran.error().kind, ErrorKind::fatal);
    EXPECT_THAT(ran.error().message, HasSubstr("may have hidden outbox rows"));
    EXPECT_EQ(rig.catalog.last_good(), Lsn::from_wire(0x1000));
  });
}

TEST(StreamWatchCutConnection, ASynchronousWalsenderAlwaysEndsTheStream) {
  const auto statements = for_each_cut([](FakePostgres& server) {
    WatchRig rig(server);
    rig.state["sync_state"] = "sync";
    const Result<> ran = rig.run_until_error();
    ASSERT_FALSE(ran);
    EXPECT_EQ(ran.error().kind, ErrorKind::transient);
    EXPECT_THAT(ran.error().message, HasSubstr("synchronous standby"));
  });
  EXPECT_TRUE(statements.back().has("outrider.left"));
}

TEST(StreamWatchCutConnection, AWalsenderThatIsGoneAlwaysEndsTheStream) {
  for_each_cut([](FakePostgres& server) {
    WatchRig rig(server);
    rig.state["wait"] = std::nullopt;
    const Result<> ran = rig.run_until_error();
    ASSERT_FALSE(ran);
    EXPECT_EQ(ran.error().kind, ErrorKind::transient);
    EXPECT_EQ(ran.error().message, "the walsender is gone from the server");
  });
}

TEST(StreamWatchCutConnection, AWalsenderThatCannotExitAlwaysEndsTheStream) {
  for_each_cut([](FakePostgres& server) {
    WatchRig rig(server);
    rig.state["wait"] = "Client:ClientWrite:";
    const Result<> ran = rig.run_until_error();
    ASSERT_FALSE(ran);
    EXPECT_EQ(ran.error().kind, ErrorKind::transient);
    EXPECT_EQ(ran.error().code, "SENDER_HUNG");
  });
}

TEST(StreamWatchTest, BackpressureAndABriefBlockingWriteKeepTheStream) {
  FakePostgres server;
  WatchRig rig(server);
  for (const char* wait : {"ClientWrite", "WalSenderWriteData", "WalSenderWriteData",
                           "WalSenderWriteData", "ClientWrite", "WalSenderWriteData"}) {
    rig.state["wait"] = std::string("Client:") + wait + ":";
    rig.answered.clear();
    ASSERT_TRUE(rig.run_until([&rig] { return rig.answered.contains("state"); })) << wait;
  }
}

TEST(StreamWatchTest, GoesOnWithoutRevokedFunctionsAndStillNoticesAPromotion) {
  for (const char* revoked : {"pg_walfile_name", "pg_stat_activity"}) {
    FakePostgres server;
    WatchRig rig(server);
    rig.revoked = revoked;
    rig.state["timeline"] = "";
    ASSERT_TRUE(rig.run_until([&rig] { return rig.answered.contains("state"); }));
    rig.state["timeline"] = "0";
    const Result<> ran = rig.run_until_error();
    ASSERT_FALSE(ran);
    EXPECT_EQ(ran.error().kind, ErrorKind::transient);
    EXPECT_EQ(ran.error().message, "the standby was promoted");
  }
}

TEST(StreamWatchTest, AServerThatShutsDownEndsTheStream) {
  FakePostgres server;
  WatchRig rig(server);
  server.drop_connections();
  server.refuse_connections = Error{ErrorKind::transient, "refused", "", "57P03"};
  const Result<> ran = rig.run_until_error();
  ASSERT_FALSE(ran);
  EXPECT_EQ(ran.error().kind, ErrorKind::transient);
  EXPECT_EQ(ran.error().message, "the server is shutting down: refused");
}

// The next stream may come from the old primary, which must not pass for the promoted server.
TEST(StreamWatchTest, TheTimelineIsNotCarriedOverToTheNextStream) {
  FakePostgres server;
  WatchRig rig(server);
  ASSERT_TRUE(rig.run_until([&rig] { return rig.watch.timeline() == 2; }));
  rig.watch.end();
  rig.begin();
  EXPECT_EQ(rig.watch.timeline(), 0U);
}

}  // namespace
}  // namespace outrider
