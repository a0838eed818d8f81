// Every way to open a slot, with the connection cut at each of its statements.
#include "postgres/replication/slot_opener.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "support/cpp/fake_postgres.h"
#include "unit/postgres/catalog/fake_catalog.h"

namespace outrider {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;

Lsn lsn_at(const char* text) { return Lsn::parse(text).value_or(Lsn()); }

auto count_with(const std::vector<FakeStatement>& statements, std::string_view text) {
  return std::count_if(statements.begin(), statements.end(),
                       [text](const FakeStatement& each) { return each.has(text); });
}

/// A server with a slot or without, and what WalSource keeps between attempts.
class OpenerRig {
 public:
  explicit OpenerRig(FakePostgres& server)
      : server_(server), control_(server.connection()), walsender_(server.connection()) {
    settings.source = FakeSetup().source;
    settings.note = [this](const SourceNote& note) { notes.push_back(note.message); };
    server.handler = [this](const FakeStatement& statement) { return answer(statement); };
  }

  /// Drives a new opener to its end, waking it only at its own deadlines.
  Result<OpenedSlot> attempt(std::optional<Lsn> resume_from = std::nullopt) {
    control_.close();
    walsender_->close();
    allowed_ = exporting_ = false;
    SlotOpener opener(settings, control_, *walsender_, slot_watch_, partitions_, history,
                      resume_from, Lsn::max());
    opener.allow_creation();  // Too early to count.
    for (int turn = 0; turn < 200; ++turn) {
      OUTRIDER_TRY(opener.drive(now_));
      if (opener.phase() == SlotOpener::Phase::started) return opener.slot();
      if (const std::optional<MonoTime> deadline = opener.deadline()) {
        now_.mono = std::max(now_.mono, *deadline);
        continue;
      }
      OUTRIDER_TRY(opener.drive(now_));  // It waits for us, however often it is driven.
      if (const std::string* name = opener.exported_snapshot()) {
        snapshots.push_back(*name);
        exporting_ = false;
        opener.snapshot_taken();
      } else if (opener.phase() == SlotOpener::Phase::asking) {
        allowed_ = true;
        opener.allow_creation();
      }
    }
    return fail(ErrorKind::fatal, "the attempt hangs");
  }

  /// One attempt; if it is cut it must stop there with a transient error, and another follows.
  Result<OpenedSlot> open(std::optional<Lsn> resume_from = std::nullopt) {
    const std::uint32_t streamed = history.streamed_timeline;
    Result<OpenedSlot> first = attempt(resume_from);
    if (!server_.was_cut()) return first;
    if (first) return fail(ErrorKind::fatal, "the cut went unnoticed");
    EXPECT_EQ(first.error().kind, ErrorKind::transient) << first.error().message;
    EXPECT_EQ(history.streamed_timeline, streamed);
    if (server_.cut->when != Cut::When::connect) {
      EXPECT_EQ(server_.statements().size(), server_.cut->index + 1);
    }
    return attempt(resume_from);
  }

  std::string last_statement() const { return server_.statements().back().sql; }
  /// The slot was made, and the client never heard of it.
  bool creation_unanswered() const {
    return server_.cut && server_.cut->when == Cut::When::after_effect &&
           server_.statements()[server_.cut->index].has("CREATE_REPLICATION_SLOT");
  }

  WalSettings settings;
  SlotOpener::History history;
  FakeCatalog catalog;
  std::string timeline = "1";
  bool has_wal2json = true;
  bool creation_blocked = false;  ///< Until somebody asks by whom.
  int held_for_polls = 0;
  int claimed_for_polls = 0;
  int starts_refused = 0;

  int slots_created = 0;
  int creator_pid = 0;
  std::vector<std::string> snapshots;
  std::vector<std::string> notes;

 private:
  std::optional<Answer> answer(const FakeStatement& statement) {
    EXPECT_FALSE(exporting_) << "the snapshot was not taken over before " << statement.sql;
    if (statement.has("CREATE_REPLICATION_SLOT")) return create_slot(statement);
    if (statement.has("CREATE PUBLICATION")) {
      EXPECT_FALSE(catalog.publication) << "created twice";
      EXPECT_FALSE(catalog.slot) << "an older slot cannot see the publication";
      catalog.have_publication();
      return Answer{};
    }
    if (statement.has("START_REPLICATION")) {
      EXPECT_TRUE(catalog.slot);
      EXPECT_EQ(held_for_polls, 0);
      return starts_refused-- > 0 ? error_answer("55006") : Answer{};
    }
    if (statement.has("IDENTIFY_SYSTEM")) {
      return rows_answer({"systemid", "timeline", "xlogpos", "dbname"},
                         {{"77", timeline, "0/30000000", "app"}});
    }
    if (statement.has("TIMELINE_HISTORY")) {
      return rows_answer({"content"}, {{"1\t0/28000000\tno recovery target\n"}});
    }
    if (statement.has("AS decoded")) {  // The slot has moved since the preflight.
      return rows_answer(
          {"names", "confirmed", "restart", "clock", "started", "decoded", "has_receipts"},
          {{"", "0/20000000", "0/10000000", "0", "today", "f", "f"}});
    }
    if (statement.has("pg_blocking_pids")) {
      creation_blocked = false;
      return rows_answer({"pid", "usename", "application_name", "state", "xact_start"},
                         {{"9", "shop", "psql", "idle in transaction", "noon"}});
    }
    if (statement.sql.starts_with("SELECT s.active")) {
      held_for_polls = std::max(held_for_polls - 1, 0);
      return rows_answer(
          {"active", "active_pid", "application_name", "usename", "reply_time", "client_addr",
           "unfinished", "wait_event"},
          {{held_for_polls > 0 ? "t" : "f", "4711", "Debezium Streaming", "cdc", "", "", "f", ""}});
    }
    if (statement.has("AS claimed")) {
      return rows_answer({"claimed"}, {{claimed_for_polls-- > 0 ? "t" : "f"}});
    }
    if (statement.sql == "SELECT 1" || statement.has("AS found")) return Answer{};
    if (catalog.slot) (*catalog.slot)["active"] = held_for_polls > 0 ? "t" : "f";
    return Answer{catalog.answer(statement.sql), std::nullopt};
  }

  std::optional<Answer> create_slot(const FakeStatement& statement) {
    EXPECT_TRUE(allowed_) << "created without permission in this attempt";
    EXPECT_FALSE(catalog.slot) << "created twice";
    const bool wal2json = statement.has("wal2json");
    if (wal2json && !has_wal2json) return error_answer("58P01", "no file \"wal2json\"");
    if (creation_blocked) return std::nullopt;
    catalog.have_slot(wal2json ? "wal2json" : "pgoutput");
    ++slots_created;
    creator_pid = statement.session;
    exporting_ = statement.has("'export'");
    return rows_answer({"consistent_point", "snapshot_name"}, {{"0/1A2B3C4D", "0003-1"}});
  }

  FakePostgres& server_;
  SqlRunner control_;
  std::unique_ptr<SqlConnection> walsender_;
  SlotWatch slot_watch_{"orders", std::chrono::seconds(1), settings.note};
  PartitionMap partitions_ = *PartitionMap::create({});
  Now now_{};
  bool allowed_ = false;
  bool exporting_ = false;
};

TEST(SlotOpenerCutConnection, AnExistingSlotStartsWhereTheLastCheckSawIt) {
  for_each_cut([](FakePostgres& server) {
    OpenerRig rig(server);
    rig.catalog.have_slot("wal2json");
    const Result<OpenedSlot> slot = rig.open();
    ASSERT_TRUE(slot) << slot.error().message;
    EXPECT_THAT(rig.last_statement(), HasSubstr("LOGICAL 0/20000000 "));
    EXPECT_EQ(slot->identity, (SlotIdentity{"77", "app", "orders", 1}));
    EXPECT_EQ(slot->server_wal_end, lsn_at("0/30000000"));
    EXPECT_EQ(slot->restart_lsn, lsn_at("0/10000000"));
    EXPECT_FALSE(slot->created || slot->waited || slot->decoded);
    EXPECT_EQ(count_with(server.statements(), "CREATE_REPLICATION_SLOT"), 0);
  });
}

TEST(SlotOpenerCutConnection, PublicationAndSlotAreCreatedOnceAndInOrder) {
  const auto statements = for_each_cut([](FakePostgres& server) {
    OpenerRig rig(server);
    rig.settings.source.plugin = PluginChoice::pgoutput;
    rig.creation_blocked = true;
    const Result<OpenedSlot> slot = rig.open();
    ASSERT_TRUE(slot) << slot.error().message;
    EXPECT_TRUE(rig.catalog.publication);
    EXPECT_EQ(rig.slots_created, 1);
    EXPECT_EQ(slot->created, rig.creator_pid == slot->walsender_pid);
    if (!server.cut) {
      EXPECT_TRUE(slot->created);
      EXPECT_THAT(rig.notes, Contains("creating the slot waits for a transaction to end"));
    }
  });
  EXPECT_EQ(count_with(statements, "CREATE PUBLICATION"), 1);
}

TEST(SlotOpenerCutConnection, AMissingPluginIsReplacedByTheOther) {
  const auto statements = for_each_cut([](FakePostgres& server) {
    OpenerRig rig(server);
    rig.history.model.kind = "wal2json";
    rig.has_wal2json = false;
    const Result<OpenedSlot> slot = rig.open();
    ASSERT_TRUE(slot) << slot.error().message;
    EXPECT_EQ(slot->plan.plugin, Plugin::pgoutput);
    EXPECT_EQ(rig.slots_created, 1);
  });
  EXPECT_EQ(count_with(statements, "CREATE_REPLICATION_SLOT"), 2);
}

TEST(SlotOpenerCutConnection, ASnapshotIsOfferedOnlyByTheAttemptThatExportedIt) {
  for_each_cut([](FakePostgres& server) {
    OpenerRig rig(server);
    rig.settings.source.snapshot = SnapshotMode::initial;
    const Result<OpenedSlot> slot = rig.open();
    ASSERT_TRUE(slot) << slot.error().message;
    EXPECT_EQ(rig.slots_created, 1);
    EXPECT_EQ(rig.snapshots, std::vector<std::string>(rig.creation_unanswered() ? 0 : 1, "0003-1"));
  });
}

TEST(SlotOpenerCutConnection, AStandbyStartsOnlyAfterTheHolderHasLeft) {
  const auto statements = for_each_cut([](FakePostgres& server) {
    OpenerRig rig(server);
    rig.catalog.have_slot("wal2json");
    rig.held_for_polls = 3;
    const Result<OpenedSlot> slot = rig.open();
    ASSERT_TRUE(slot) << slot.error().message;
    EXPECT_TRUE(slot->waited || server.was_cut());
    // Once a minute, over all attempts.
    EXPECT_THAT(rig.notes, Contains(HasSubstr("standby: the slot is held")).Times(1));
  });
  EXPECT_GE(count_with(statements, "AS found"), 1);
  EXPECT_EQ(count_with(statements, "server_version_num"), 2) << "the preflight runs again";
}

TEST(SlotOpener, AStandbyLeavesAFreeSlotToTheHolderThatClaimsIt) {
  FakePostgres server;
  OpenerRig rig(server);
  rig.catalog.have_slot("wal2json");
  rig.held_for_polls = 1;
  rig.claimed_for_polls = 3;
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(count_with(server.statements(), "AS claimed"), 4);
}

TEST(SlotOpener, ARelayThatStartsDuringAReconnectWaitsUnlessTheClaimIsItsOwn) {
  for (const int former_pid : {0, 4711}) {
    FakePostgres server;
    OpenerRig rig(server);
    rig.catalog.have_slot("wal2json");
    rig.claimed_for_polls = 1;
    rig.history.leaving_pid = former_pid;
    const Result<OpenedSlot> slot = rig.open();
    ASSERT_TRUE(slot) << slot.error().message;
    EXPECT_EQ(slot->waited, former_pid == 0);
  }
}

TEST(SlotOpener, ItsOwnFormerWalsenderIsNoOtherRelay) {
  for (const int former_pid : {4711, 4712}) {
    FakePostgres server;
    OpenerRig rig(server);
    rig.catalog.have_slot("pgoutput");
    rig.catalog.have_publication();
    (*rig.catalog.slot)["active_pid"] = "4711";
    rig.held_for_polls = 3;
    rig.history.leaving_pid = former_pid;
    const Result<OpenedSlot> slot = rig.open();
    ASSERT_TRUE(slot) << slot.error().message;
    EXPECT_EQ(slot->waited, former_pid != 4711);
    EXPECT_EQ(rig.history.leaving_pid, 0);
  }
}

TEST(SlotOpenerCutConnection, LosingTheRaceForTheSlotLeadsToWaiting) {
  const auto statements = for_each_cut([](FakePostgres& server) {
    OpenerRig rig(server);
    rig.catalog.have_slot("wal2json");
    rig.starts_refused = 1;
    const Result<OpenedSlot> slot = rig.open();
    ASSERT_TRUE(slot) << slot.error().message;
    EXPECT_TRUE(slot->waited || server.was_cut());
  });
  EXPECT_EQ(count_with(statements, "START_REPLICATION"), 2);
}

void promote(OpenerRig& rig) {
  rig.catalog.have_slot("wal2json");
  rig.history.streamed_timeline = 1;
  rig.history.streamed_system_id = "77";
  rig.timeline = "2";
}

TEST(SlotOpenerCutConnection, APositionBeforeTheForkResumesOnTheNewTimeline) {
  for_each_cut([](FakePostgres& server) {
    OpenerRig rig(server);
    promote(rig);
    const Result<OpenedSlot> slot = rig.open(lsn_at("0/28000000"));
    ASSERT_TRUE(slot) << slot.error().message;
    EXPECT_THAT(rig.last_statement(), HasSubstr("LOGICAL 0/28000000 "));
    EXPECT_EQ(slot->fork_of(1), lsn_at("0/28000000"));
    EXPECT_EQ(rig.history.streamed_timeline, 2U);
  });
}

TEST(SlotOpenerCutConnection, APositionAfterTheForkNeverReachesTheSlot) {
  for_each_cut([](FakePostgres& server) {
    OpenerRig rig(server);
    promote(rig);
    const Result<OpenedSlot> slot = rig.open(lsn_at("0/28000001"));
    ASSERT_FALSE(slot);
    EXPECT_EQ(slot.error().code, "SERVER_PROMOTED");
    EXPECT_EQ(count_with(server.statements(), "START_REPLICATION"), 0);
  });
}

TEST(SlotOpenerCutConnection, ASlotThatVanishedIsNeverRecreated) {
  for_each_cut([](FakePostgres& server) {
    OpenerRig rig(server);
    const Result<OpenedSlot> slot = rig.open(lsn_at("0/28000000"));
    ASSERT_FALSE(slot);
    EXPECT_EQ(slot.error().code, "SLOT_MISSING");
    EXPECT_EQ(rig.slots_created, 0);
  });
}

TEST(SlotOpenerTest, ARefusedLoginKeepsItsKindForTheStopRule) {
  FakePostgres server;
  OpenerRig rig(server);
  rig.catalog.have_slot("wal2json");
  for (int attempt = 0; attempt < 2; ++attempt) {
    server.refuse_connections = Error{ErrorKind::configuration, "wrong password", "", "28P01"};
    const Result<OpenedSlot> refused = rig.attempt();
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().kind, ErrorKind::configuration);
    server.refuse_connections.reset();
    ASSERT_TRUE(rig.attempt());
  }
}

TEST(SlotOpenerTest, ThePluginCannotChangeBetweenAttempts) {
  FakePostgres server;
  OpenerRig rig(server);
  rig.catalog.have_slot("wal2json");
  ASSERT_TRUE(rig.attempt());
  rig.catalog.have_slot("pgoutput");
  rig.catalog.have_publication();
  const Result<OpenedSlot> slot = rig.attempt();
  ASSERT_FALSE(slot);
  EXPECT_EQ(slot.error().kind, ErrorKind::fatal);
  EXPECT_THAT(slot.error().message, HasSubstr("was made with wal2json when the relay started"));
}

TEST(SlotOpenerTest, AStandbyThatLostTheRaceForTheSlotAcceptsAnotherPlugin) {
  FakePostgres server;
  OpenerRig rig(server);
  rig.catalog.have_slot("wal2json");
  rig.starts_refused = 1;
  server.handler = [&rig, usual = server.handler](const FakeStatement& statement) {
    if (statement.has("START_REPLICATION")) {
      rig.catalog.have_slot("pgoutput");
      rig.catalog.have_publication();
    }
    return usual(statement);
  };
  const Result<OpenedSlot> slot = rig.attempt();
  ASSERT_TRUE(slot) << slot.error().message;
  EXPECT_EQ(slot->plan.plugin, Plugin::pgoutput);
}

}  // namespace
}  // namespace outrider
