// AmqpConnection handles AMQP channel 0: login, heartbeats, resource alarms and closing.
//
// It does no I/O: it parses received bytes and appends its replies to output(). Any error ends the
// connection. Errors are `configuration` for a refused login or virtual host, else `transient`;
// their messages call the broker "it" and hold no password. Login uses the client certificate (SASL
// EXTERNAL) if the password is empty or the broker does not offer PLAIN, and PLAIN otherwise.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "sinks/rabbitmq/amqp_frames.h"
#include "sinks/rabbitmq/rabbit_access.h"

namespace outrider {

class AmqpConnection {
 public:
  AmqpConnection(AmqpLogin login, MonoTime now);

  /// Parses received bytes, handles the frames of channel 0, and passes all others to `on_frame`.
  Result<> receive(std::string_view bytes, MonoTime now, const AmqpFrameReader::OnFrame& on_frame);

  /// Sends heartbeats and fails if the broker's are overdue. Call it after receive().
  Result<> keep_alive(MonoTime now);
  std::optional<MonoTime> deadline() const;

  /// Replaces the pending output with connection.close, without awaiting the reply.
  void queue_close();

  /// Returns the bytes to write to the socket. The buffer holds only whole messages, and the caller
  /// must take all of it or nothing, because closing the connection discards what remains.
  std::string& output() { return output_; }

  bool is_open() const { return awaited_ == 0; }
  /// Returns the reason from connection.blocked while a resource alarm blocks publishers.
  const std::optional<std::string>& alarm() const { return alarm_; }
  std::size_t frame_bytes_max() const { return frame_bytes_max_; }
  const std::string& server_version() const { return server_version_; }
  bool logs_in_by_certificate() const { return by_certificate_; }

 private:
  Result<> take(const AmqpFrame& frame, MonoTime now);
  Result<> log_in(const amqp_connection_start_t& start);
  Result<> tune(const amqp_connection_tune_t& offer, MonoTime now);
  Error closed(const amqp_connection_close_t& close);
  const char* login_hint() const;

  AmqpLogin login_;
  AmqpFrameReader reader_;
  std::string output_;
  amqp_method_number_t awaited_ = AMQP_CONNECTION_START_METHOD;
  std::size_t frame_bytes_max_ = kAmqpFrameBytesMax;
  std::string server_version_;
  bool offers_external_ = false;
  bool by_certificate_ = false;
  std::optional<std::string> alarm_;
  MonoTime heard_at_;
  std::optional<MonoTime> beat_at_;
};

}  // namespace outrider
