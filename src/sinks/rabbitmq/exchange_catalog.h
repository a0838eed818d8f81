// ExchangeCatalog tracks the exchanges that exist and that the relay may write to.
//
// It probes on its own channel, by publishing an empty message in a transaction that it rolls back:
// the broker checks exchange and permission at the publish, but enqueues only at the commit. A
// passive declare would not test the permission. One probe runs at a time. The class does no I/O.
// If take() rejects a frame, the caller must close the connection.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <unordered_set>
#include <utility>

#include "core/ports/sink.h"
#include "sinks/rabbitmq/amqp_connection.h"

namespace outrider {

class ExchangeCatalog {
 public:
  static constexpr std::uint16_t kChannel = 2;

  /// Sets the connection on which to probe; pass null when disconnected. Exchanges known to be
  /// usable stay cached, but cached errors are cleared.
  void use(AmqpConnection* connection);

  /// Checks that the exchange exists and is writable. Returns `busy` until the broker answers. An
  /// error is returned once; the next call probes again.
  ProduceResult check(const std::string& exchange, const std::string& routing_key, MonoTime now);
  Result<> take(const AmqpFrame& frame, MonoTime now);
  std::optional<MonoTime> waits_since() const;

  bool knows(const std::string& exchange) const { return known_.contains(exchange); }
  void learn(std::string exchange);
  void forget_all() { known_.clear(); }

 private:
  /// Probe errors are cached per exchange and routing key, since RabbitMQ's topic permissions
  /// depend on both.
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

/// Converts a channel.close into the rejection of the message that caused it.
Rejection rejection_of(const amqp_channel_close_t& close);

}  // namespace outrider
