#include "postgres/receipts/receipt_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "support/cpp/deadline_loop.h"
#include "support/cpp/fake_receipts.h"

namespace outrider {
namespace {

struct ReceiptServer {
  bool has_receipt = false;
  bool has_position = false;
  bool has_other_writer = false;

  Answer answer(const FakeStatement& statement) {
    if (statement.has("AS has_marker")) {
      return rows_answer(
          {"format", "selection", "system_id", "timeline", "position", "was_lost", "kept_gaps",
           "has_marker", "writer"},
          {{"1", std::nullopt, "1", std::nullopt, "0/10", "f", std::nullopt, "t", "writer"}});
    }
    if (statement.has("AS has_time_index")) return fake_candidates();
    if (statement.has("AS is_audit_due")) return fake_registry();
    if (has_other_writer) return {};
    has_receipt |= statement.has("sent AS (\n  INSERT");
    has_position |= statement.has("position = greatest(\n    '0/20'");
    return rows_answer({"xid", "oldest_xid"}, {{"5", "5"}});
  }
};

struct ReceiptTableRig {
  explicit ReceiptTableRig(FakePostgres& server)
      : table(
            DeadlineLoop::events(), PipelineConfig{}, {}, [](const SourceNote&) {}, &slot,
            server.connector()) {
    slot.identity = {"1", "shop", "outrider", 1};
    slot.has_receipts = true;
    server.handler = [this](const FakeStatement& each) { return stored.answer(each); };
    loop.deadline = [this] { return table.deadline(); };
    loop.turn = [this] {
      if (const Result<> driven = table.drive(loop.now); !driven) failure = driven.error().message;
      EXPECT_TRUE(stored.has_receipt || !stored.has_position);
    };
    table.open(slot.identity, loop.now);
  }

  ::testing::AssertionResult reaches(ReceiptStore::State state) {
    return loop.run_until([&] { return table.state() == state; });
  }

  void save_a_row() {
    table.add(std::string("public.outbox") + '\0' + "8 bytes!" + "key");
    table.save(position, 1, SaveMode::exact);
  }

  const Lsn position = Lsn::from_wire(0x20);
  ReceiptServer stored;
  OpenedSlot slot;
  ReceiptTable table;
  DeadlineLoop loop;
  std::string failure;
};

TEST(ReceiptTable, StoresNoPositionBeforeItsReceiptsThroughACutConnection) {
  for_each_cut([](FakePostgres& server) {
    ReceiptTableRig rig(server);
    ASSERT_TRUE(rig.reaches(ReceiptStore::State::loaded));
    rig.table.claim("writer", false);
    ASSERT_TRUE(rig.reaches(ReceiptStore::State::open));
    rig.save_a_row();
    ASSERT_TRUE(rig.loop.run_until([&] { return rig.table.durable() == rig.position; }));
    EXPECT_EQ(rig.failure, "");
    EXPECT_TRUE(rig.stored.has_position);
    EXPECT_FALSE(rig.table.has_unwritten());
  });
}

TEST(ReceiptTable, NoPositionIsDurableOnceAnotherRelayWritesTheReceipts) {
  for (const bool has_claimed : {false, true}) {
    FakePostgres server;
    ReceiptTableRig rig(server);
    ASSERT_TRUE(rig.reaches(ReceiptStore::State::loaded));
    rig.table.claim("writer", false);
    if (has_claimed) {
      ASSERT_TRUE(rig.reaches(ReceiptStore::State::open));
      rig.save_a_row();
    }
    rig.stored.has_other_writer = true;
    ASSERT_TRUE(rig.loop.run_until([&] { return !rig.failure.empty(); }));
    EXPECT_THAT(rig.failure, ::testing::HasSubstr("belong to another relay"));
    EXPECT_LT(rig.table.durable(), rig.position);
  }
}

}  // namespace
}  // namespace outrider
