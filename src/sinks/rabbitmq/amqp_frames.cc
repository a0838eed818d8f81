#include "sinks/rabbitmq/amqp_frames.h"

#include <span>

#include "base/byte_reader.h"
#include "base/check.h"

namespace outrider {
namespace {

constexpr std::size_t kFrameHeadBytes = 7;
/// An upper bound on the encoded size of any AMQP method that we send, excluding its string fields.
constexpr std::size_t kMethodFieldBytes = 256;
constexpr std::size_t kPoolPageBytes = 4096;

void append_big_endian(std::string& out, std::uint64_t number, int bytes) {
  while (bytes-- > 0) out += static_cast<char>(number >> (8 * bytes));
}

/// Appends a frame header with a placeholder size, and returns the offset of the payload.
std::size_t begin_frame(std::string& out, std::uint8_t type, std::uint16_t channel) {
  append_big_endian(out, type, 1);
  append_big_endian(out, channel, 2);
  append_big_endian(out, 0, 4);
  return out.size();
}

void end_frame(std::string& out, std::size_t payload) {
  const std::size_t size = out.size() - payload;
  for (std::size_t i = 0; i < 4; ++i) out[payload - 1 - i] = static_cast<char>(size >> (8 * i));
  out += static_cast<char>(AMQP_FRAME_END);
}

template <typename Encode>
void append_encoded(std::string& out, std::size_t room, Encode encode) {
  const std::size_t at = out.size();
  out.resize(at + room);
  const int size = encode(amqp_bytes_t{room, out.data() + at});
  OUTRIDER_CHECK(size >= 0, "the room was measured");
  out.resize(at + static_cast<std::size_t>(size));
}

}  // namespace

amqp_table_entry_t amqp_text_entry(std::string_view name, std::string_view text) {
  amqp_table_entry_t entry = {};
  entry.key = amqp_view(name);
  entry.value.kind = AMQP_FIELD_KIND_UTF8;
  entry.value.value.bytes = amqp_view(text);
  return entry;
}

amqp_table_entry_t amqp_true_entry(std::string_view name) {
  amqp_table_entry_t entry = {};
  entry.key = amqp_view(name);
  entry.value.kind = AMQP_FIELD_KIND_BOOLEAN;
  entry.value.value.boolean = 1;
  return entry;
}

std::string_view amqp_text_in(const amqp_table_t& table, std::string_view name) {
  for (const auto& entry : std::span(table.entries, static_cast<std::size_t>(table.num_entries))) {
    if (entry.value.kind == AMQP_FIELD_KIND_UTF8 && amqp_text(entry.key) == name) {
      return amqp_text(entry.value.value.bytes);
    }
  }
  return {};
}

void append_amqp_fields(std::string& out, std::uint16_t channel, amqp_method_number_t method,
                        void* fields, std::size_t text_bytes) {
  const std::size_t payload = begin_frame(out, AMQP_FRAME_METHOD, channel);
  append_big_endian(out, method, 4);
  append_encoded(out, kMethodFieldBytes + text_bytes,
                 [&](amqp_bytes_t room) { return amqp_encode_method(method, fields, room); });
  end_frame(out, payload);
}

void append_amqp_heartbeat(std::string& out) {
  end_frame(out, begin_frame(out, AMQP_FRAME_HEARTBEAT, 0));
}

void append_amqp_content(std::string& out, std::uint16_t channel, AmqpContent& content,
                         std::size_t frame_bytes_max) {
  const std::size_t header = begin_frame(out, AMQP_FRAME_HEADER, channel);
  append_big_endian(out, AMQP_BASIC_CLASS, 2);
  append_big_endian(out, 0, 2);
  append_big_endian(out, content.body.size(), 8);
  append_encoded(out, content.property_bytes, [&](amqp_bytes_t room) {
    return amqp_encode_properties(AMQP_BASIC_CLASS, &content.properties, room);
  });
  end_frame(out, header);

  const std::size_t step = frame_bytes_max - kFrameHeadBytes - 1;
  const std::size_t size = content.body.size();
  // Reserve space for all body frames: growing `out` by doubling would peak at three times the
  // body's size.
  if (size > step) out.reserve(out.size() + size + (size / step + 1) * (kFrameHeadBytes + 1));
  for (std::size_t at = 0; at < size; at += step) {
    const std::size_t payload = begin_frame(out, AMQP_FRAME_BODY, channel);
    out += content.body.substr(at, step);
    end_frame(out, payload);
  }
}

tl::unexpected<Error> amqp_violation(std::string_view what) {
  return fail(ErrorKind::transient, "it sent " + std::string(what),
              "check that the port is RabbitMQ's for AMQP 0-9-1, and that rabbitmq.tls matches it",
              "PROTOCOL");
}

AmqpFrameReader::AmqpFrameReader() { init_amqp_pool(&pool_, kPoolPageBytes); }
AmqpFrameReader::~AmqpFrameReader() { empty_amqp_pool(&pool_); }

Result<> AmqpFrameReader::feed(std::string_view bytes, const OnFrame& on_frame) {
  unread_ += bytes;
  std::size_t used = 0;
  while (unread_.size() - used >= kFrameHeadBytes) {
    ByteReader in(std::string_view(unread_).substr(used));
    const std::uint8_t type = in.u8();
    AmqpFrame frame;
    frame.channel = in.u16();
    const std::uint32_t size = in.u32();
    const bool known = type == AMQP_FRAME_METHOD || type == AMQP_FRAME_HEADER ||
                       type == AMQP_FRAME_BODY || type == AMQP_FRAME_HEARTBEAT;
    // Allow twice the frame size limit, because the broker may add headers to a returned message.
    if (!known || size > 2 * kAmqpFrameBytesMax)
      return amqp_violation("bytes that are not an AMQP frame");
    if (in.left() <= size) break;
    const std::string_view payload = in.bytes(size);
    if (in.u8() != AMQP_FRAME_END) return amqp_violation("a frame without its end");
    used += in.at();
    if (type == AMQP_FRAME_HEARTBEAT) continue;
    OUTRIDER_TRY(decode(type, payload, frame));
    OUTRIDER_TRY(on_frame(frame));
  }
  unread_.erase(0, used);
  return {};
}

Result<> AmqpFrameReader::decode(std::uint8_t type, std::string_view payload, AmqpFrame& frame) {
  recycle_amqp_pool(&pool_);
  ByteReader in(payload);
  void* decoded = nullptr;
  if (type == AMQP_FRAME_METHOD) {
    frame.method = in.u32();
    if (!in.ok() ||
        amqp_decode_method(frame.method, &pool_, amqp_view(in.bytes(in.left())), &decoded) < 0) {
      return amqp_violation("a malformed method");
    }
    frame.fields = decoded;
  } else if (type == AMQP_FRAME_HEADER) {
    const std::uint16_t class_id = in.u16();
    in.u16();
    frame.body_bytes = in.u64();
    if (!in.ok() || class_id != AMQP_BASIC_CLASS ||
        amqp_decode_properties(class_id, &pool_, amqp_view(in.bytes(in.left())), &decoded) < 0) {
      return amqp_violation("malformed properties");
    }
    frame.properties = static_cast<const amqp_basic_properties_t*>(decoded);
  } else {
    frame.body = payload;
  }
  return {};
}

}  // namespace outrider
