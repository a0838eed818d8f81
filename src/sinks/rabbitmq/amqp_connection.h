// AmqpConnection: channel 0 of one connection: login, heartbeats, alarms and the close.
//
// Pure: it takes the bytes that came, and appends what is to be written to output(). After an error
// the connection is over. Errors: `configuration` for a refused login or virtual host, else
// `transient`; they speak of the broker as "it", and hold no password. The login is by the client
// certificate (SASL EXTERNAL) if the password is empty or the broker takes none, else by PLAIN.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "outrider/base/clock.h"
#include "sinks/rabbitmq/amqp_frames.h"
#include "sinks/rabbitmq/rabbit_access.h"

namespace outrider {

class AmqpConnection {
 public:
  AmqpConnection(AmqpLogin login, MonoTime now);

  /// Frames of other channels go to `on_frame`.
  Result<> receive(std::string_view bytes, MonoTime now, const AmqpFrameReader::OnFrame& on_frame);

  /// Sends heartbeats and fails if the broker's are overdue. Call it after receive().
  Result<> keep_alive(MonoTime now);
  std::optional<MonoTime> deadline() const;

  /// Replaces the pending output with connection.close, without awaiting the reply.
  void queue_close();

  /// The buffer holds whole messages, and the writer takes all of it or nothing.
  std::string& output() { return output_; }

  bool is_open() const { return awaited_ == 0; }
  /// Why the broker has stopped reading.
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
