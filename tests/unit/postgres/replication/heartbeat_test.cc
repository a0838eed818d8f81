#include "postgres/replication/heartbeat.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace outrider {
namespace {

Now at(int ms) {
  return Now{MonoTime{} + std::chrono::milliseconds(ms), WallTime{std::chrono::milliseconds(ms)}};
}

TEST(Heartbeat, IsDueOnceAnIntervalAndOnlyWithAStatement) {
  const NoteSink note = [](const SourceNote&) {};
  SourceConfig source;
  EXPECT_FALSE(Heartbeat(source, note).due(at(0).mono));
  EXPECT_FALSE(Heartbeat(source, note).deadline());
  source.heartbeat_sql = "SELECT 1";
  source.heartbeat_interval_ms = 100;
  Heartbeat heartbeat(source, note);
  ASSERT_TRUE(heartbeat.due(at(0).mono));
  EXPECT_EQ(heartbeat.ask(at(0)), "SET LOCAL search_path TO DEFAULT; SELECT 1");
  EXPECT_FALSE(heartbeat.due(at(99).mono));
  EXPECT_TRUE(heartbeat.due(at(100).mono));
  EXPECT_EQ(heartbeat.deadline(), at(100).mono);
}

TEST(Heartbeat, TellsTheSameTroubleOnce) {
  std::vector<std::string> notes;
  const NoteSink note = [&notes](const SourceNote& each) { notes.push_back(each.message); };
  Heartbeat heartbeat(SourceConfig{}, note);
  Answer bad;
  bad.error.emplace();
  heartbeat.take(bad);
  heartbeat.take(bad);
  EXPECT_EQ(notes.size(), 1U);
  heartbeat.take(Answer{});
  heartbeat.take(bad);
  EXPECT_EQ(notes.size(), 2U);
}

}  // namespace
}  // namespace outrider
