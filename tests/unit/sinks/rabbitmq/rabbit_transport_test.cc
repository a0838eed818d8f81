#include "sinks/rabbitmq/rabbit_transport.h"

#include <gmock/gmock.h>

#include <chrono>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "fault/silent_listener.h"
#include "sinks/rabbitmq/confirm_channel.h"
#include "support/cpp/fake_rabbit.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;
using test::FakeRabbit;
using ::testing::HasSubstr;
using ::testing::Not;
using Fate = FakeRabbit::Fate;

/// Timeouts are so long that only skip() reaches them.
class RabbitTransportTest : public ::testing::Test {
 protected:
  using Fates = std::map<std::uint64_t, std::string>;

  RabbitTransportTest() {
    pipeline_.rabbitmq.hosts.raw = broker_.address();
    pipeline_.rabbitmq.heartbeat_ms = 0;
    pipeline_.rabbitmq.connect_timeout_ms = 300'000;
    pipeline_.rabbitmq.confirm_timeout_ms = 600'000;
  }

  Now now() const {
    Now time = SystemClock().now();
    time.mono += skipped_;
    return time;
  }
  void skip(std::chrono::seconds time) { skipped_ += time; }

  void make() {
    transport_ = make_rabbitmq_transport(
                     *loop_, pipeline_, [](const SecretText& text) { return text.raw; },
                     [this](LogLevel, std::string_view line) { log_ += line; })
                     .value();
  }
  bool connect() {
    make();
    return until([&] { return transport_->has_room(); });
  }

  void turn() {
    broker_.serve();
    second_.serve();
    loop_->wait(SystemClock().now().mono + 200us);
    if (auto driven = transport_->drive(now()); !driven) errors_.push_back(driven.error());
    for (SendOutcome outcome; transport_->next_outcome(outcome);) {
      const char* kind = outcome.kind == SendOutcome::Kind::again ? "again " : "refused ";
      const bool delivered = outcome.kind == SendOutcome::Kind::delivered;
      EXPECT_TRUE(
          fates_.emplace(outcome.ticket, delivered ? "ok" : kind + outcome.error.code).second);
    }
  }
  bool until(const std::function<bool()>& done) {
    const MonoTime end = SystemClock().now().mono + 90s;
    while (!done()) {
      if (SystemClock().now().mono > end) return false;
      turn();
    }
    return true;
  }
  void idle() {
    for (int i = 0; i < 20; ++i) turn();
  }
  Fates fates(std::size_t count) {
    until([&] { return fates_.size() >= count; });
    return fates_;
  }

  static Record record_of(std::string_view topic, std::string_view id, std::string_view body) {
    Record record;
    record.topic = topic;
    record.key = "k";
    record.value = body;
    if (!id.empty()) record.headers = {{"id", id}};
    return record;
  }
  ProduceResult admit(const Record& record) {
    ProduceResult result;
    until([&] { return (result = transport_->admit(record, now())) != ProduceStatus::busy; });
    return result;
  }
  void send_admitted(const Record& record) {
    ASSERT_TRUE(until([&] { return transport_->has_room(); }));
    transport_->send(++tickets_, make_message(record), now());
    transport_->flush(now());
  }
  void send(std::string_view id, std::string_view body = "body", std::string_view topic = "a") {
    const Record record = record_of(topic, id, body);
    ASSERT_TRUE(admit(record));
    send_admitted(record);
  }
  /// The test answers by hand.
  void send_unanswered(const std::vector<std::string>& ids) {
    broker_.fate = [](const auto&) { return Fate::no_answer; };
    const std::size_t count = broker_.published.size() + ids.size();
    for (const std::string& id : ids) send(id);
    ASSERT_TRUE(until([&] { return broker_.published.size() == count; }));
    broker_.fate = [](const auto&) { return Fate::store; };
  }

  FakeRabbit broker_;
  FakeRabbit second_;
  PipelineConfig pipeline_;
  std::string log_;
  std::unique_ptr<EventLoop> loop_ = EventLoop::create().value();
  std::unique_ptr<Transport> transport_;
  std::vector<Error> errors_;
  Fates fates_;
  std::uint64_t tickets_ = 0;
  std::chrono::seconds skipped_{0};
};

TEST_F(RabbitTransportTest, PublishesMandatoryAndPersistentInFramesOfTheBrokersSize) {
  broker_.frame_bytes = 4096;
  ASSERT_TRUE(connect());
  EXPECT_FALSE(transport_->trouble());
  const std::string body = std::string(3 * 4088, 'x') + "y";
  send("7", body);
  EXPECT_EQ(fates(1), (Fates{{1, "ok"}}));
  ASSERT_EQ(broker_.stored.size(), 1U);
  const FakeRabbit::Published& message = broker_.stored[0];
  EXPECT_TRUE(message.mandatory && message.persistent && message.body == body);
  EXPECT_EQ(message.id + message.key + message.exchange + message.routing_key, "7kaa");

  Record wide = record_of("a", "8", "");
  wide.headers.push_back({"wide", body});
  send_admitted(wide);
  EXPECT_EQ(fates(2)[2], "refused HEADERS_TOO_LARGE");
}

TEST_F(RabbitTransportTest, ConfirmsMayComeGroupedAndOutOfOrder) {
  ASSERT_TRUE(connect());
  send_unanswered({"1", "2", "3", "4", "5", "6"});
  broker_.ack(5);
  broker_.nack(2);
  broker_.ack(3, true);
  EXPECT_EQ(fates(4), (Fates{{1, "ok"}, {2, "again NACK"}, {3, "ok"}, {5, "ok"}}));
  broker_.nack(6, true);
  fates(6);
  EXPECT_EQ(fates_[4] + fates_[5] + fates_[6], "again NACKokagain NACK");
}

TEST_F(RabbitTransportTest, AReturnFindsItsMessageAmongIdenticalOnes) {
  ASSERT_TRUE(connect());
  send_unanswered({"x", "x", "x", "", "", "y", "y"});
  EXPECT_EQ(broker_.published[0].tag_header + broker_.published[5].tag_header, "");
  for (const std::size_t at : {1U, 4U, 5U}) broker_.give_back(broker_.published[at]);
  broker_.ack(7, true);
  const std::string no = "refused NO_ROUTE";
  EXPECT_EQ(fates(7),
            (Fates{{1, "ok"}, {2, no}, {3, "ok"}, {4, "ok"}, {5, no}, {6, no}, {7, "ok"}}));
}

TEST_F(RabbitTransportTest, AnAnswerThatFitsNoMessageIsNoSuccess) {
  ASSERT_TRUE(connect());
  send_unanswered({"1"});
  FakeRabbit::Published stranger = broker_.published[0];
  stranger.id = "2";
  broker_.give_back(stranger);
  broker_.ack(1);
  EXPECT_EQ(fates(1)[1], "again PROTOCOL");
  send_unanswered({"1"});
  broker_.ack(2, true);
  EXPECT_EQ(fates(2)[2], "again PROTOCOL");
}

TEST_F(RabbitTransportTest, AMissingExchangeDisturbsNoOtherMessage) {
  broker_.refused_exchanges = {{"missing", AMQP_NOT_FOUND}};
  ASSERT_TRUE(connect());
  send_unanswered({"1"});
  const Rejection missing = admit(record_of("missing", "2", "")).error();
  EXPECT_EQ(missing.kind, ErrorKind::configuration);
  EXPECT_EQ(missing.code, "NOT_FOUND");
  broker_.ack(1);
  broker_.refused_exchanges.clear();
  send("2", "", "missing");
  EXPECT_EQ(fates(2), (Fates{{1, "ok"}, {2, "ok"}}));
  EXPECT_EQ(broker_.confirming_channels, 1U);
}

TEST_F(RabbitTransportTest, AForbiddenExchangeIsAskedOfANewLoginAndRepeatsNoOtherMessage) {
  broker_.refused_exchanges = {{"forbidden", AMQP_ACCESS_REFUSED}};
  ASSERT_TRUE(connect());
  send_unanswered({"1"});
  const Record forbidden = record_of("forbidden", "2", "");
  ASSERT_TRUE(until([&] {
    EXPECT_EQ(transport_->admit(forbidden, now()), ProduceStatus::busy);
    return !transport_->has_room();
  }));
  idle();
  EXPECT_EQ(broker_.connections, 1U);
  broker_.ack(1);
  EXPECT_EQ(admit(forbidden).error().reason, RejectReason::not_authorised);
  EXPECT_GE(broker_.connections, 2U);
  send("3");
  EXPECT_EQ(fates(2), (Fates{{1, "ok"}, {2, "ok"}}));
  EXPECT_EQ(broker_.published.size(), 2U);
  EXPECT_FALSE(transport_->trouble());
}

TEST_F(RabbitTransportTest, AnExpiredTokenBlamesNoMessageAndItsSuccessorIsUsed) {
  ASSERT_TRUE(connect());
  for (const char* token : {"second", "third"}) {
    fates_.clear();
    send_unanswered({"1", "2"});
    pipeline_.rabbitmq.password.raw = broker_.password = token;
    broker_.close_channel(1, AMQP_ACCESS_REFUSED, "token has expired");
    fates(2);
    send("1");
    const std::string again = "again ACCESS_REFUSED";
    EXPECT_EQ(fates(3), (Fates{{tickets_ - 2, again}, {tickets_ - 1, again}, {tickets_, "ok"}}));
  }
  EXPECT_EQ(broker_.connections, 3U);
  EXPECT_TRUE(errors_.empty());
}

TEST_F(RabbitTransportTest, AnExpiredTokenWithoutASuccessorIsTheBrokersTrouble) {
  ASSERT_TRUE(connect());
  send_unanswered({"1"});
  broker_.password = "not yet known";
  broker_.close_channel(1, AMQP_ACCESS_REFUSED, "token has expired");
  EXPECT_EQ(fates(1)[1], "again ACCESS_REFUSED");
  ASSERT_TRUE(until([&] { return !errors_.empty(); }));
  EXPECT_THAT(describe(transport_->trouble()), HasSubstr("refuses the login"));
}

TEST_F(RabbitTransportTest, WithTheSameCredentialsTheCulpritAmongSeveralIsFoundFirst) {
  ASSERT_TRUE(connect());
  send_unanswered({"1", "2"});
  broker_.close_channel(1, AMQP_ACCESS_REFUSED, "access to topic");
  EXPECT_EQ(fates(2), (Fates{{1, "refused ACCESS_REFUSED"}, {2, "refused ACCESS_REFUSED"}}));
  EXPECT_EQ(broker_.connections, 1U);
}

TEST_F(RabbitTransportTest, NewLoginsForAPermissionGetRarerUntilTheCredentialsChange) {
  broker_.refused_exchanges = {{"a", AMQP_ACCESS_REFUSED}};
  ASSERT_TRUE(connect());
  for (int second = 0; second < 300; second += 2, skip(2s)) {
    ASSERT_FALSE(admit(record_of("a", "1", "")));
  }
  const std::size_t before = broker_.connections;
  EXPECT_GE(before, 6U);
  EXPECT_LE(before, 20U);
  pipeline_.rabbitmq.password.raw = broker_.password = "other";
  ASSERT_FALSE(admit(record_of("a", "1", "")));
  EXPECT_GT(broker_.connections, before);
}

TEST_F(RabbitTransportTest, AfterAnExchangeIsDeletedOnlyItsMessageIsRefused) {
  ASSERT_TRUE(connect());
  ASSERT_TRUE(admit(record_of("gone", "", "")));
  send_unanswered({"1"});
  broker_.refused_exchanges = {{"gone", AMQP_NOT_FOUND}};
  send("2", "", "gone");
  EXPECT_EQ(fates(2), (Fates{{1, "again NOT_FOUND"}, {2, "again NOT_FOUND"}}));
  send_admitted(record_of("a", "1", ""));
  send_admitted(record_of("gone", "2", ""));
  send_admitted(record_of("a", "3", ""));
  fates(5);
  EXPECT_EQ(fates_[3] + fates_[4] + fates_[5], "okrefused NOT_FOUNDok");
  EXPECT_EQ(broker_.connections, 1U);
}

TEST_F(RabbitTransportTest, TheLargestMessageYetGoesAlone) {
  ASSERT_TRUE(connect());
  send_unanswered({"1"});
  broker_.fate = [](const auto& sent) { return sent.id == "2" ? Fate::too_large : Fate::store; };
  send("2", std::string(kAmqpFrameBytesMax + 1, 'x'));
  idle();
  EXPECT_EQ(broker_.published.size(), 1U);
  EXPECT_FALSE(transport_->has_room());
  broker_.ack(1);
  send("3");
  EXPECT_EQ(fates(3), (Fates{{1, "ok"}, {2, "refused MESSAGE_TOO_LARGE"}, {3, "ok"}}));
}

TEST_F(RabbitTransportTest, WhereTheCulpritIsUnknownAllAreBlamed) {
  ASSERT_TRUE(connect());
  send_unanswered({"1", "2", "3"});
  broker_.ack(1);
  broker_.close_channel(1, AMQP_PRECONDITION_FAILED, "invalid message");
  const std::string blamed = "refused PRECONDITION_FAILED";
  EXPECT_EQ(fates(3), (Fates{{1, "ok"}, {2, blamed}, {3, blamed}}));
}

TEST_F(RabbitTransportTest, AChannelThatKeepsBeingRejectedIsReplaced) {
  ASSERT_TRUE(connect());
  broker_.fate = [&](const auto&) {
    return broker_.confirming_channels == 1 ? Fate::nack : Fate::store;
  };
  send("1");
  fates(1);
  skip(ConfirmChannel::kRenewAfterRejection);
  send("1");
  fates(2);
  send("1");
  EXPECT_EQ(fates(3), (Fates{{1, "again NACK"}, {2, "again NACK"}, {3, "ok"}}));
  EXPECT_EQ(broker_.connections, 1U);
}

TEST_F(RabbitTransportTest, AnAlarmHasNoTimeoutAndRepeatsNothing) {
  ASSERT_TRUE(connect());
  send_unanswered({"1"});
  broker_.say(0, AMQP_CONNECTION_BLOCKED_METHOD, amqp_connection_blocked_t{amqp_view("low")});
  ASSERT_TRUE(until([&] { return transport_->trouble().has_value(); }));
  EXPECT_THAT(describe(transport_->trouble()), HasSubstr("alarm: low"));
  EXPECT_FALSE(transport_->has_room());
  skip(3600s);
  broker_.say(0, AMQP_CONNECTION_UNBLOCKED_METHOD, amqp_connection_unblocked_t{});
  ASSERT_TRUE(until([&] { return transport_->has_room(); }));
  idle();
  broker_.ack(1);
  EXPECT_EQ(fates(1)[1], "ok");
}

TEST_F(RabbitTransportTest, APeerThatDoesNotReadTakesNoMoreThanTheKernelAndTheLimit) {
  ASSERT_TRUE(connect());
  const std::string body(100'000, 'x');
  send("0", body);
  broker_.reading = false;
  while (transport_->has_room()) {
    send(std::to_string(tickets_), body);
    ASSERT_LT(tickets_, 1'000U);
  }
  broker_.reading = true;
  fates(tickets_);
  ASSERT_EQ(broker_.stored.size(), tickets_);
  EXPECT_EQ(broker_.stored.back().body, body);
}

TEST_F(RabbitTransportTest, TheUnconfirmedAreLimited) {
  ASSERT_TRUE(connect());
  send_unanswered(std::vector<std::string>(ConfirmChannel::kUnconfirmedMax));
  EXPECT_FALSE(transport_->has_room());
  broker_.ack(1);
  EXPECT_TRUE(until([&] { return transport_->has_room(); }));
}

TEST_F(RabbitTransportTest, ALateConfirmOrACutLeadsToTheNextHost) {
  pipeline_.rabbitmq.hosts.raw += "," + second_.address();
  ASSERT_TRUE(connect());
  send_unanswered({"1"});
  EXPECT_THAT(describe(transport_->stall_reason()), HasSubstr("not confirmed"));
  skip(600s);
  EXPECT_EQ(fates(1)[1], "again CONFIRM_TIMEOUT");
  second_.fate = [](const auto&) { return Fate::no_answer; };
  send("1");
  ASSERT_TRUE(until([&] { return second_.published.size() == 1; }));
  second_.cut();
  EXPECT_EQ(fates(2)[2], "again NETWORK");
  send("1");
  EXPECT_EQ(fates(3)[3], "ok");
  EXPECT_EQ(broker_.connections, 2U);
  EXPECT_TRUE(errors_.empty());
}

TEST_F(RabbitTransportTest, ASilentHostIsPassedOver) {
  const test::SilentListener silent;
  pipeline_.rabbitmq.hosts.raw = silent.address() + "," + broker_.address();
  make();
  idle();
  EXPECT_TRUE(transport_->trouble());
  skip(300s);
  EXPECT_TRUE(until([&] { return transport_->has_room(); }));
  EXPECT_THAT(log_, HasSubstr("connect_timeout_ms"));
}

TEST_F(RabbitTransportTest, HeartbeatsAreSentAndMissed) {
  pipeline_.rabbitmq.heartbeat_ms = 200'000;
  ASSERT_TRUE(connect());
  const std::size_t before = broker_.bytes_read;
  EXPECT_LE(transport_->deadline().value(), now().mono + 100s);
  skip(100s);
  EXPECT_TRUE(until([&] { return broker_.bytes_read == before + 8; }));
  skip(300s);
  ASSERT_TRUE(until([&] { return broker_.connections == 2; }));
  EXPECT_THAT(log_, HasSubstr("no heartbeat for 400 s"));
}

TEST_F(RabbitTransportTest, ARefusedLoginIsAnErrorAndARotatedPasswordIsPickedUp) {
  pipeline_.rabbitmq.password.raw = "hunter2";
  make();
  ASSERT_TRUE(until([&] { return !errors_.empty(); }));
  EXPECT_EQ(errors_[0].kind, ErrorKind::configuration);
  EXPECT_THAT(log_ + describe(transport_->trouble()) + describe(errors_[0]),
              Not(HasSubstr("hunter2")));
  pipeline_.rabbitmq.password.raw = broker_.password = std::string(5'000, 't');
  EXPECT_TRUE(until([&] { return transport_->has_room(); }));
}

TEST_F(RabbitTransportTest, RefusedLoginsGetRarerUntilTheCredentialsChange) {
  broker_.password = "other";
  make();
  // A connection that is being made has a deadline within 100 ms, or else the long timeout.
  const auto pauses = [&] {
    const auto left = transport_->deadline().value() - now().mono;
    return left > 100ms && left <= 2s;
  };
  for (int second = 0; second < 200; second += 2, skip(2s)) {
    turn();
    ASSERT_TRUE(until(pauses));
  }
  EXPECT_GE(broker_.connections, 8U);
  EXPECT_LE(broker_.connections, 40U);
  pipeline_.rabbitmq.password.raw = "other";
  turn();
  EXPECT_FALSE(pauses());
  EXPECT_TRUE(until([&] { return transport_->has_room(); }));
}

TEST_F(RabbitTransportTest, TheCertificateLogsInIfThereIsNoPasswordOrTheBrokerTakesNone) {
  pipeline_.rabbitmq.certificate_file = "unused without TLS";
  for (const auto& [password, offered, chosen] : {std::tuple{"guest", "EXTERNAL PLAIN", "PLAIN"},
                                                  {"", "PLAIN EXTERNAL", "EXTERNAL"},
                                                  {"guest", "EXTERNAL", "EXTERNAL"},
                                                  {"", "PLAIN", "PLAIN"}}) {
    pipeline_.rabbitmq.password.raw = broker_.password = password;
    broker_.mechanisms = offered;
    ASSERT_TRUE(connect());
    EXPECT_EQ(broker_.mechanism, chosen) << offered;
  }
  pipeline_.rabbitmq.certificate_file.clear();
  broker_.mechanisms = "EXTERNAL";
  make();
  ASSERT_TRUE(until([&] { return !errors_.empty(); }));
  EXPECT_THAT(errors_[0].hint, HasSubstr("certificate_file"));
}

TEST_F(RabbitTransportTest, ARestartKeepsOnlyAnIdleConnection) {
  ASSERT_TRUE(connect());
  transport_->restart(now());
  send_unanswered({"1"});
  EXPECT_EQ(broker_.connections, 1U);
  transport_->restart(now());
  send("2");
  EXPECT_EQ(fates(1), (Fates{{2, "ok"}}));
  EXPECT_EQ(broker_.connections, 2U);
}

}  // namespace
}  // namespace outrider
