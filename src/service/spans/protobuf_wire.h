// Protobuf's wire format, as far as OTLP needs it: a writer of fields, and a search for one field.
//
// Neither knows a schema. The search takes any bytes. Pure. Source: protobuf.dev, "Encoding".
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace outrider {

/// Appends fields to `out`, which must outlive it.
class ProtobufWriter {
 public:
  explicit ProtobufWriter(std::string& out) : out_(out) {}

  void varint(unsigned field, std::uint64_t value);
  void fixed32(unsigned field, std::uint32_t value);
  void fixed64(unsigned field, std::uint64_t value);
  /// Also for a string, which must be UTF-8, and for a message that is already encoded.
  void bytes(unsigned field, std::string_view value);

  /// Writes an inner message, whose fields `fill` writes to this writer.
  template <typename Fill>
  void message(unsigned field, const Fill& fill) {
    const std::size_t begin = open_message(field);
    fill();
    close_message(begin);
  }

 private:
  std::size_t open_message(unsigned field);
  void close_message(std::size_t begin);

  std::string& out_;
};

/// These return the first such field, or nothing if the message lacks it or is damaged before it.
std::optional<std::uint64_t> find_protobuf_varint(std::string_view message, unsigned field);
std::optional<std::string_view> find_protobuf_bytes(std::string_view message, unsigned field);

}  // namespace outrider
