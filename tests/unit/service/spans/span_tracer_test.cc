#include "service/spans/span_tracer.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace outrider {
namespace {

using std::chrono::seconds;

class SpanTracerTest : public ::testing::Test {
 protected:
  /// Relays one event that was committed a minute ago, by the server's clock.
  Span relay() {
    tracer_.taken(1, {id_, "orders", headers_, kNow - seconds(60)}, kNow);
    tracer_.settled(1, {}, kNow + seconds(1));
    return spans_.back();
  }

  static constexpr WallTime kNow{seconds(1'800'000'000)};
  std::string id_ = "7";
  std::vector<RecordHeader> headers_ = {
      {"traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"}};
  std::vector<Span> spans_;
  SpanTracer tracer_{{}, [this](const SpanOrigin&, const Span& span) { spans_.push_back(span); }};
};

TEST_F(SpanTracerTest, TheCommitIsCorrectedByWhatBothMeasurementsProve) {
  const auto age_with = [this](int at_least, int at_most) {
    tracer_.set_clock_ahead(seconds(at_least), seconds(at_most));
    return kNow - relay().start;
  };
  EXPECT_EQ(age_with(-1, 2), seconds(60));
  EXPECT_EQ(age_with(10, 12), seconds(70));
  EXPECT_EQ(age_with(-12, -10), seconds(50));
  EXPECT_EQ(age_with(10, 0), seconds(60)) << "the clocks were set since the stream began";
  EXPECT_EQ(age_with(-90, -90), seconds(0)) << "no event is sent before its commit";
}

TEST_F(SpanTracerTest, TextsAreBoundedAndValid) {
  id_ = "a\xFF" + std::string(1'000, 'x');
  const std::string longest(SpanTracer::kStateBytesMax, 's');
  headers_.push_back({"tracestate", longest});
  EXPECT_EQ(relay().event_id, "a\xEF\xBF\xBD" + std::string(SpanTracer::kTextBytesMax - 2, 'x'));
  EXPECT_EQ(relay().context_state, longest);
  const std::string too_long = longest + "s";
  headers_.push_back({"tracestate", too_long});
  EXPECT_EQ(relay().context_state, "");
}

TEST_F(SpanTracerTest, AnEventThatIsTakenAgainHasOneSpanWithItsLastOutcome) {
  tracer_.taken(1, {id_, "orders", headers_, kNow}, kNow);
  tracer_.refused(1, DeadLetterReason::topic_missing);
  EXPECT_FALSE(relay().failure);
  EXPECT_EQ(spans_.size(), 1U);
  EXPECT_TRUE(tracer_.under_way().empty());
}

}  // namespace
}  // namespace outrider
