#include "core/route/trace_headers.h"

#include <gtest/gtest.h>

#include <string>

#include "outbox_sample.h"

namespace outrider {
namespace {

TEST(TraceHeaders, PassesTheTraceContextOn) {
  const std::string parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  OutboxConfig config;
  config.columns.trace_context = "tenant";
  Outbox outbox(config);
  ASSERT_TRUE(outbox.map({{"tenant", text(parent)}}));
  EXPECT_EQ(header_of(outbox.row.record, "traceparent"), parent);
  EXPECT_EQ(header_of(outbox.row.record, "tracestate"), "missing");
  const std::string properties = "#Thu Dec 17\ntraceparent=" + parent + "\ntracestate=a\\=1\n";
  ASSERT_TRUE(outbox.map({{"tenant", text(properties)}}));
  EXPECT_EQ(header_of(outbox.row.record, "traceparent"), parent);
  EXPECT_EQ(header_of(outbox.row.record, "tracestate"), "a=1");
  const std::string json = R"({"tracestate": "b=2", "traceparent": ")" + parent + "\"}";
  ASSERT_TRUE(outbox.map({{"tenant", text(json)}}));
  EXPECT_EQ(header_of(outbox.row.record, "traceparent"), parent);
  EXPECT_EQ(header_of(outbox.row.record, "tracestate"), "b=2");
  for (const std::string& bad : {std::string(R"({"traceparent": 1})"), "[" + json + "]",
                                 std::string(1'000'000, '[')}) {
    ASSERT_TRUE(outbox.map({{"tenant", text(bad)}}));
    EXPECT_EQ(header_of(outbox.row.record, "traceparent"), "missing");
  }
  const std::string zero = "00-" + std::string(32, '0') + "-b7ad6b7169203331-01";
  for (const std::string& bad : {std::string("rubbish"), std::string(), zero, parent + "-x"}) {
    ASSERT_TRUE(outbox.map({{"tenant", text(bad)}}));
    EXPECT_EQ(header_of(outbox.row.record, "traceparent"), "missing") << bad;
  }
}

}  // namespace
}  // namespace outrider
