#include "sinks/rabbitmq/rabbit_access.h"

#include <gmock/gmock.h>

namespace outrider {
namespace {

TEST(RabbitAccess, HostsGetTheirPorts) {
  EXPECT_THAT(rabbit_addresses("a, b.example:1,[::1],[::1]:2", false).value(),
              ::testing::ElementsAre("a:5672", "b.example:1", "[::1]:5672", "[::1]:2"));
  EXPECT_THAT(rabbit_addresses("a", true).value(), ::testing::ElementsAre("a:5671"));
}

TEST(RabbitAccess, AnythingElseIsRefusedAndNotShown) {
  for (const char* hosts : {"", "a,", "a:", "a:0", "a:65536", "::1", "[::1", "[]", "[::1]x1", "a/b",
                            "amqp://me:hunter2@a", "me:hunter2@a"}) {
    const auto addresses = rabbit_addresses(hosts, false);
    ASSERT_FALSE(addresses) << hosts;
    EXPECT_EQ(describe(addresses.error()).find("hunter2"), std::string::npos);
  }
}

}  // namespace
}  // namespace outrider
