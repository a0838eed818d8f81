// SimulatedWebhook is the webhook transport with a function in place of libcurl.
//
// The meaning of a reply and the pace of the requests are the product's own.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <random>
#include <utility>
#include <vector>

#include "sinks/webhook/receiver_pace.h"
#include "sinks/webhook/webhook_answer.h"

namespace outrider::sim {

class SimulatedWebhook final : public Transport {
 public:
  /// Is called when a request arrives. A reply that has timed out is given after the timeout.
  using Receiver = std::function<HttpReply(const std::vector<MessagePtr>&)>;

  /// `work` is how much longer a success takes than a failure.
  SimulatedWebhook(WebhookAccess access, Receiver receiver, std::chrono::milliseconds work,
                   std::uint64_t seed)
      : access_(std::move(access)),
        receiver_(std::move(receiver)),
        work_(work),
        random_(seed),
        backoff_(static_cast<std::size_t>(access_.config.requests_max), seed,
                 ReceiverPace::kRequestsFirst) {}

  ProduceResult admit(const Record& /*record*/, Now /*now*/) override {
    return ProduceStatus::accepted;
  }
  bool has_room() const override { return wire_.size() < pace_.window(); }
  std::size_t risky_sends_max() const override { return pace_.risky_sends_max(); }

  void send(std::uint64_t ticket, MessagePtr message, Now now) override {
    send_batch(ticket, {std::move(message)}, now);
  }
  void send_batch(std::uint64_t ticket, const std::vector<MessagePtr>& messages, Now now) override {
    wire_.emplace(now.mono + latency(),
                  Exchange{ticket, pace_.begin(wire_.size(), now.mono), messages});
  }
  void flush(Now /*now*/) override {}

  Result<> drive(Now now) override {
    pace_.advance(now.mono);
    while (!wire_.empty() && wire_.begin()->first <= now.mono) {
      Exchange exchange = std::move(wire_.extract(wire_.begin()).mapped());
      if (!std::exchange(exchange.has_arrived, true)) {
        exchange.reply = receiver_(exchange.messages);
        const std::chrono::milliseconds timeout(access_.config.timeout_ms);
        const MonoTime due =
            exchange.reply.timed_out ? exchange.request.sent_at + timeout : now.mono + latency();
        const bool succeeds = exchange.reply.status == 200;
        wire_.emplace(succeeds ? due + work_ : due, std::move(exchange));
        continue;
      }
      outcomes_.push_back(judge_webhook_reply(exchange.reply, access_, exchange.messages.size()));
      outcomes_.back().ticket = exchange.ticket;
      pace_.end(exchange.request, exchange.reply, outcomes_.back(), now.mono);
    }
    return {};
  }

  std::optional<MonoTime> deadline() const override {
    return wire_.empty() ? pace_.deadline() : earliest(pace_.deadline(), wire_.begin()->first);
  }

  bool next_outcome(SendOutcome& outcome) override {
    if (outcomes_.empty()) return false;
    outcome = std::move(outcomes_.front());
    outcomes_.pop_front();
    return true;
  }

  void restart(Now /*now*/) override { wire_.clear(); }
  Trouble trouble() const override { return {}; }
  Grouping grouping() const override { return Grouping::by_key; }
  bool has_destination_per_topic() const override { return access_.per_topic; }
  BatchLimits batch_limits() const override {
    return {static_cast<std::size_t>(access_.config.batch_events_max),
            static_cast<std::size_t>(access_.config.batch_bytes_max), !access_.per_topic};
  }
  std::chrono::milliseconds patience() const override {
    return std::chrono::milliseconds(access_.config.patience_ms);
  }

 private:
  struct Exchange {
    std::uint64_t ticket = 0;
    ReceiverPace::Request request;
    std::vector<MessagePtr> messages;
    bool has_arrived = false;
    HttpReply reply = {};
  };

  /// Of one way. It varies, so that requests and replies overtake each other.
  std::chrono::milliseconds latency() { return std::chrono::milliseconds(1 + random_() % 20); }

  const WebhookAccess access_;
  const Receiver receiver_;
  const std::chrono::milliseconds work_;
  std::mt19937_64 random_;
  RequestPace backoff_;
  ReceiverPace pace_{backoff_, access_.config};
  std::multimap<MonoTime, Exchange> wire_;
  std::deque<SendOutcome> outcomes_;
};

}  // namespace outrider::sim
