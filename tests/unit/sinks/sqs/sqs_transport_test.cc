// The transport over real sockets. tests/fault/sink_contract.cc has it under KeyedSink.
#include "sinks/sqs/sqs_transport.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <map>

#include "support/cpp/fake_sqs.h"

namespace outrider::test {
namespace {

using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using Sent = SendOutcome::Kind;

class SqsTransportTest : public ::testing::Test {
 protected:
  static Now now() { return SystemClock().now(); }

  void make() { transport_ = make_sqs_transport(*loop_, config_).value(); }

  void connect() {
    make();
    ASSERT_TRUE(
        until([&] { return admit() == ProduceStatus::accepted && transport_->has_room(); }));
  }

  ProduceResult admit() { return transport_->admit(record_, now()); }

  /// As many as there is room for, up to `count`; returns how many.
  std::size_t send(std::size_t count) {
    std::size_t sent = 0;
    for (; sent < count && transport_->has_room(); ++sent, ++tickets_) {
      transport_->send(tickets_, make_message(record_, std::to_string(tickets_)), now());
    }
    transport_->flush(now());
    return sent;
  }

  bool until(const std::function<bool()>& done) {
    const MonoTime end = now().mono + std::chrono::seconds(90);
    while (!done()) {
      if (now().mono > end) return false;
      pass_a_moment(*loop_, server_, *transport_);
      if (const Result<> driven = transport_->drive(now()); !driven) error_ = driven.error();
      for (SendOutcome outcome; transport_->next_outcome(outcome);) {
        EXPECT_TRUE(outcomes_.emplace(outcome.ticket, outcome).second);
      }
    }
    return true;
  }

  /// Of `count` new messages, in their order.
  std::vector<Sent> exchange(std::size_t count) {
    outcomes_.clear();
    EXPECT_TRUE(until([&] { return transport_->has_room(); }));
    const std::size_t sent = send(count);
    EXPECT_EQ(sent, count);
    EXPECT_TRUE(until([&] { return outcomes_.size() == sent; }));
    std::vector<Sent> kinds;
    for (const auto& [ticket, outcome] : outcomes_) kinds.push_back(outcome.kind);
    return kinds;
  }

  FakeSqs server_;
  SqsConfig config_ = loopback_section(server_);
  std::unique_ptr<EventLoop> loop_ = EventLoop::create().value();
  std::unique_ptr<Transport> transport_;
  Record record_{"orders", "k", "v", {}, 0, 0, {}};
  std::uint64_t tickets_ = 0;
  std::map<std::uint64_t, SendOutcome> outcomes_;
  std::optional<Error> error_;
};

TEST_F(SqsTransportTest, SendsFullBatchesAtOnceOverKeptConnections) {
  config_.requests_max = 4;
  connect();
  server_.stalled = true;
  EXPECT_EQ(send(100), 40U);
  ASSERT_TRUE(until([&] { return server_.unanswered() == 4; }));
  EXPECT_TRUE(outcomes_.empty());
  server_.stalled = false;
  ASSERT_TRUE(until([&] { return outcomes_.size() == 40; }));
  EXPECT_THAT(exchange(40), Each(Sent::delivered));
  EXPECT_EQ(server_.batches.size(), 8U);
  EXPECT_EQ(server_.connections_made(), 4U);
}

TEST_F(SqsTransportTest, HoldsOnlySoManyBytes) {
  connect();
  const std::string value(kSqsBatchBytesMax, 'x');
  record_.value = value;
  EXPECT_EQ(send(100), kSqsHeldBytesMax / value.size());
}

TEST_F(SqsTransportTest, EntriesOfOneBatchFareDifferently) {
  connect();
  server_.fail_entry = [](const JsonDom& entry) -> std::string {
    if (entry["Id"].text() == "0") return R"("Code":"InternalError","SenderFault":false)";
    return entry["Id"].text() == "2" ? R"("Code":"InvalidMessageContents","SenderFault":true)" : "";
  };
  EXPECT_THAT(exchange(3), ElementsAre(Sent::again, Sent::delivered, Sent::refused));
  EXPECT_EQ(outcomes_[2].error.kind, ErrorKind::poison);
}

TEST_F(SqsTransportTest, ThrottlingIsBackpressureAndNoTrouble) {
  config_.requests_max = 4;
  connect();
  server_.refuse = refusing(400, "RequestThrottled");
  for (int i = 0; i < 4; ++i) {
    EXPECT_THAT(exchange(1), Each(Sent::again));
    EXPECT_FALSE(transport_->has_room());
  }
  EXPECT_FALSE(transport_->trouble());
  EXPECT_THAT(describe(transport_->stall_reason()), HasSubstr("throttles queue \"orders.fifo\""));
  ASSERT_TRUE(until([&] { return transport_->has_room(); }));
  EXPECT_EQ(send(100), kSqsBatchEntriesMax);
}

TEST_F(SqsTransportTest, AnOutageIsTroubleThatEndsWithoutAMessage) {
  connect();
  server_.refuse = refusing(0, "");
  for (int i = 0; i < 3; ++i) EXPECT_THAT(exchange(1), Each(Sent::again));
  EXPECT_THAT(describe(transport_->trouble()), HasSubstr("is not available"));
  server_.refuse = nullptr;
  ASSERT_TRUE(until([&] { return !transport_->trouble(); }));
  EXPECT_FALSE(error_);
}

TEST_F(SqsTransportTest, ARequestWithoutAnAnswerTimesOut) {
  config_.timeout_ms = 300;
  connect();
  server_.stalled = true;
  EXPECT_THAT(exchange(2), Each(Sent::again));
}

TEST_F(SqsTransportTest, ARefusedLoginIsAnErrorAlsoWhenIdle) {
  server_.refuse = refusing(403, "InvalidClientTokenId");
  make();
  EXPECT_TRUE(transport_->trouble());
  ASSERT_TRUE(until([&] { return error_.has_value(); }));
  EXPECT_EQ(error_->kind, ErrorKind::configuration);
  EXPECT_TRUE(transport_->trouble());
  server_.refuse = nullptr;
  transport_->restart(now());
  EXPECT_TRUE(until([&] { return !transport_->trouble(); }));
}

TEST_F(SqsTransportTest, ExpiredCredentialsAreFetchedAgain) {
  connect();
  const std::string token = std::string(std::getenv("AWS_SESSION_TOKEN")) + "+";
  server_.refuse = [&token](const FakeSqs::Request& request) {
    const bool renewed = request.head.find("Token: " + token) != std::string::npos;
    return renewed ? std::nullopt : std::optional(FakeSqs::Refusal{403, "ExpiredToken"});
  };
  EXPECT_THAT(exchange(1), Each(Sent::again));
  ::setenv("AWS_SESSION_TOKEN", token.c_str(), 1);
  const MonoTime end = now().mono + std::chrono::seconds(90);
  while (server_.stored.empty() && now().mono < end) exchange(1);
  EXPECT_EQ(server_.stored.size(), 1U);
  EXPECT_FALSE(error_);
}

TEST_F(SqsTransportTest, RefusedCredentialsAreFetchedAgain) {
  connect();
  const std::string token = std::string(std::getenv("AWS_SESSION_TOKEN")) + "+";
  server_.refuse = [&token](const FakeSqs::Request& request) {
    const bool renewed = request.head.find("Token: " + token) != std::string::npos;
    return renewed ? std::nullopt : std::optional(FakeSqs::Refusal{403, "InvalidClientTokenId"});
  };
  EXPECT_THAT(exchange(1), Each(Sent::again));
  EXPECT_THAT(describe(transport_->trouble()), HasSubstr("does not accept the credentials"));
  ::setenv("AWS_SESSION_TOKEN", token.c_str(), 1);
  EXPECT_THAT(exchange(1), Each(Sent::delivered));
}

TEST_F(SqsTransportTest, AQueueThatVanishesIsTheDestinationsFault) {
  connect();
  server_.refuse = refusing(400, "QueueDoesNotExist");
  EXPECT_THAT(exchange(2), Each(Sent::refused));
  EXPECT_EQ(outcomes_[0].error.kind, ErrorKind::configuration);
  transport_->restart(now());
  ASSERT_TRUE(until([&] { return !admit(); }));
  EXPECT_FALSE(transport_->trouble());
  server_.refuse = nullptr;
  EXPECT_TRUE(until([&] { return admit() == ProduceStatus::accepted; }));
}

TEST_F(SqsTransportTest, ABatchThatIsTooLargeInSumBlamesNoMessage) {
  connect();
  server_.refuse = [](const FakeSqs::Request& request) {
    const bool fits = request.entries.size() < 2;
    return fits ? std::nullopt : std::optional(FakeSqs::Refusal{400, "BatchRequestTooLong"});
  };
  EXPECT_THAT(exchange(2), Each(Sent::again));
  EXPECT_THAT(exchange(2), Each(Sent::delivered));
  server_.refuse = refusing(400, "BatchRequestTooLong");
  EXPECT_THAT(exchange(1), Each(Sent::refused));
}

TEST_F(SqsTransportTest, WhatCanNeverBeSentIsPoisonAtOnce) {
  make();
  const std::string large(std::size_t{2} << 20U, 'x');
  record_.value = large;
  EXPECT_EQ(admit().error().reason, RejectReason::too_large);
  record_.value = "v";
  record_.topic = std::string_view(large).substr(0, 76);
  EXPECT_EQ(admit().error().kind, ErrorKind::poison);
}

}  // namespace
}  // namespace outrider::test
