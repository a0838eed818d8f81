#include "postgres/recovery/recovery_checks.h"

#include <gtest/gtest.h>

#include "support/cpp/deadline_loop.h"
#include "support/cpp/fake_receipts.h"

namespace outrider {
namespace {

Answer answer_after_truncate(const FakeStatement& statement) {
  if (statement.has("RETURNING outbox, floor_second")) {
    return rows_answer({"outbox", "floor_second"}, {{"public.outbox", "100"}});
  }
  if (statement.has("pg_locks")) return {};
  return fake_census(VerifiedPoint().encode(), false, "public.outbox was truncated");
}

TEST(RecoveryChecks, NeverEndWithoutTheirVerdictWhenTheConnectionIsCut) {
  const PipelineConfig config;
  TableDirectory directory(config);
  directory.begin_refresh(TableDirectory::Refresh::align);
  directory.take(fake_candidates().rows);
  directory.take(fake_registry().rows);
  RecoveryProgress progress;
  progress.gap_from = Lsn::from_wire(1);
  for_each_cut([&](FakePostgres& server) {
    server.handler = answer_after_truncate;
    RecoveryChecks checks(DeadlineLoop::events(), config, {}, {}, directory, {}, progress,
                          server.connector());
    Result<> driven;
    DeadlineLoop loop;
    loop.deadline = [&] { return checks.deadline(); };
    loop.turn = [&] {
      driven = checks.drive(loop.now);
      checks.snapshot_is_taken();
    };
    loop.turn();
    ASSERT_TRUE(loop.run_until([&] { return !driven || checks.is_done(); }));
    EXPECT_EQ(checks.is_done(), !server.was_cut());
    EXPECT_EQ(checks.doubts().contains("public.outbox"), checks.is_done());
    EXPECT_TRUE(driven || driven.error().kind == ErrorKind::transient);
  });
}

}  // namespace
}  // namespace outrider
