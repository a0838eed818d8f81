#include "postgres/receipts/receipt_table.h"

#include <gtest/gtest.h>

#include <string>

#include "support/cpp/deadline_loop.h"
#include "support/cpp/fake_receipts.h"

namespace outrider {
namespace {

struct ReceiptServer {
  bool has_receipt = false;
  bool has_position = false;

  Answer answer(const FakeStatement& statement) {
    if (statement.has("AS has_marker")) {
      return rows_answer(
          {"format", "selection", "system_id", "timeline", "position", "was_lost", "has_marker"},
          {{"1", std::nullopt, "1", std::nullopt, "0/10", "f", "t"}});
    }
    if (statement.has("AS has_time_index")) return fake_candidates();
    if (statement.has("AS is_audit_due")) return fake_registry();
    has_receipt |= statement.has("sent AS (INSERT");
    has_position |= statement.has("position = greatest('0/20'");
    return rows_answer({"xid", "oldest_xid"}, {{"5", "5"}});
  }
};

TEST(ReceiptTable, StoresNoPositionBeforeItsReceiptsThroughACutConnection) {
  for_each_cut([](FakePostgres& server) {
    using State = ReceiptStore::State;
    const Lsn position = Lsn::from_wire(0x20);
    ReceiptServer stored;
    server.handler = [&stored](const FakeStatement& each) { return stored.answer(each); };
    OpenedSlot slot;
    slot.identity = {"1", "shop", "outrider", 1};
    slot.has_receipts = true;
    ReceiptTable table(
        DeadlineLoop::events(), PipelineConfig{}, {}, [](const SourceNote&) {}, &slot,
        server.connector());
    DeadlineLoop loop;
    loop.deadline = [&] { return table.deadline(); };
    loop.turn = [&] {
      EXPECT_TRUE(table.drive(loop.now));
      EXPECT_TRUE(stored.has_receipt || !stored.has_position);
    };
    table.open(slot.identity, loop.now);
    ASSERT_TRUE(loop.run_until([&] { return table.state() == State::loaded; }));
    table.claim("writer", false);
    ASSERT_TRUE(loop.run_until([&] { return table.state() == State::open; }));
    table.add(std::string("public.outbox") + '\0' + "8 bytes!" + "key");
    table.save(position, 1, SaveMode::exact);
    ASSERT_TRUE(loop.run_until([&] { return table.durable() == position; }));
    EXPECT_TRUE(stored.has_position);
    EXPECT_FALSE(table.has_unwritten());
  });
}

}  // namespace
}  // namespace outrider
