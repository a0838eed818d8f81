// AMQP 0-9-1 frames to and from bytes, over rabbitmq-c's codecs.
//
// The library's connection is not used: it blocks in a write during a broker's alarm, and makes
// three system calls a message. Pure. Errors: `transient`, for bytes that are no AMQP.
// Limit: kAmqpFrameBytesMax.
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

#include "outrider/base/result.h"

namespace outrider {

/// The largest frame that the relay agrees to, and RabbitMQ's default.
inline constexpr std::size_t kAmqpFrameBytesMax = std::size_t{128} * 1024;
/// The limit for names and most properties. rabbitmq-c silently misencodes longer ones.
inline constexpr std::size_t kAmqpNameBytesMax = 255;
/// The size of a header frame without its properties.
inline constexpr std::size_t kAmqpHeaderFrameBytes = 20;

/// The cast is safe, because rabbitmq-c's encoders only read.
inline amqp_bytes_t amqp_view(std::string_view text) {
  return {text.size(), const_cast<char*>(text.data())};
}
inline std::string_view amqp_text(amqp_bytes_t bytes) {
  return {static_cast<const char*>(bytes.bytes), bytes.len};
}
amqp_table_entry_t amqp_text_entry(std::string_view name, std::string_view text);
amqp_table_entry_t amqp_true_entry(std::string_view name);
/// Empty if the table has no text of that name.
std::string_view amqp_text_in(const amqp_table_t& table, std::string_view name);

void append_amqp_fields(std::string& out, std::uint16_t channel, amqp_method_number_t method,
                        void* fields, std::size_t text_bytes);

/// `fields` is the library's struct for that method, whose texts have `text_bytes` at most.
template <typename Fields>
void append_amqp_method(std::string& out, std::uint16_t channel, amqp_method_number_t method,
                        Fields fields, std::size_t text_bytes = 2 * kAmqpNameBytesMax) {
  append_amqp_fields(out, channel, method, &fields, text_bytes);
}
void append_amqp_heartbeat(std::string& out);

struct AmqpContent {
  amqp_basic_properties_t properties = {};
  std::size_t property_bytes = 2;  ///< The encoded size, starting with two bytes of flags.
  std::string_view body;
};

/// Appends the header and body frames of a message. The properties must fit in one frame.
void append_amqp_content(std::string& out, std::uint16_t channel, AmqpContent& content,
                         std::size_t frame_bytes_max);

/// A decoded frame, valid only during the callback.
struct AmqpFrame {
  std::uint16_t channel = 0;
  amqp_method_number_t method = 0;  ///< Zero in header and body frames.
  const void* fields = nullptr;
  const amqp_basic_properties_t* properties = nullptr;  ///< Set in a header frame.
  std::uint64_t body_bytes = 0;  ///< The body size announced by a header frame.
  std::string_view body;         ///< Set in a body frame.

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

  /// Passes on each frame that these bytes complete, except heartbeats. Unusable after an error.
  Result<> feed(std::string_view bytes, const OnFrame& on_frame);

 private:
  Result<> decode(std::uint8_t type, std::string_view payload, AmqpFrame& frame);

  std::string unread_;
  amqp_pool_t pool_ = {};
};

/// The peer broke the protocol.
tl::unexpected<Error> amqp_violation(std::string_view what);

}  // namespace outrider
