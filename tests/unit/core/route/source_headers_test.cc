#include "core/route/source_headers.h"

#include <gtest/gtest.h>

#include "outbox_sample.h"

namespace outrider {
namespace {

TEST(SourceHeaders, NameTheOutboxTableAndNotItsPartition) {
  Outbox outbox;
  outbox.mapper = with_source_headers(std::move(outbox.mapper));
  const QualifiedName root = outbox.relation.name;
  outbox.relation.name = {"archive", "outbox_2026"};
  outbox.root = &root;
  ASSERT_TRUE(outbox.map());
  EXPECT_EQ(outbox.row.record.headers.front().name, "id");
  EXPECT_EQ(header_of(outbox.row.record, "outrider.schema"), "public");
  EXPECT_EQ(header_of(outbox.row.record, "outrider.table"), "outbox");
}

TEST(SourceHeaders, NameThePrefixOfAMessageAndLeaveAnAnnotationAlone) {
  OutboxConfig config;
  config.messages.prefixes = {"shop"};
  Outbox outbox(config);
  outbox.mapper = with_source_headers(std::move(outbox.mapper));
  const auto map = [&outbox](std::string_view content) {
    return outbox.mapper->map_message({true, {}, "shop", content}, {}, outbox.row);
  };
  ASSERT_TRUE(map(R"({"id": 1, "event_type": "a", "aggregate_id": 1, "payload": 1})"));
  EXPECT_EQ(header_of(outbox.row.record, "outrider.schema"), "message");
  EXPECT_EQ(header_of(outbox.row.record, "outrider.table"), "shop");
  ASSERT_TRUE(map(R"({"annotate": {"actor": "anna"}})"));
  EXPECT_EQ(outbox.row.record.headers.size(), 1U);
}

}  // namespace
}  // namespace outrider
