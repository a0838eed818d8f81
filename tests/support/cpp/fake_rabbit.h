// FakeRabbit: a scripted AMQP 0-9-1 broker on a loopback port, served whenever the test calls
// serve().
//
// It has one client at a time. A test decides the fate of each message, and may answer by hand.
#pragma once

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/unique_fd.h"
#include "sinks/rabbitmq/amqp_frames.h"
#include "sinks/rabbitmq/message_form.h"

namespace outrider::test {

class FakeRabbit {
 public:
  struct Published {
    std::uint64_t tag = 0;
    std::string exchange;
    std::string routing_key;
    std::string id;
    std::string key;
    std::string tag_header;
    std::string body;
    bool mandatory = false;
    bool persistent = false;
  };
  enum class Fate : std::uint8_t { store, no_answer, nack, unroutable, too_large };

  std::function<Fate(const Published&)> fate = [](const Published&) { return Fate::store; };
  std::map<std::string, std::uint16_t> refused_exchanges;  ///< With the reply code.
  std::string password = "guest";
  std::string mechanisms = "AMQPLAIN PLAIN";
  std::uint32_t frame_bytes = 131'072;
  bool reading = true;

  std::vector<Published> published;  ///< Outside a transaction.
  std::vector<Published> stored;
  std::string mechanism;  ///< Of the last login.
  std::size_t connections = 0;
  std::size_t confirming_channels = 0;
  std::size_t bytes_read = 0;

  FakeRabbit() : listener_(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    auto* const any = reinterpret_cast<sockaddr*>(&address);
    OUTRIDER_CHECK(::bind(listener_.get(), any, size) == 0 && ::listen(listener_.get(), 16) == 0 &&
                       ::getsockname(listener_.get(), any, &size) == 0,
                   "a loopback port is free");
    address_ = "127.0.0.1:" + std::to_string(ntohs(address.sin_port));
  }

  const std::string& address() const { return address_; }

  void serve() {
    if (const int fd = ::accept(listener_.get(), nullptr, nullptr); fd >= 0) {
      const int on = 1;
      ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      client_ = std::make_unique<Client>();
      client_->fd = UniqueFd(fd);
      ++connections;
    }
    if (!client_) return;
    std::array<char, 65'536> bytes{};
    ssize_t size = 0;
    while (reading &&
           (size = ::recv(client_->fd.get(), bytes.data(), bytes.size(), MSG_DONTWAIT)) > 0) {
      receive({bytes.data(), static_cast<std::size_t>(size)});
    }
    std::string& out = client_->output;
    size = ::send(client_->fd.get(), out.data(), out.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (size > 0) out.erase(0, static_cast<std::size_t>(size));
  }

  void cut() { client_.reset(); }

  template <typename Fields>
  void say(std::uint16_t channel, amqp_method_number_t method, Fields fields) {
    append_amqp_method(client_->output, channel, method, fields);
  }
  void ack(std::uint64_t tag, bool multiple = false) {
    say(1, AMQP_BASIC_ACK_METHOD, amqp_basic_ack_t{tag, multiple ? 1 : 0});
  }
  void nack(std::uint64_t tag, bool multiple = false) {
    say(1, AMQP_BASIC_NACK_METHOD, amqp_basic_nack_t{tag, multiple ? 1 : 0, 0});
  }

  void give_back(const Published& message) {
    say(1, AMQP_BASIC_RETURN_METHOD,
        amqp_basic_return_t{AMQP_NO_ROUTE, amqp_view("NO_ROUTE"), amqp_view(message.exchange),
                            amqp_view(message.routing_key)});
    amqp_table_entry_t tag = amqp_text_entry(kRabbitTagHeader, message.tag_header);
    AmqpContent content = {{}, 1024, message.body};
    content.properties._flags = AMQP_BASIC_HEADERS_FLAG;
    if (!message.id.empty()) content.properties._flags |= AMQP_BASIC_MESSAGE_ID_FLAG;
    content.properties.message_id = amqp_view(message.id);
    content.properties.headers = {message.tag_header.empty() ? 0 : 1, &tag};
    append_amqp_content(client_->output, 1, content, frame_bytes);
  }

  void close_channel(std::uint16_t channel, std::uint16_t code, std::string_view text) {
    say(channel, AMQP_CHANNEL_CLOSE_METHOD, amqp_channel_close_t{code, amqp_view(text), 60, 40});
    client_->channels[channel].closing = true;
  }

 private:
  struct Channel {
    bool closing = false;
    bool transactional = false;
    std::uint64_t tags = 0;
    Published message;
    std::uint64_t body_bytes = 0;
  };
  struct Client {
    UniqueFd fd;
    std::size_t greeting_left = 8;
    AmqpFrameReader reader;
    std::string output;
    std::map<std::uint16_t, Channel> channels;
  };

  void receive(std::string_view bytes) {
    bytes_read += bytes.size();
    if (const std::size_t part = std::min(client_->greeting_left, bytes.size()); part > 0) {
      bytes.remove_prefix(part);
      client_->greeting_left -= part;
      if (client_->greeting_left > 0) return;
      say(0, AMQP_CONNECTION_START_METHOD,
          amqp_connection_start_t{0, 9, {}, amqp_view(mechanisms), amqp_view("en_US")});
    }
    const Result<> read = client_->reader.feed(bytes, [this](const AmqpFrame& frame) {
      frame.channel == 0 ? greet(frame) : take(frame);
      return Result<>();
    });
    OUTRIDER_CHECK(read.has_value(), "the client speaks AMQP");
  }

  void greet(const AmqpFrame& frame) {
    if (frame.method == AMQP_CONNECTION_OPEN_METHOD) {
      say(0, AMQP_CONNECTION_OPEN_OK_METHOD, amqp_connection_open_ok_t{});
    }
    if (frame.method != AMQP_CONNECTION_START_OK_METHOD) return;
    const auto& login = frame.as<amqp_connection_start_ok_t>();
    mechanism = amqp_text(login.mechanism);
    if (mechanism == "EXTERNAL" || amqp_text(login.response).ends_with('\0' + password)) {
      say(0, AMQP_CONNECTION_TUNE_METHOD, amqp_connection_tune_t{2047, frame_bytes, 60});
    } else {
      say(0, AMQP_CONNECTION_CLOSE_METHOD,
          amqp_connection_close_t{AMQP_ACCESS_REFUSED, amqp_view("ACCESS_REFUSED"), 0, 0});
    }
  }

  void take(const AmqpFrame& frame) {
    Channel& channel = client_->channels[frame.channel];
    if (frame.method == AMQP_CHANNEL_CLOSE_OK_METHOD) channel = {};
    if (channel.closing) return;
    if (frame.method == 0) return take_content(frame, channel);
    if (frame.method == AMQP_CHANNEL_OPEN_METHOD) {
      say(frame.channel, AMQP_CHANNEL_OPEN_OK_METHOD, amqp_channel_open_ok_t{});
    } else if (frame.method == AMQP_CHANNEL_CLOSE_METHOD) {
      channel = {};
      say(frame.channel, AMQP_CHANNEL_CLOSE_OK_METHOD, amqp_channel_close_ok_t{});
    } else if (frame.method == AMQP_CONFIRM_SELECT_METHOD) {
      ++confirming_channels;
      say(frame.channel, AMQP_CONFIRM_SELECT_OK_METHOD, amqp_confirm_select_ok_t{});
    } else if (frame.method == AMQP_TX_SELECT_METHOD) {
      channel.transactional = true;
      say(frame.channel, AMQP_TX_SELECT_OK_METHOD, amqp_tx_select_ok_t{});
    } else if (frame.method == AMQP_TX_ROLLBACK_METHOD) {
      say(frame.channel, AMQP_TX_ROLLBACK_OK_METHOD, amqp_tx_rollback_ok_t{});
    } else if (frame.method == AMQP_BASIC_PUBLISH_METHOD) {
      const auto& publish = frame.as<amqp_basic_publish_t>();
      channel.message = {};
      channel.message.exchange = amqp_text(publish.exchange);
      channel.message.routing_key = amqp_text(publish.routing_key);
      channel.message.mandatory = publish.mandatory != 0;
    }
  }

  void take_content(const AmqpFrame& frame, Channel& channel) {
    Published& message = channel.message;
    if (const amqp_basic_properties_t* properties = frame.properties) {
      const auto has = [&](amqp_flags_t flag) { return (properties->_flags & flag) != 0; };
      channel.body_bytes = frame.body_bytes;
      if (has(AMQP_BASIC_MESSAGE_ID_FLAG)) message.id = amqp_text(properties->message_id);
      if (has(AMQP_BASIC_HEADERS_FLAG)) {
        message.key = amqp_text_in(properties->headers, "key");
        message.tag_header = amqp_text_in(properties->headers, kRabbitTagHeader);
      }
      message.persistent = has(AMQP_BASIC_DELIVERY_MODE_FLAG) && properties->delivery_mode == 2;
    }
    OUTRIDER_CHECK(frame.body.size() + 8 <= frame_bytes, "frames keep to the agreed size");
    message.body += frame.body;
    if (message.body.size() < channel.body_bytes) return;
    if (const auto code = refused_exchanges.find(message.exchange);
        code != refused_exchanges.end()) {
      return close_channel(frame.channel, code->second, "exchange '" + message.exchange + "'");
    }
    if (channel.transactional) return;
    message.tag = ++channel.tags;
    published.push_back(message);
    const Fate decided = fate(message);
    if (decided == Fate::too_large) close_channel(1, AMQP_PRECONDITION_FAILED, "message size 9");
    if (decided == Fate::nack) nack(message.tag);
    if (decided == Fate::unroutable) give_back(message);
    if (decided == Fate::store) stored.push_back(message);
    if (decided == Fate::store || decided == Fate::unroutable) ack(message.tag);
  }

  UniqueFd listener_;
  std::string address_;
  std::unique_ptr<Client> client_;
};

}  // namespace outrider::test
