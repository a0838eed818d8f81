#include "sinks/rabbitmq/exchange_catalog.h"

#include <chrono>
#include <cstddef>

#include "base/text.h"

namespace outrider {
namespace {

/// The cache of known exchanges is bounded, because exchange names may come from rows.
constexpr std::size_t kKnownExchangesMax = 10'000;
/// How long the error from a failed exchange check stays cached.
constexpr std::chrono::seconds kFaultLife{10};
constexpr std::size_t kTestPropertyBytes = 64;

}  // namespace

Rejection rejection_of(const amqp_channel_close_t& close) {
  const std::string text(amqp_text(close.reply_text));
  const std::string message = "RabbitMQ refuses the message: " + text;
  const std::string words = without_quoted(text, '\'');
  if (close.reply_code == AMQP_NOT_FOUND) {
    return {{ErrorKind::configuration, message,
             "declare the exchange, or change rabbitmq.exchange or the route", "NOT_FOUND"}};
  }
  if (close.reply_code == AMQP_ACCESS_REFUSED) {
    // RabbitMQ's topic permissions apply per routing key, so other keys may still be allowed.
    const bool by_key = words.find("access to topic") != words.npos;
    return {{ErrorKind::configuration, message,
             "give the user write permission for the exchange, which must not be internal",
             "ACCESS_REFUSED"},
            RejectReason::not_authorised,
            by_key ? FaultScope::route : FaultScope::topic};
  }
  const bool invalid = close.reply_code == AMQP_PRECONDITION_FAILED;
  if (close.reply_code == AMQP_CONTENT_TOO_LARGE ||
      (invalid && words.find("message size") != words.npos)) {
    return {{ErrorKind::poison, message, "raise the broker's max_message_size, or send less",
             "MESSAGE_TOO_LARGE"},
            RejectReason::too_large};
  }
  if (invalid) return {{ErrorKind::poison, message, "see the broker's log", "PRECONDITION_FAILED"}};
  return {{ErrorKind::transient, "RabbitMQ closed the channel: " + text, "see the broker's log",
           "CHANNEL_CLOSED"}};
}

void ExchangeCatalog::use(AmqpConnection* connection) {
  connection_ = connection;
  faults_.clear();
  transactional_ = false;
  awaited_ = 0;
}

void ExchangeCatalog::learn(std::string exchange) {
  if (known_.size() >= kKnownExchangesMax) known_.clear();
  known_.insert(std::move(exchange));
}

std::optional<MonoTime> ExchangeCatalog::waits_since() const {
  return awaited_ == 0 ? std::nullopt : std::optional(asked_at_);
}

ProduceResult ExchangeCatalog::check(const std::string& exchange, const std::string& routing_key,
                                     MonoTime now) {
  if (knows(exchange)) return ProduceStatus::accepted;
  std::erase_if(faults_, [&](const auto& each) { return now - each.second.at > kFaultLife; });
  Route route(exchange, routing_key);
  if (auto fault = faults_.extract(route)) return tl::unexpected(std::move(fault.mapped().error));
  if (connection_ == nullptr || awaited_ != 0) return ProduceStatus::busy;
  asked_ = std::move(route);
  asked_at_ = now;
  if (transactional_) {
    publish_and_roll_back();
  } else {
    append_amqp_method(connection_->output(), kChannel, AMQP_CHANNEL_OPEN_METHOD,
                       amqp_channel_open_t{});
    awaited_ = AMQP_CHANNEL_OPEN_OK_METHOD;
  }
  return ProduceStatus::busy;
}

void ExchangeCatalog::publish_and_roll_back() {
  std::string& out = connection_->output();
  append_amqp_method(
      out, kChannel, AMQP_BASIC_PUBLISH_METHOD,
      amqp_basic_publish_t{0, amqp_view(asked_.first), amqp_view(asked_.second), 0, 0});
  // Tell an x-recent-history exchange not to store the probe message. Such an exchange stores
  // messages as it routes them, and a rollback would not undo that.
  amqp_table_entry_t no_store = amqp_true_entry("x-recent-history-no-store");
  AmqpContent nothing = {{}, kTestPropertyBytes, {}};
  nothing.properties._flags = AMQP_BASIC_HEADERS_FLAG;
  nothing.properties.headers = {1, &no_store};
  append_amqp_content(out, kChannel, nothing, connection_->frame_bytes_max());
  append_amqp_method(out, kChannel, AMQP_TX_ROLLBACK_METHOD, amqp_tx_rollback_t{});
  awaited_ = AMQP_TX_ROLLBACK_OK_METHOD;
}

Result<> ExchangeCatalog::take(const AmqpFrame& frame, MonoTime now) {
  if (connection_ != nullptr && frame.method == AMQP_CHANNEL_CLOSE_METHOD) {
    closed(frame.as<amqp_channel_close_t>(), now);
  } else if (connection_ == nullptr || awaited_ == 0 || frame.method != awaited_) {
    return amqp_violation("an unexpected frame");
  } else if (awaited_ == AMQP_CHANNEL_OPEN_OK_METHOD) {
    append_amqp_method(connection_->output(), kChannel, AMQP_TX_SELECT_METHOD, amqp_tx_select_t{});
    awaited_ = AMQP_TX_SELECT_OK_METHOD;
  } else if (awaited_ == AMQP_TX_SELECT_OK_METHOD) {
    transactional_ = true;
    publish_and_roll_back();
  } else {
    awaited_ = 0;
    learn(asked_.first);
  }
  return {};
}

void ExchangeCatalog::closed(const amqp_channel_close_t& close, MonoTime now) {
  append_amqp_method(connection_->output(), kChannel, AMQP_CHANNEL_CLOSE_OK_METHOD,
                     amqp_channel_close_ok_t{});
  transactional_ = false;
  if (std::exchange(awaited_, 0) == 0) return;
  Rejection error = rejection_of(close);
  if (error.kind == ErrorKind::configuration) {
    faults_[asked_] = {std::move(error), now};
  } else {
    // The test publish failed, but not because the exchange is missing or forbidden, so treat the
    // exchange as usable.
    learn(asked_.first);
  }
}

}  // namespace outrider
