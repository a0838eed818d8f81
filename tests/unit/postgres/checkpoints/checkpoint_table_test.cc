#include "postgres/checkpoints/checkpoint_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "postgres/catalog/catalog_state.h"
#include "support/cpp/deadline_loop.h"
#include "support/cpp/fake_checkpoints.h"

namespace outrider {
namespace {

constexpr char kChanged[] = R"({"identity":"changed"})";

class CheckpointRig {
 public:
  explicit CheckpointRig(FakePostgres& server)
      : table(server),
        store(make_checkpoint_table(
            DeadlineLoop::events(), PipelineConfig{}, {}, [](const SourceNote&) {},
            server.connector())) {
    loop.deadline = [this] { return store->deadline(); };
    loop.turn = [this] {
      if (auto driven = store->drive(loop.now); !driven) errors.push_back(driven.error());
    };
  }

  ::testing::AssertionResult open() {
    store->open({"1", "shop", "slot", 1}, loop.now);
    return rest();
  }
  ::testing::AssertionResult save(std::uint64_t lsn, SaveMode mode = SaveMode::lazy) {
    store->save(Lsn::from_wire(lsn), mode, loop.now);
    return rest();
  }
  ::testing::AssertionResult rest() {
    return loop.run_until([this] {
      EXPECT_LE(store->durable(), table.record ? table.stored().point.lsn : Lsn{});
      return !store->deadline();
    });
  }

  FakeCheckpointTable table;
  std::unique_ptr<DrivenCheckpointStore> store;
  DeadlineLoop loop;
  std::vector<Error> errors;
};

TEST(CheckpointTable, CreatesLoadsAndWritesThroughACutConnection) {
  for_each_cut([](FakePostgres& server) {
    CheckpointRig rig(server);
    rig.table.exists = false;
    rig.table.may_create = true;
    ASSERT_TRUE(rig.open());
    EXPECT_FALSE(rig.store->loaded());
    ASSERT_TRUE(rig.save(1'000));
    EXPECT_EQ(rig.store->durable(), Lsn::from_wire(1'000));
    rig.store->note_catalog(kChanged, rig.loop.now);
    ASSERT_TRUE(rig.rest());
    ASSERT_TRUE(rig.open());
    EXPECT_EQ(rig.store->loaded().value().catalog, kChanged);
    EXPECT_EQ(rig.store->loaded().value().writer, rig.store->writer());
    EXPECT_TRUE(rig.errors.empty());
    EXPECT_FALSE(rig.store->trouble());
  });
}

TEST(CheckpointTable, ACheckThatFindsNothingNewWaitsForTheNextPosition) {
  FakePostgres server;
  CheckpointRig rig(server);
  const auto look = [&rig](std::uint64_t lsn, std::uint32_t xid, const std::string& trace) {
    CatalogState state;
    state.identity = "id";
    state.checkpoint = {{trace}, Lsn(), "", Lsn::from_wire(lsn), xid};
    rig.store->note_catalog(state.encode(), rig.loop.now);
    return rig.save(1'000);
  };
  ASSERT_TRUE(rig.open());
  ASSERT_TRUE(look(1'000, 700, "t1"));
  ASSERT_TRUE(look(30'000, 701, "t1"));
  EXPECT_EQ(rig.table.writes, 1);
  ASSERT_TRUE(look(30'000, 701, "t2"));
  EXPECT_EQ(rig.table.writes, 2);
  ASSERT_TRUE(look(40'000, 900, "t2"));
  ASSERT_TRUE(rig.save(40'000));
  EXPECT_EQ(rig.table.writes, 3);
  EXPECT_EQ(CatalogState::decode(rig.table.stored().catalog).checkpoint.value().xid, 900U);
}

TEST(CheckpointTable, StoresTheEndOfASnapshotAtTheSamePosition) {
  FakePostgres server;
  CheckpointRig rig(server);
  ASSERT_TRUE(rig.open());
  rig.store->note_snapshot("page 7", rig.loop.now);
  ASSERT_TRUE(rig.save(1'000));
  rig.store->note_snapshot("", rig.loop.now);
  ASSERT_TRUE(rig.save(1'000));
  EXPECT_EQ(rig.store->durable(), Lsn::from_wire(1'000));
  EXPECT_EQ(rig.table.stored().point.snapshot, "");
}

TEST(CheckpointTable, AStopWithinASnapshotWaitsForItsLastProgress) {
  FakePostgres server;
  CheckpointRig rig(server);
  const Lsn slot = Lsn::from_wire(1'000);
  ASSERT_TRUE(rig.open());
  rig.store->note_snapshot("page 7", rig.loop.now);
  ASSERT_TRUE(rig.save(1'000));
  EXPECT_FALSE(rig.store->settled_at(slot));
  rig.store->note_snapshot("page 8", rig.loop.now);
  rig.store->save(slot, SaveMode::exact, rig.loop.now);
  ASSERT_TRUE(rig.loop.run_until([&] { return rig.store->settled_at(slot); }));
  EXPECT_EQ(rig.table.stored().point.snapshot, "page 8");
}

TEST(CheckpointTable, AFailingWriteIsTroubleAndNoError) {
  FakePostgres server;
  CheckpointRig rig(server);
  ASSERT_TRUE(rig.open());
  rig.table.write_error = "42501";
  rig.store->save(Lsn::from_wire(1'000), SaveMode::lazy, rig.loop.now);
  ASSERT_TRUE(rig.loop.run_until([&] { return server.connects() == 5; }));
  EXPECT_THAT(describe(rig.store->trouble()), ::testing::HasSubstr("42501"));
  EXPECT_TRUE(rig.store->pending_since());
  rig.table.write_error.clear();
  ASSERT_TRUE(rig.rest());
  EXPECT_TRUE(rig.errors.empty());
  EXPECT_FALSE(rig.store->trouble());
  EXPECT_FALSE(rig.store->pending_since());
}

TEST(CheckpointTable, ClosesWhenAnotherHasWrittenAndKeepsNoOldPosition) {
  FakePostgres server;
  CheckpointRig rig(server);
  ASSERT_TRUE(rig.open());
  rig.table.superseded = true;
  ASSERT_TRUE(rig.save(1'000));
  ASSERT_EQ(rig.errors.size(), 1U);
  EXPECT_EQ(rig.errors[0].kind, ErrorKind::transient);
  EXPECT_FALSE(rig.store->is_open());
  rig.table.superseded = false;
  ASSERT_TRUE(rig.open());
  EXPECT_EQ(rig.table.writes, 0);
}

TEST(CheckpointTable, DoesNotOpenOnAStandbyOrWithoutItsTable) {
  FakePostgres server;
  CheckpointRig rig(server);
  rig.table.exists = false;
  ASSERT_TRUE(rig.open());
  rig.table.standby = rig.table.exists = true;
  ASSERT_TRUE(rig.open());
  ASSERT_EQ(rig.errors.size(), 2U);
  EXPECT_THAT(rig.errors[0].hint, ::testing::HasSubstr("outrider sql checkpoints"));
  EXPECT_THAT(rig.errors[1].hint, ::testing::HasSubstr("delivery.checkpoint_dsn"));
  EXPECT_EQ(rig.errors[1].kind, ErrorKind::configuration);
  EXPECT_FALSE(rig.store->is_open());
}

}  // namespace
}  // namespace outrider
