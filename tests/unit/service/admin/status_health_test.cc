#include "service/admin/control_status.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdio>
#include <memory>
#include <string>

#include "base/json.h"
#include "commands/control/status_text.h"
#include "service/admin/status_health.h"

namespace outrider {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

/// A pipeline that was made and never turned: nothing is connected.
class StatusHealthTest : public ::testing::Test {
 protected:
  StatusHealthTest() {
    config_.name = "orders";
    config_.source.dsn.raw = "host=127.0.0.1 port=1 dbname=x user=x password=hunter2";
    config_.kafka.bootstrap_servers.raw = "127.0.0.1:1";
    config_.route.topic = "t";
    config_.limits.in_flight_records_max = 1'234;
    config_.limits.in_flight_bytes_max = 56'789;
    loop_ = std::move(*EventLoop::create());
    Result<std::unique_ptr<Pipeline>> made = Pipeline::create(*loop_, log_, clock_, config_, out_);
    EXPECT_TRUE(made) << made.error().message;
    pipeline_ = made->get();
    supervised_ = std::make_unique<SupervisedPipeline>(std::move(*made), OnPipelineFailure::exit);
    target_ = std::make_unique<PipelineTarget>(*supervised_);
  }
  ~StatusHealthTest() override { std::fclose(out_); }

  std::string text() {
    JsonWriter json;
    const Now now = clock_.now();
    append_process_status(json, now.mono - std::chrono::seconds(5), {target_.get()}, now);
    return json.json();
  }

  JsonDom status() {
    std::optional<JsonDom> tree = JsonDom::parse(text());
    EXPECT_TRUE(tree);
    return tree ? *tree : JsonDom{};
  }
  JsonDom pipeline() { return status()["pipelines"].elements().at(0); }

  std::FILE* out_ = std::tmpfile();
  SystemClock clock_;
  Log log_{LogConfig{LogLevel::error, LogFormat::text}};
  PipelineConfig config_;
  std::unique_ptr<EventLoop> loop_;
  std::unique_ptr<SupervisedPipeline> supervised_;
  Pipeline* pipeline_ = nullptr;
  std::unique_ptr<PipelineTarget> target_;
};

TEST_F(StatusHealthTest, TheDocumentHasAVersionOfItsForm) {
  const JsonDom found = status();
  EXPECT_EQ(found["schema_version"].text(), std::to_string(kStatusSchemaVersion));
  EXPECT_NE(found["version"].text(), "");
  EXPECT_EQ(found["uptime_s"].text(), "5");
  EXPECT_EQ(found["pipelines"].elements().size(), 1U);
}

TEST_F(StatusHealthTest, WhatNobodyHasMeasuredIsNull) {
  const JsonDom found = pipeline();
  EXPECT_EQ(found["slot_health"].kind(), JsonKind::null);
  EXPECT_TRUE(found.has("slot_health"));
  EXPECT_EQ(found["slot_verdicts"].elements().at(0)["concern"].text(), "unknown");
  EXPECT_EQ(found["catch_up"]["state"].text(), "unknown");
  for (const char* name : {"bytes_left", "bytes_per_s", "server_bytes_per_s", "seconds_left"}) {
    EXPECT_TRUE(found["catch_up"].has(name)) << name;
    EXPECT_EQ(found["catch_up"][name].kind(), JsonKind::null) << name;
  }
  EXPECT_EQ(found["dead_letters"]["in_table"].kind(), JsonKind::null);
  EXPECT_TRUE(found["dead_letters"]["recent"].elements().empty());
}

TEST_F(StatusHealthTest, LimitsAreThoseOfTheConfiguration) {
  const JsonDom found = pipeline();
  EXPECT_EQ(found["limits"]["in_flight_records_max"].text(),
            std::to_string(config_.limits.in_flight_records_max));
  EXPECT_EQ(found["limits"]["in_flight_bytes_max"].text(),
            std::to_string(config_.limits.in_flight_bytes_max));
  EXPECT_EQ(found["latency"]["bounds_us"].elements().size(), LatencyCounts::kBounds.size());
  EXPECT_EQ(found["latency"]["commit_to_ack"]["counts"].elements().size(),
            LatencyCounts::kBounds.size() + 1);
  EXPECT_EQ(found["latency"]["bounds_us"].elements().at(0).text(), "1000");
}

TEST_F(StatusHealthTest, CatchUpComesFromWhatTheServerSaid) {
  SlotHealth health;
  health.wal_end = Lsn::from_wire(20'000'000);
  Now now = clock_.now();
  for (std::uint64_t i = 0; i < 6; ++i) {
    health.seen_at = now.mono += std::chrono::seconds(1);
    health.confirmed_lsn = Lsn::from_wire(1'000'000 * (i + 1));
    pipeline_->meter().note_turn(health, Lsn(), Lsn(), now);
  }
  JsonWriter json;
  append_catch_up(json.open_object(), *pipeline_, /*is_ready=*/true, now);
  const JsonDom found = JsonDom::parse(json.close_object().json()).value_or(JsonDom())["catch_up"];
  EXPECT_EQ(found["state"].text(), "catching_up");
  EXPECT_EQ(found["bytes_left"].text(), "14000000");
  EXPECT_EQ(found["bytes_per_s"].text(), "1000000");
  EXPECT_EQ(found["seconds_left"].text(), "14");
  EXPECT_THAT(found["text"].text(), HasSubstr("done in about 14 s"));
  // The status of this pipeline, which is not ready, promises no end.
  EXPECT_EQ(pipeline()["catch_up"]["seconds_left"].kind(), JsonKind::null);
  EXPECT_THAT(pipeline()["catch_up"]["text"].text(), HasSubstr("held up"));
  pipeline_->meter().note_turn(std::nullopt, Lsn(), Lsn(), now);
  EXPECT_EQ(pipeline()["catch_up"]["state"].text(), "unknown") << "the connection is lost";
}

TEST_F(StatusHealthTest, TroublesAndLettersAreTold) {
  const Error error =
      on_side(ErrorSide::database, transient("connection \"refused\"\n", "start it", "08006"));
  pipeline_->observer().on_source_lost(error, std::chrono::milliseconds(100));
  OutboxEvent event;
  event.event_id = "e-1";
  event.event_type = "made";
  pipeline_->observer().on_dead_letter(event, RowPlace{}, DeadLetterReason::too_large, error);
  const JsonDom found = pipeline();
  const JsonDom trouble = found["recent_errors"].elements().at(0);
  EXPECT_EQ(trouble["side"].text(), "database");
  EXPECT_EQ(trouble["code"].text(), "08006");
  EXPECT_EQ(trouble["message"].text(), error.message);
  EXPECT_EQ(trouble["count"].text(), "1");
  const JsonDom letter = found["dead_letters"]["recent"].elements().at(0);
  EXPECT_EQ(letter["reason"].text(), "too_large");
  EXPECT_EQ(letter["event_id"].text(), "e-1");
  EXPECT_THAT(text(), Not(HasSubstr("hunter2")));
}

TEST_F(StatusHealthTest, ThePeoplesTextNamesSlotAndCatchUp) {
  const std::string shown = status_text(status());
  EXPECT_THAT(shown, HasSubstr("catch-up"));
  EXPECT_THAT(shown, HasSubstr("not known: there is no connection"));
}

TEST_F(StatusHealthTest, TheMarkOfProgressMovesWithAnyOfIt) {
  const std::uint64_t before = pipeline_->progress_mark();
  EXPECT_EQ(pipeline_->progress_mark(), before);
  EXPECT_TRUE(pipeline_->owes_progress(clock_.now())) << "not opened yet: due at once";
  pipeline_->turn(clock_.now());
  EXPECT_NE(pipeline_->progress_mark(), before) << "it began to connect";
}

}  // namespace
}  // namespace outrider
