// ConfirmChannel publishes a pipeline's messages on an AMQP channel with publisher confirms, and
// reopens that channel on each new connection.
//
// A missing exchange or an oversized body closes a channel, and leaves the outcome of its other
// messages unknown. So an exchange is checked before its first record is admitted. A message is
// sent alone if its exchange is no longer known to work, or if it is large and the largest so far,
// so that a failure duplicates no other message. Pure; thread: loop. An error ends the connection.
// Limit: kUnconfirmedMax.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "sinks/rabbitmq/amqp_connection.h"
#include "sinks/rabbitmq/exchange_catalog.h"
#include "sinks/rabbitmq/message_form.h"
#include "sinks/rabbitmq/pending_confirms.h"

namespace outrider {

class ConfirmChannel {
 public:
  static constexpr std::size_t kUnconfirmedMax = 8'192;
  /// The channel is reopened if nacks still arrive this long after the first, because a quorum
  /// queue may keep rejecting on a channel after its length limit is removed.
  static constexpr std::chrono::seconds kRenewAfterRejection{2};

  explicit ConfirmChannel(MessageForm form) : form_(std::move(form)) {}

  /// Opens the channel. `connection` must stay valid until detach().
  void attach(AmqpConnection& connection, MonoTime now);
  /// Stops using the connection, and reports every unconfirmed message as needing a retry.
  void detach(const Error& why);
  bool is_attached() const { return connection_ != nullptr; }

  /// Drains the channel before its connection is replaced. Until detach() it takes no messages and
  /// treats a permission error as transient. is_retired() is true once all confirms have arrived.
  void retire() { retiring_ = true; }
  bool is_retiring() const { return retiring_; }
  bool is_retired() const { return retiring_ && pending_.empty(); }
  /// Returns true if several messages are in flight on `channel`, so that a channel.close could not
  /// be attributed to one of them.
  bool has_several_on(std::uint16_t channel) const;
  /// Clears the cache of writable exchanges. Call it when the login, and so the permissions,
  /// change.
  void forget_exchanges() { exchanges_.forget_all(); }

  ProduceResult admit(const Record& record, MonoTime now);
  bool has_room() const;
  void send(std::uint64_t ticket, MessagePtr message, MonoTime now);
  Result<> take(const AmqpFrame& frame, MonoTime now);
  PendingConfirms::Outcomes& outcomes() { return outcomes_; }
  const PendingConfirms::Outcomes& outcomes() const { return outcomes_; }

  bool is_open() const { return is_attached() && awaited_ == 0; }
  bool has_messages() const { return !pending_.empty() || held_; }
  /// Returns when the longest current wait for a reply from the broker began, or nullopt if no
  /// reply is outstanding.
  std::optional<MonoTime> waits_since() const;

 private:
  struct Held {
    std::uint64_t ticket = 0;
    MessagePtr message;
  };
  struct Trial {
    std::string exchange;
    std::size_t body_bytes = 0;
  };

  template <typename Fields>
  void ask(amqp_method_number_t method, Fields fields, amqp_method_number_t answer, MonoTime now);
  Expected<void, Rejection> take_form(const Record& record);
  void open(MonoTime now);
  void publish(std::uint64_t ticket, MonoTime now);
  void go_on(MonoTime now);
  Result<> take_method(const AmqpFrame& frame, MonoTime now);
  Result<> take_returned(const amqp_basic_properties_t& properties);
  Result<> confirmed(std::uint64_t tag, bool multiple, const SendOutcome& outcome, MonoTime now);
  void closed(const amqp_channel_close_t& close, MonoTime now);
  Rejection scoped(Rejection error) const;
  Rejection unroutable(const amqp_basic_return_t& returned) const;

  MessageForm form_;
  AmqpConnection* connection_ = nullptr;
  amqp_method_number_t awaited_ = 0;
  MonoTime waits_since_;
  PendingConfirms pending_;
  PendingConfirms::Outcomes outcomes_;
  /// The error from a basic.return, kept until the following header frame identifies the message.
  std::optional<Rejection> returning_;
  std::optional<MonoTime> rejected_at_;
  bool renewing_ = false;
  bool retiring_ = false;

  /// A message whose exchange or size might make the broker close the channel. It waits here until
  /// all earlier messages are confirmed, and is then sent alone.
  std::optional<Held> held_;
  /// Set while a message is in flight alone, to test that the broker accepts its exchange and size.
  std::optional<Trial> trial_;
  ExchangeCatalog exchanges_;
  std::size_t known_body_bytes_ = kAmqpFrameBytesMax;
};

}  // namespace outrider
