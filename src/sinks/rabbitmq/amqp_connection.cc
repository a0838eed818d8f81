#include "sinks/rabbitmq/amqp_connection.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text.h"

namespace outrider {
namespace {

constexpr std::string_view kProtocolHeader{"AMQP\0\0\x09\x01", 8};

}  // namespace

AmqpConnection::AmqpConnection(AmqpLogin login, MonoTime now)
    : login_(std::move(login)), output_(kProtocolHeader), heard_at_(now) {}

Result<> AmqpConnection::receive(std::string_view bytes, MonoTime now,
                                 const AmqpFrameReader::OnFrame& on_frame) {
  heard_at_ = now;
  return reader_.feed(bytes, [&](const AmqpFrame& frame) -> Result<> {
    if (frame.channel == 0) return take(frame, now);
    if (!is_open()) return amqp_violation("a channel's frame before the login");
    return on_frame(frame);
  });
}

Result<> AmqpConnection::take(const AmqpFrame& frame, MonoTime now) {
  if (frame.method == AMQP_CONNECTION_CLOSE_METHOD) {
    return fail(closed(frame.as<amqp_connection_close_t>()));
  }
  if (frame.method == AMQP_CONNECTION_BLOCKED_METHOD) {
    alarm_ = amqp_text(frame.as<amqp_connection_blocked_t>().reason);
    return {};
  }
  if (frame.method == AMQP_CONNECTION_UNBLOCKED_METHOD) {
    alarm_.reset();
    return {};
  }
  if (is_open() || frame.method != awaited_) return amqp_violation("an unexpected frame");
  if (awaited_ == AMQP_CONNECTION_START_METHOD) return log_in(frame.as<amqp_connection_start_t>());
  if (awaited_ == AMQP_CONNECTION_TUNE_METHOD) return tune(frame.as<amqp_connection_tune_t>(), now);
  awaited_ = 0;
  return {};
}

Result<> AmqpConnection::log_in(const amqp_connection_start_t& start) {
  server_version_ = amqp_text_in(start.server_properties, "version");
  const auto mechanisms = split_at(amqp_text(start.mechanisms), ' ');
  const bool offers_plain = std::ranges::count(mechanisms, "PLAIN") > 0;
  offers_external_ = std::ranges::count(mechanisms, "EXTERNAL") > 0;
  by_certificate_ =
      offers_external_ && login_.has_certificate && (login_.password.empty() || !offers_plain);
  if (!by_certificate_ && !offers_plain) {
    return fail(ErrorKind::configuration, "it offers no login by password",
                "add PLAIN to the broker's auth_mechanisms, or log in by certificate: set "
                "rabbitmq.certificate_file, and have the broker offer EXTERNAL",
                "ACCESS_REFUSED");
  }
  // RabbitMQ reports a refused login or a resource alarm only to clients that announce the
  // capabilities authentication_failure_close and connection.blocked.
  std::array capabilities = {amqp_true_entry("publisher_confirms"), amqp_true_entry("basic.nack"),
                             amqp_true_entry("authentication_failure_close"),
                             amqp_true_entry("connection.blocked")};
  std::array properties = {amqp_text_entry("capabilities", {}),
                           amqp_text_entry("product", "outrider"),
                           amqp_text_entry("connection_name", login_.connection_name)};
  properties[0].value.kind = AMQP_FIELD_KIND_TABLE;
  properties[0].value.value.table = {static_cast<int>(capabilities.size()), capabilities.data()};
  const std::string response =
      by_certificate_ ? std::string() : '\0' + login_.username + '\0' + login_.password;
  amqp_connection_start_ok_t answer = {{static_cast<int>(properties.size()), properties.data()},
                                       amqp_view(by_certificate_ ? "EXTERNAL" : "PLAIN"),
                                       amqp_view(response),
                                       amqp_view("en_US")};
  append_amqp_method(output_, 0, AMQP_CONNECTION_START_OK_METHOD, answer,
                     response.size() + login_.connection_name.size());
  awaited_ = AMQP_CONNECTION_TUNE_METHOD;
  return {};
}

Result<> AmqpConnection::tune(const amqp_connection_tune_t& offer, MonoTime now) {
  if (offer.frame_max != 0) {
    if (offer.frame_max < AMQP_FRAME_MIN_SIZE) return amqp_violation("too small a frame size");
    frame_bytes_max_ = std::min<std::size_t>(offer.frame_max, kAmqpFrameBytesMax);
  }
  amqp_connection_tune_ok_t answer = {offer.channel_max,
                                      static_cast<std::uint32_t>(frame_bytes_max_),
                                      static_cast<std::uint16_t>(login_.heartbeat.count())};
  append_amqp_method(output_, 0, AMQP_CONNECTION_TUNE_OK_METHOD, answer);
  amqp_connection_open_t open = {amqp_view(login_.vhost), {}, 0};
  append_amqp_method(output_, 0, AMQP_CONNECTION_OPEN_METHOD, open);
  if (login_.heartbeat.count() > 0) beat_at_ = now;
  awaited_ = AMQP_CONNECTION_OPEN_OK_METHOD;
  return {};
}

Error AmqpConnection::closed(const amqp_connection_close_t& close) {
  output_.clear();
  append_amqp_method(output_, 0, AMQP_CONNECTION_CLOSE_OK_METHOD, amqp_connection_close_ok_t{});
  const std::string why(amqp_text(close.reply_text));
  if (!is_open() && close.reply_code == AMQP_ACCESS_REFUSED) {
    return {ErrorKind::configuration, "it refuses the login: " + why, login_hint(),
            "ACCESS_REFUSED"};
  }
  // RabbitMQ sends NOT_ALLOWED both for a refused virtual host, which is a configuration error, and
  // for a connection limit, which is transient. Only the reply text tells them apart.
  if (!is_open() && close.reply_code == AMQP_NOT_ALLOWED &&
      without_quoted(why, '\'').find("connection limit") == why.npos) {
    return {ErrorKind::configuration, "it refuses virtual host \"" + login_.vhost + "\": " + why,
            "check rabbitmq.vhost, and give the user permissions there", "NOT_ALLOWED"};
  }
  return {ErrorKind::transient, "it closed the connection: " + why, "see the broker's log",
          "CONNECTION_CLOSED"};
}

const char* AmqpConnection::login_hint() const {
  if (by_certificate_) {
    return "create the user that rabbitmq.certificate_file names, and check the broker's "
           "ssl_cert_login_from; its log shows the name that it read";
  }
  if (login_.password.empty() && login_.has_certificate) {
    return "set rabbitmq.password, or let the broker take a login by certificate: enable the "
           "plugin rabbitmq_auth_mechanism_ssl, and add EXTERNAL to auth_mechanisms";
  }
  if (login_.password.empty()) {
    return "rabbitmq.password is empty: set it or, to log in by certificate, set "
           "rabbitmq.certificate_file";
  }
  if (offers_external_ && login_.has_certificate) {
    return "check rabbitmq.username and rabbitmq.password or, to log in by the certificate, write "
           "password: \"\"";
  }
  return "check rabbitmq.username and rabbitmq.password; guest works only from the broker's own "
         "host";
}

Result<> AmqpConnection::keep_alive(MonoTime now) {
  if (!beat_at_) return {};
  if (now >= heard_at_ + 2 * login_.heartbeat) {
    return fail(ErrorKind::transient,
                "it sent no heartbeat for " + std::to_string(2 * login_.heartbeat.count()) + " s",
                "check the broker and the network", "HEARTBEAT_TIMEOUT");
  }
  if (now >= *beat_at_) {
    if (output_.empty()) append_amqp_heartbeat(output_);
    beat_at_ = now + std::chrono::milliseconds(login_.heartbeat) / 2;
  }
  return {};
}

std::optional<MonoTime> AmqpConnection::deadline() const {
  return beat_at_ ? earliest(beat_at_, heard_at_ + 2 * login_.heartbeat) : std::nullopt;
}

void AmqpConnection::queue_close() {
  amqp_connection_close_t close = {AMQP_REPLY_SUCCESS, {}, 0, 0};
  output_.clear();
  if (is_open()) append_amqp_method(output_, 0, AMQP_CONNECTION_CLOSE_METHOD, close);
}

}  // namespace outrider
