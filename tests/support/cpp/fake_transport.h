// FakeBroker: a broker behind Transport that answers out of order, refuses and loses.
//
// `fate` decides about each message when it arrives. What was sent still arrives after a restart or
// with its transport gone, and its outcome goes to whoever is connected under the same transport.
// The broker outlives its transports.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "sinks/keyed/transport.h"

namespace outrider {

class FakeBroker {
 public:
  enum class Fate : std::uint8_t {
    store,
    put_off,
    store_unconfirmed,
    too_large,
    no_destination,
    crash,     ///< The receiver fails while it handles the message.
    throttle,  ///< It asks for kPause.
  };
  static constexpr std::chrono::seconds kPause{5};
  struct Stored {
    std::string topic;
    std::string key;
    std::string value;
    std::string identity;
  };

  std::function<Fate(const Message&)> fate = [](const Message&) { return Fate::store; };
  ProduceResult admission = ProduceStatus::accepted;
  Grouping grouping = Grouping::by_topic_and_key;
  bool deduplicates = false;
  BatchLimits batch_limits;
  std::size_t room = 1'000'000;
  int latency_min_ms = 1;
  int latency_max_ms = 1;
  std::mt19937_64 random{1};

  std::vector<Stored> log;
  std::size_t sends = 0;

  std::unique_ptr<Transport> connect() { return std::make_unique<Link>(*this); }

 private:
  struct Flight {
    int link = 0;
    std::uint64_t ticket = 0;
    std::vector<MessagePtr> messages;
  };

  class Link final : public Transport {
   public:
    explicit Link(FakeBroker& broker) : broker_(broker), id_(++broker.links_) {}

    Result<> drive(Now now) override {
      auto& wire = broker_.wire_;
      while (!wire.empty() && wire.begin()->first <= now.mono) {
        const Flight flight = std::move(wire.extract(wire.begin()).mapped());
        SendOutcome outcome = broker_.arrive(flight);
        if (flight.link == id_) outcomes_.push_back(std::move(outcome));
      }
      return {};
    }
    std::optional<MonoTime> deadline() const override {
      return broker_.wire_.empty() ? std::nullopt : std::optional(broker_.wire_.begin()->first);
    }
    ProduceResult admit(const Record&, Now) override { return broker_.admission; }
    bool has_room() const override { return open_.size() < broker_.room; }

    void send(std::uint64_t ticket, MessagePtr message, Now now) override {
      send_batch(ticket, {std::move(message)}, now);
    }
    void send_batch(std::uint64_t ticket, const std::vector<MessagePtr>& messages, Now) override {
      EXPECT_TRUE(has_room());
      EXPECT_GT(ticket, std::exchange(last_ticket_, ticket));
      std::set<std::string>& groups = open_[ticket];
      for (const MessagePtr& message : messages) groups.insert(group_of(message->record, ticket));
      for (const std::string& group : groups) {
        EXPECT_TRUE(busy_groups_.insert(group).second) << "two sends of " << group << " in flight";
      }
      unflushed_.push_back({id_, ticket, messages});
      ++broker_.sends;
    }
    void flush(Now now) override {
      std::uniform_int_distribution<int> latency(broker_.latency_min_ms, broker_.latency_max_ms);
      for (Flight& flight : std::exchange(unflushed_, {})) {
        broker_.wire_.emplace(now.mono + std::chrono::milliseconds(latency(broker_.random)),
                              std::move(flight));
      }
    }
    bool next_outcome(SendOutcome& outcome) override {
      if (outcomes_.empty()) return false;
      outcome = std::move(outcomes_.front());
      outcomes_.pop_front();
      for (const std::string& group : open_[outcome.ticket]) busy_groups_.erase(group);
      open_.erase(outcome.ticket);
      return true;
    }
    void restart(Now) override {
      open_.clear();
      busy_groups_.clear();
    }
    Trouble trouble() const override { return {}; }
    Grouping grouping() const override { return broker_.grouping; }
    bool deduplicates() const override { return broker_.deduplicates; }
    BatchLimits batch_limits() const override { return broker_.batch_limits; }

   private:
    std::string group_of(const Record& record, std::uint64_t ticket) const {
      if (grouping() == Grouping::single) return "all";
      if (!record.key) return "ticket " + std::to_string(ticket);
      return std::string(grouping() == Grouping::by_key ? "" : record.topic) + "/" +
             std::string(*record.key);
    }

    FakeBroker& broker_;
    const int id_;
    std::uint64_t last_ticket_ = 0;
    std::map<std::uint64_t, std::set<std::string>> open_;
    std::set<std::string> busy_groups_;
    std::vector<Flight> unflushed_;
    std::deque<SendOutcome> outcomes_;
  };

  SendOutcome arrive(const Flight& flight) {
    using Kind = SendOutcome::Kind;
    Fate decided = Fate::store;
    for (const MessagePtr& message : flight.messages) {
      if (decided == Fate::store) decided = fate(*message);
    }
    const bool stores = decided == Fate::store || decided == Fate::store_unconfirmed;
    for (const MessagePtr& message : flight.messages) {
      if (!stores || (deduplicates && !identities_.insert(message->identity).second)) continue;
      const Record& record = message->record;
      log.push_back({std::string(record.topic), std::string(record.key.value_or("")),
                     std::string(record.value.value_or("")), message->identity});
    }
    if (decided == Fate::store) return {flight.ticket};
    if (decided == Fate::crash) {
      return {flight.ticket, Kind::failed, {{ErrorKind::transient, "it crashed", "", "CRASH"}}};
    }
    if (decided == Fate::throttle) {
      return {
          flight.ticket, Kind::again, {{ErrorKind::transient, "slow down", "", "SLOW"}}, kPause};
    }
    if (decided == Fate::too_large) {
      return {flight.ticket,
              Kind::refused,
              {{ErrorKind::poison, "too large", "", "LARGE"}, RejectReason::too_large}};
    }
    if (decided == Fate::no_destination) {
      return {flight.ticket, Kind::refused, {{ErrorKind::configuration, "no route", "", "ROUTE"}}};
    }
    if (decided == Fate::store_unconfirmed) {
      return {flight.ticket, Kind::again, {{ErrorKind::transient, "no answer", "", "TIMEOUT"}}};
    }
    return {flight.ticket, Kind::again, {{ErrorKind::transient, "the queue is full", "", "FULL"}}};
  }

  std::multimap<MonoTime, Flight> wire_;
  std::set<std::string> identities_;
  int links_ = 0;
};

}  // namespace outrider
