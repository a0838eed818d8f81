#include "postgres/recovery/slot_replacer.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "support/cpp/deadline_loop.h"
#include "support/cpp/fake_postgres.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;

/// A server that has lost a slot of pgoutput, and the checkpoint of a relay without receipts.
class ReplacerRig {
 public:
  explicit ReplacerRig(FakePostgres& server)
      : replacer(server.connection(), PipelineConfig{},
                 [this](const SourceNote& note) { last_note = note.message; }) {
    checkpoint.identity = {"1", "shop", "outrider", 1};
    checkpoint.catalog = LostSlot{"1", "pgoutput"}.noted_in(CatalogState().encode());
    server.handler = [this](const FakeStatement& statement) { return answer(statement); };
    loop_.deadline = [this] { return replacer.deadline(); };
    loop_.turn = [this] { turn(); };
  }

  ::testing::AssertionResult ends() {
    replacer.begin(checkpoint);
    return loop_.run_until([this] { return replacer.state() == SlotReplacer::State::idle; });
  }

  SlotReplacer replacer;
  StoredPosition checkpoint;
  bool has_checkpoint = true;
  bool is_primary = true;
  bool has_publication = true;
  std::string refusal;  ///< SQLSTATE of the first `refusals` creations.
  int refusals = 0;
  int slots = 0;
  std::string last_note;

 private:
  void turn() {
    replacer.drive(loop_.now);
    if (replacer.state() == SlotReplacer::State::needs_checkpoint) {
      replacer.take_checkpoint(has_checkpoint ? std::optional(checkpoint) : std::nullopt);
    } else if (replacer.state() == SlotReplacer::State::needs_write) {
      checkpoint.catalog = replacer.catalog();
      replacer.catalog_stored();
    }
  }

  Answer answer(const FakeStatement& statement) {
    if (statement.has("IDENTIFY_SYSTEM")) {
      return rows_answer({"systemid", "timeline", "xlogpos"}, {{"1", "1", "0/30"}});
    }
    if (statement.has("AS keep_mb")) {
      return rows_answer({"in_recovery", "keep_mb", "has_publication", "has_receipts"},
                         {{is_primary ? "f" : "t", "64", has_publication ? "t" : "f", "f"}});
    }
    if (statement.has("pg_create_logical_replication_slot")) {
      EXPECT_EQ(LostSlot::of(checkpoint).note, LostSlot::Note::lost) << "the gap is stored first";
      if (refusals-- > 0) return error_answer(refusal);
      ++slots;
      return {};
    }
    if (slots == 0) return {};
    return rows_answer({"plugin", "slot_type", "database", "temporary", "two_phase", "active",
                        "active_pid", "confirmed_flush_lsn", "server_wal_end", "wal_status",
                        "invalidation_reason", "synced", "failover"},
                       {{"pgoutput", "logical", "shop", "f", "f", "f", std::nullopt, "0/30", "0/30",
                         "reserved", std::nullopt, "f", "f"}});
  }

  DeadlineLoop loop_;
};

TEST(SlotReplacer, MakesOneSlotThroughACutConnection) {
  for_each_cut([](FakePostgres& server) {
    ReplacerRig rig(server);
    ASSERT_TRUE(rig.ends());
    EXPECT_EQ(rig.slots, 1);
    EXPECT_EQ(rig.replacer.new_slot(), Lsn::from_wire(0x30));
    EXPECT_EQ(LostSlot::of(rig.checkpoint).note, LostSlot::Note::replaced);
  });
}

TEST(SlotReplacer, FinishesAReplacementThatACrashHasInterrupted) {
  FakePostgres server;
  ReplacerRig rig(server);
  rig.checkpoint.catalog =
      LostSlot{.system_id = "", .kind = "pgoutput", .note = LostSlot::Note::lost}.noted_in(
          rig.checkpoint.catalog);
  rig.slots = 1;
  ASSERT_TRUE(rig.ends());
  EXPECT_EQ(rig.slots, 1);
  EXPECT_EQ(LostSlot::of(rig.checkpoint).note, LostSlot::Note::replaced);
}

TEST(SlotReplacer, WaitsForOpenTransactionsButGivesUpOnOtherRefusals) {
  for (const bool is_lock : {true, false}) {
    FakePostgres server;
    ReplacerRig rig(server);
    rig.refusal = is_lock ? "55P03" : "53400";
    rig.refusals = SlotReplacer::kFailuresMax;
    ASSERT_TRUE(rig.ends());
    EXPECT_EQ(rig.slots, is_lock ? 1 : 0);
    EXPECT_THAT(rig.last_note, HasSubstr(is_lock ? "is replaced" : "each attempt has failed"));
  }
}

TEST(SlotReplacer, SaysWhyItMakesNoSlot) {
  for (const auto& [condition, words] :
       {std::pair(&ReplacerRig::has_checkpoint, "there is no checkpoint"),
        std::pair(&ReplacerRig::is_primary, "this server is a standby"),
        std::pair(&ReplacerRig::has_publication, "its publication is gone")}) {
    FakePostgres server;
    ReplacerRig rig(server);
    rig.*condition = false;
    ASSERT_TRUE(rig.ends());
    EXPECT_EQ(rig.slots, 0);
    EXPECT_THAT(rig.last_note, HasSubstr(words));
  }
}

}  // namespace
}  // namespace outrider
