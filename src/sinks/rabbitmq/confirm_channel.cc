#include "sinks/rabbitmq/confirm_channel.h"

#include <algorithm>

namespace outrider {
namespace {

constexpr std::uint16_t kPublishChannel = 1;

SendOutcome nacked() {
  return {0,
          SendOutcome::Kind::again,
          {{ErrorKind::transient, "RabbitMQ rejects messages: a queue is full or unavailable",
            "let consumers catch up, or raise the queue's length limit", "NACK"}}};
}

}  // namespace

template <typename Fields>
void ConfirmChannel::ask(amqp_method_number_t method, Fields fields, amqp_method_number_t answer,
                         MonoTime now) {
  append_amqp_method(connection_->output(), kPublishChannel, method, fields);
  awaited_ = answer;
  waits_since_ = now;
}

void ConfirmChannel::attach(AmqpConnection& connection, MonoTime now) {
  connection_ = &connection;
  exchanges_.use(connection_);
  open(now);
}

void ConfirmChannel::open(MonoTime now) {
  pending_ = {};
  returning_.reset();
  rejected_at_.reset();
  renewing_ = false;
  trial_.reset();
  ask(AMQP_CHANNEL_OPEN_METHOD, amqp_channel_open_t{}, AMQP_CHANNEL_OPEN_OK_METHOD, now);
}

void ConfirmChannel::detach(const Error& why) {
  pending_.abandon({0, SendOutcome::Kind::again, {why}}, outcomes_);
  if (held_) outcomes_.push_back({held_->ticket, SendOutcome::Kind::again, {why}});
  held_.reset();
  retiring_ = false;
  connection_ = nullptr;
  exchanges_.use(nullptr);
}

bool ConfirmChannel::has_several_on(std::uint16_t channel) const {
  return channel == kPublishChannel && pending_.span() > 1;
}

Expected<void, Rejection> ConfirmChannel::take_form(const Record& record) {
  return form_.take(record, is_attached() ? connection_->frame_bytes_max() : kAmqpFrameBytesMax);
}

ProduceResult ConfirmChannel::admit(const Record& record, MonoTime now) {
  if (auto taken = take_form(record); !taken) return tl::unexpected(std::move(taken).error());
  if (retiring_) return ProduceStatus::busy;
  return exchanges_.check(form_.exchange(), form_.routing_key(), now)
      .map_error([this](Rejection error) { return scoped(std::move(error)); });
}

/// Narrows a rejection from the whole topic to records with the same topic, key and headers if the
/// exchange name uses ${key} or ${header:NAME}, since other records may go to other exchanges.
/// The broker quotes such names, so its text is cut: keys and header values must not be logged.
Rejection ConfirmChannel::scoped(Rejection error) const {
  const bool exchange_varies = form_.exchange_template().varies_by_row();
  const bool routing_key_varies = form_.routing_key_template().varies_by_row();
  const std::size_t quote = error.message.find('\'');
  if (quote != std::string::npos &&
      (exchange_varies || (routing_key_varies && error.scope == FaultScope::route))) {
    error.message.erase(quote).append("(the name is withheld, as it is made from the event)");
  }
  if (exchange_varies) error.scope = FaultScope::route;
  return error;
}

bool ConfirmChannel::has_room() const {
  return is_open() && !renewing_ && !retiring_ && !held_ && !trial_ &&
         pending_.span() < kUnconfirmedMax;
}

std::optional<MonoTime> ConfirmChannel::waits_since() const {
  const bool waits = is_attached() && (!is_open() || !pending_.empty());
  return earliest(waits ? std::optional(waits_since_) : std::nullopt, exchanges_.waits_since());
}

void ConfirmChannel::send(std::uint64_t ticket, MessagePtr message, MonoTime now) {
  // Validate the record again: the negotiated frame size may be smaller than admit() assumed while
  // disconnected.
  if (auto taken = take_form(message->record); !taken) {
    outcomes_.push_back({ticket, SendOutcome::Kind::refused, std::move(taken).error()});
    return;
  }
  if (form_.body_bytes() > known_body_bytes_ || !exchanges_.knows(form_.exchange())) {
    if (!pending_.empty()) {
      held_ = {ticket, std::move(message)};
      return;
    }
    trial_ = {form_.exchange(), form_.body_bytes()};
  }
  publish(ticket, now);
}

void ConfirmChannel::publish(std::uint64_t ticket, MonoTime now) {
  if (pending_.empty()) waits_since_ = now;
  const std::uint64_t tag = pending_.add(ticket, form_.message_id());
  form_.append_publish(connection_->output(), kPublishChannel, tag);
}

/// Does the work that must wait until all messages are confirmed: reopens the channel after
/// persistent nacks, or else sends a message that was held back because it might close the channel.
void ConfirmChannel::go_on(MonoTime now) {
  if (!is_open() || !pending_.empty() || retiring_) return;
  if (renewing_) {
    ask(AMQP_CHANNEL_CLOSE_METHOD, amqp_channel_close_t{AMQP_REPLY_SUCCESS, {}, 0, 0},
        AMQP_CHANNEL_CLOSE_OK_METHOD, now);
  } else if (std::optional<Held> held = std::exchange(held_, std::nullopt)) {
    send(held->ticket, std::move(held->message), now);
  }
}

Result<> ConfirmChannel::take(const AmqpFrame& frame, MonoTime now) {
  if (frame.channel == ExchangeCatalog::kChannel) return exchanges_.take(frame, now);
  // A content header frame must follow each basic.return, and is valid nowhere else.
  if (!is_attached() || frame.channel != kPublishChannel ||
      returning_.has_value() != (frame.properties != nullptr)) {
    return amqp_violation("an unexpected frame");
  }
  if (frame.properties != nullptr) return take_returned(*frame.properties);
  if (frame.method == 0) return {};  // Ignore the body frames of a returned message.
  OUTRIDER_TRY(take_method(frame, now));
  go_on(now);
  return {};
}

Result<> ConfirmChannel::take_method(const AmqpFrame& frame, MonoTime now) {
  if (frame.method == AMQP_BASIC_ACK_METHOD) {
    const auto& ack = frame.as<amqp_basic_ack_t>();
    return confirmed(ack.delivery_tag, ack.multiple != 0, {}, now);
  }
  if (frame.method == AMQP_BASIC_NACK_METHOD) {
    if (!rejected_at_) rejected_at_ = now;
    renewing_ = now - *rejected_at_ >= kRenewAfterRejection;
    const auto& nack = frame.as<amqp_basic_nack_t>();
    return confirmed(nack.delivery_tag, nack.multiple != 0, nacked(), now);
  }
  if (frame.method == AMQP_BASIC_RETURN_METHOD) {
    returning_ = unroutable(frame.as<amqp_basic_return_t>());
  } else if (frame.method == AMQP_CHANNEL_CLOSE_METHOD) {
    closed(frame.as<amqp_channel_close_t>(), now);
  } else if (frame.method != awaited_) {
    return amqp_violation("an unexpected method");
  } else if (awaited_ == AMQP_CHANNEL_OPEN_OK_METHOD) {
    ask(AMQP_CONFIRM_SELECT_METHOD, amqp_confirm_select_t{}, AMQP_CONFIRM_SELECT_OK_METHOD, now);
  } else if (awaited_ == AMQP_CHANNEL_CLOSE_OK_METHOD) {
    open(now);
  } else {
    awaited_ = 0;
  }
  return {};
}

Rejection ConfirmChannel::unroutable(const amqp_basic_return_t& returned) const {
  const std::string exchange(amqp_text(returned.exchange));
  std::string message = exchange.empty() ? "the default exchange" : "exchange \"" + exchange + "\"";
  // Omit a name that is built from the key or from headers, because those must not be logged.
  if (form_.exchange_template().varies_by_row()) message = "the event's exchange";
  message += " routes the message to no queue";
  if (!form_.routing_key_template().varies_by_row()) {
    message += " (routing key \"" + std::string(amqp_text(returned.routing_key)) + "\")";
  }
  return {{ErrorKind::configuration, std::move(message),
           exchange.empty() ? "declare a quorum queue that is named as the routing key"
                            : "bind a quorum queue to it, or give it an alternate exchange",
           "NO_ROUTE"},
          RejectReason::other,
          FaultScope::route};
}

Result<> ConfirmChannel::take_returned(const amqp_basic_properties_t& properties) {
  // Check each property's flag first, because rabbitmq-c leaves absent properties uninitialised.
  const auto has = [&](amqp_flags_t flag) { return (properties._flags & flag) != 0; };
  const std::string_view id =
      has(AMQP_BASIC_MESSAGE_ID_FLAG) ? amqp_text(properties.message_id) : "";
  if (form_.routing_key_template().varies_by_row()) {
    returning_->message.append(" (by the routing key of event \"").append(id).append("\")");
  }
  return pending_.returned(
      id, has(AMQP_BASIC_HEADERS_FLAG) ? amqp_text_in(properties.headers, kRabbitTagHeader) : "",
      *std::exchange(returning_, std::nullopt));
}

Result<> ConfirmChannel::confirmed(std::uint64_t tag, bool multiple, const SendOutcome& outcome,
                                   MonoTime now) {
  const std::uint64_t oldest = pending_.oldest_tag();
  OUTRIDER_TRY(pending_.settle(tag, multiple, outcome, outcomes_));
  if (pending_.oldest_tag() != oldest) waits_since_ = now;
  // The message was sent alone to test whether its exchange or size makes the broker close the
  // channel. Any confirm, even a nack, shows that neither does, so remember both as safe.
  if (trial_ && pending_.empty()) {
    exchanges_.learn(std::move(trial_->exchange));
    known_body_bytes_ = std::max(known_body_bytes_, trial_->body_bytes);
    trial_.reset();
  }
  return {};
}

void ConfirmChannel::closed(const amqp_channel_close_t& close, MonoTime now) {
  SendOutcome outcome{0, SendOutcome::Kind::suspected, scoped(rejection_of(close))};
  if (outcome.error.kind == ErrorKind::configuration) exchanges_.forget_all();
  if (outcome.error.reason == RejectReason::too_large) known_body_bytes_ = kAmqpFrameBytesMax;
  // If an exchange was deleted, retry all unconfirmed messages. The first message to each exchange
  // is then sent alone, which identifies the missing exchange. Other permanent errors reject all
  // unconfirmed messages, and the sink finds the faulty one by resending them singly.
  if (close.reply_code == AMQP_NOT_FOUND && pending_.span() > 1) {
    outcome.error.kind = ErrorKind::transient;
  }
  if (close.reply_code == AMQP_ACCESS_REFUSED && retiring_) {
    outcome.error.kind = ErrorKind::transient;
  }
  if (outcome.error.kind == ErrorKind::transient) outcome.kind = SendOutcome::Kind::again;
  pending_.abandon(outcome, outcomes_);
  append_amqp_method(connection_->output(), kPublishChannel, AMQP_CHANNEL_CLOSE_OK_METHOD,
                     amqp_channel_close_ok_t{});
  if (awaited_ != AMQP_CHANNEL_CLOSE_OK_METHOD) open(now);
}

}  // namespace outrider
