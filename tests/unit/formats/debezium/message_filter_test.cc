#include "formats/debezium/message_filter.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

TEST(MessageFilter, TakesAllWithoutAList) {
  MessageFilter filter = std::move(MessageFilter::create({}).value());
  EXPECT_TRUE(filter.takes(""));
  EXPECT_TRUE(filter.takes("any"));
  EXPECT_FALSE(filter.takes("outrider.left")) << "the relay's own";
}

TEST(MessageFilter, MatchesWholePrefixesWithoutRegardToCase) {
  MessageFilter some =
      std::move(MessageFilter::create({{"message.prefix.include.list", "a|ab, Shop.*"}}).value());
  for (const char* taken : {"a", "AB", "shop", "shop:orders"}) {
    EXPECT_TRUE(some.takes(taken)) << taken;
  }
  for (const char* left : {"", "abc", "my shop"}) {
    EXPECT_FALSE(some.takes(left)) << left;
  }
  MessageFilter others =
      std::move(MessageFilter::create({{"message.prefix.exclude.list", "a, b:c"}}).value());
  EXPECT_FALSE(others.takes("a"));
  EXPECT_FALSE(others.takes("B:C"));
  EXPECT_TRUE(others.takes("b"));
  MessageFilter none =
      std::move(MessageFilter::create({{"message.prefix.exclude.list", ".*"}}).value());
  EXPECT_FALSE(none.takes(""));
  EXPECT_FALSE(none.takes("any"));
}

TEST(MessageFilter, RefusesBothListsAndBadPatterns) {
  EXPECT_EQ(MessageFilter::create(
                {{"message.prefix.include.list", "a"}, {"message.prefix.exclude.list", "b"}})
                .error()
                .kind,
            ErrorKind::configuration);
  EXPECT_FALSE(MessageFilter::create({{"message.prefix.include.list", "a("}}));
}

}  // namespace
}  // namespace outrider
