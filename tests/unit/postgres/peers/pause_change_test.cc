#include "postgres/peers/pause_change.h"

#include <gtest/gtest.h>

#include "support/cpp/deadline_loop.h"
#include "support/cpp/fake_postgres.h"

namespace outrider {
namespace {

TEST(PauseChange, EndsWithAnErrorOrWithAPauseThatIsObeyed) {
  for_each_cut([](FakePostgres& server) {
    bool is_stored = false;
    int questions = 0;
    server.handler = [&](const FakeStatement& statement) {
      is_stored |= statement.has("INSERT INTO outrider.pauses");
      if (statement.has("AS obeyed")) ++questions;
      return rows_answer({"usable", "obeyed"}, {{"t", questions > 1 ? "t" : "f"}});
    };
    PauseChange change(DeadlineLoop::events(), SourceConfig{}, {}, true, server.connector());
    Result<bool> done = false;
    DeadlineLoop loop;
    loop.deadline = [&] { return change.deadline(); };
    loop.turn = [&] { done = change.drive(loop.now); };
    loop.turn();
    ASSERT_TRUE(loop.run_until([&] { return done.value_or(true); }));
    EXPECT_EQ(done.has_value(), !server.was_cut());
    EXPECT_TRUE(!done || (is_stored && questions == 2));
  });
}

}  // namespace
}  // namespace outrider
