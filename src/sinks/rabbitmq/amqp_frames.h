// Encodes and decodes AMQP 0-9-1 frames with rabbitmq-c's codecs.
//
// rabbitmq-c's connection is not used: its writes block during a broker's resource alarm, and it
// makes three system calls per message. Pure. Invalid input gives a `transient` error. Limit:
// kAmqpFrameBytesMax.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#ifdef OUTRIDER_RABBITMQ_FOLDER
#include <rabbitmq-c/amqp.h>
#include <rabbitmq-c/framing.h>
#else
#include <amqp.h>
#include <amqp_framing.h>
#endif

#include "base/result.h"

namespace outrider {

/// The largest frame that the relay agrees to, and RabbitMQ's default.
inline constexpr std::size_t kAmqpFrameBytesMax = std::size_t{128} * 1024;
/// AMQP's length limit for names and most properties. rabbitmq-c silently misencodes longer ones.
inline constexpr std::size_t kAmqpNameBytesMax = 255;
/// The size of a header frame without its properties.
inline constexpr std::size_t kAmqpHeaderFrameBytes = 20;

/// Wraps `text` without copying it. The const_cast is safe, because rabbitmq-c's encoders only
/// read.
inline amqp_bytes_t amqp_view(std::string_view text) {
  return {text.size(), const_cast<char*>(text.data())};
}
inline std::string_view amqp_text(amqp_bytes_t bytes) {
  return {static_cast<const char*>(bytes.bytes), bytes.len};
}
amqp_table_entry_t amqp_text_entry(std::string_view name, std::string_view text);
amqp_table_entry_t amqp_true_entry(std::string_view name);
/// Returns the string field `name` of an AMQP table, or an empty view if there is none.
std::string_view amqp_text_in(const amqp_table_t& table, std::string_view name);

void append_amqp_fields(std::string& out, std::uint16_t channel, amqp_method_number_t method,
                        void* fields, std::size_t text_bytes);

/// Appends a method frame. `fields` is rabbitmq-c's struct for the method, and `text_bytes` is an
/// upper bound on the total size of its strings.
template <typename Fields>
void append_amqp_method(std::string& out, std::uint16_t channel, amqp_method_number_t method,
                        Fields fields, std::size_t text_bytes = 2 * kAmqpNameBytesMax) {
  append_amqp_fields(out, channel, method, &fields, text_bytes);
}
void append_amqp_heartbeat(std::string& out);

struct AmqpContent {
  amqp_basic_properties_t properties = {};
  std::size_t property_bytes = 2;  ///< The properties' encoded size, including two bytes of flags.
  std::string_view body;
};

/// Appends the header and body frames of a message. The properties must fit in one frame.
void append_amqp_content(std::string& out, std::uint16_t channel, AmqpContent& content,
                         std::size_t frame_bytes_max);

/// A decoded frame, valid only during the callback.
struct AmqpFrame {
  std::uint16_t channel = 0;
  amqp_method_number_t method = 0;  ///< The AMQP method id, or zero in header and body frames.
  const void* fields = nullptr;
  /// The message properties of a header frame; null in other frames.
  const amqp_basic_properties_t* properties = nullptr;
  std::uint64_t body_bytes = 0;  ///< The body size announced by a header frame.
  std::string_view body;         ///< The payload of a body frame.

  template <typename Fields>
  const Fields& as() const {
    return *static_cast<const Fields*>(fields);
  }
};

class AmqpFrameReader {
 public:
  using OnFrame = std::function<Result<>(const AmqpFrame&)>;

  AmqpFrameReader();
  ~AmqpFrameReader();
  AmqpFrameReader(const AmqpFrameReader&) = delete;
  AmqpFrameReader& operator=(const AmqpFrameReader&) = delete;

  /// Buffers `bytes` and calls `on_frame` for each complete frame except heartbeats. The reader is
  /// unusable after an error.
  Result<> feed(std::string_view bytes, const OnFrame& on_frame);

 private:
  Result<> decode(std::uint8_t type, std::string_view payload, AmqpFrame& frame);

  std::string unread_;
  amqp_pool_t pool_ = {};
};

/// Returns a transient error for a protocol violation; `what` describes what the broker sent.
tl::unexpected<Error> amqp_violation(std::string_view what);

}  // namespace outrider
