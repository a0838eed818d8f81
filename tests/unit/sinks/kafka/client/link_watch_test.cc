#include "sinks/kafka/client/link_watch.h"

#include <gmock/gmock.h>

#include <chrono>

namespace outrider {
namespace {

TEST(LinkWatch, ReportsTheLatestLoginErrorAndTimesFromTheFirst) {
  using std::chrono::seconds;
  LinkWatch link([](LogLevel, const auto&) {});
  const MonoTime start{};
  link.take_client_error(RD_KAFKA_RESP_ERR__SSL, "certificate verify failed", start);
  link.take_client_error(RD_KAFKA_RESP_ERR__AUTHENTICATION, "wrong password", start + seconds(4));

  EXPECT_THAT(describe(link.trouble(start + seconds(4))), ::testing::HasSubstr("wrong password"));
  EXPECT_FALSE(link.refused(seconds(5), start + seconds(4)));
  EXPECT_TRUE(link.refused(seconds(5), start + seconds(5)));
}

TEST(LinkWatch, AnOutageIsNotBlamedOnTheCauseOfAnEarlierOne) {
  using std::chrono::seconds;
  LinkWatch link([](LogLevel, const auto&) {});
  const auto all_down = [&link](int second) {
    const MonoTime now = MonoTime{} + seconds(second);
    link.take_client_error(RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN, "0/2 brokers are down", now);
    return link.trouble(now + seconds(20)).value_or(Error{});
  };
  link.take_client_error(RD_KAFKA_RESP_ERR__RESOLVE, "k:9092/1: Failed to resolve", MonoTime{});
  EXPECT_EQ(all_down(0).summary, "Kafka is unreachable (k:9092: unknown host name)");
  link.note_life();
  const Error later = all_down(25);
  EXPECT_EQ(later.summary, "Kafka is unreachable (no broker answers)");
  EXPECT_THAT(later.message, ::testing::Not(::testing::HasSubstr("0/2")));
}

TEST(LinkWatch, DoesNotSpinWhileTheFirstAnswerIsAwaited) {
  const KafkaHandle client(rd_kafka_new(RD_KAFKA_PRODUCER, nullptr, nullptr, 0));
  LinkWatch link([](LogLevel, const auto&) {});
  const MonoTime now = MonoTime{} + std::chrono::hours(1);
  link.drive(client.get(), now);
  EXPECT_GT(link.deadline(std::chrono::seconds(5), now), now);
}

}  // namespace
}  // namespace outrider
