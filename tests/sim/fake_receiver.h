// FakeReceiver is the broker behind the real KeyedSink in a simulated run.
//
// It answers in any order, takes batches as a whole, asks for pauses, loses answers, and refuses a
// bad row in each of the three ways that a transport can. What was sent before a restart or a crash
// may still arrive.
#pragma once

#include <cstdint>
#include <deque>
#include <random>
#include <vector>

#include "sim/sim_world.h"
#include "sinks/keyed/transport.h"

namespace outrider::sim {

class FakeReceiver final : public Transport {
 public:
  FakeReceiver(std::mt19937_64& random, Broker& broker, const Odds& odds, Invariants& invariants);

  Result<> drive(Now /*now*/) override { return {}; }
  std::optional<MonoTime> deadline() const override { return std::nullopt; }
  ProduceResult admit(const Record& record, Now now) override;
  bool has_room() const override { return flights_.size() + outcomes_.size() < room_; }
  void send(std::uint64_t ticket, MessagePtr message, Now now) override {
    send_batch(ticket, {std::move(message)}, now);
  }
  void send_batch(std::uint64_t ticket, const std::vector<MessagePtr>& messages, Now now) override;
  void flush(Now /*now*/) override {}
  bool next_outcome(SendOutcome& outcome) override;
  void restart(Now now) override;
  Trouble trouble() const override { return {}; }
  BatchLimits batch_limits() const override { return limits_; }
  std::chrono::milliseconds patience() const override { return std::chrono::milliseconds(300); }

  /// The broker works on some of the requests.
  void exchange(Now now);

 private:
  struct Flight {
    std::uint64_t ticket = 0;
    std::vector<MessagePtr> messages;
  };

  bool is_letter(const Message& message) const;
  bool topic_down(std::string_view topic, Now now) const;
  std::optional<SendOutcome> refusal_of(const Flight& flight, Now now);
  SendOutcome answer(const Flight& flight, Now now);
  void append(const Flight& flight, bool confirmed);

  std::mt19937_64& random_;
  Broker& broker_;
  const Odds& odds_;
  Invariants& invariants_;
  const std::size_t room_;
  const BatchLimits limits_;
  std::vector<Flight> flights_;
  std::deque<SendOutcome> outcomes_;
  std::vector<Flight> unreported_;  ///< Appended since the sink last collected the outcomes.
  MonoTime pause_asked_until_{};
  MonoTime paused_until_{};  ///< The same, once the sink has heard of it.
};

}  // namespace outrider::sim
