// ExchangeCatalog: the exchanges that exist and that the relay may write to.
//
// It asks on a channel of its own, by an empty message in a transaction that it rolls back: the
// broker checks exchange and permission at the publish, and would fill queues at the commit. A
// passive declare would not test the permission. One question at a time. Pure. An error of take()
// ends the connection.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>

#include "outrider/ports/sink.h"
#include "sinks/rabbitmq/amqp_connection.h"

namespace outrider {

class ExchangeCatalog {
 public:
  static constexpr std::uint16_t kChannel = 2;

  /// Null while there is no open connection. Known exchanges stay, and faults are asked anew.
  void use(AmqpConnection* connection);

  /// Busy until the broker has answered. A fault (`configuration`) is told once, and then asked
  /// anew.
  ProduceResult check(const std::string& exchange, const std::string& routing_key, MonoTime now);
  Result<> take(const AmqpFrame& frame, MonoTime now);
  std::optional<MonoTime> waits_since() const;

  bool knows(const std::string& exchange) const { return known_.contains(exchange); }
  void learn(std::string exchange);
  void forget_all() { known_.clear(); }

 private:
  /// Exchange and routing key, which a topic permission judges too.
  using Route = std::pair<std::string, std::string>;
  struct Fault {
    Rejection error;
    MonoTime at;
  };

  void publish_and_roll_back();
  void closed(const amqp_channel_close_t& close, MonoTime now);

  AmqpConnection* connection_ = nullptr;
  bool transactional_ = false;
  amqp_method_number_t awaited_ = 0;
  Route asked_;
  MonoTime asked_at_;
  std::unordered_set<std::string> known_;
  std::map<Route, Fault> faults_;
};

/// What the broker's close of a channel means for the message that caused it.
Rejection rejection_of(const amqp_channel_close_t& close);

}  // namespace outrider
