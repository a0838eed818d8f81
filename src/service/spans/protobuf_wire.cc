#include "service/spans/protobuf_wire.h"

#include <array>

namespace outrider {
namespace {

enum class WireType : std::uint8_t { varint = 0, fixed64 = 1, bytes = 2, fixed32 = 5 };

constexpr unsigned kTypeBits = 3;
constexpr unsigned kVarintBits = 7;
constexpr unsigned kVarintGoesOn = 1U << kVarintBits;

void append_varint(std::string& out, std::uint64_t value) {
  for (; value >= kVarintGoesOn; value >>= kVarintBits) {
    out += static_cast<char>(value | kVarintGoesOn);
  }
  out += static_cast<char>(value);
}

constexpr std::uint64_t tag_of(unsigned field, WireType type) {
  return std::uint64_t{field} << kTypeBits | static_cast<unsigned>(type);
}

template <typename Number>
void append_little_endian(std::string& out, Number value) {
  std::array<char, sizeof(Number)> bytes{};
  for (std::size_t i = 0; i < bytes.size(); ++i) bytes[i] = static_cast<char>(value >> (8 * i));
  out.append(bytes.data(), bytes.size());
}

std::optional<std::uint64_t> take_varint(std::string_view& input) {
  std::uint64_t value = 0;
  for (unsigned shift = 0; shift < 64 && !input.empty(); shift += kVarintBits) {
    const auto byte = static_cast<unsigned char>(input.front());
    input.remove_prefix(1);
    value |= std::uint64_t{byte % kVarintGoesOn} << shift;
    if (byte < kVarintGoesOn) return value;
  }
  return std::nullopt;
}

/// Takes a field's value, without the length that may stand before it.
std::optional<std::string_view> take_value(std::string_view& input, WireType type) {
  std::optional<std::uint64_t> size;
  if (type == WireType::varint) {
    std::string_view rest = input;
    if (take_varint(rest)) size = input.size() - rest.size();
  } else if (type == WireType::bytes) {
    size = take_varint(input);
  } else if (type == WireType::fixed64) {
    size = sizeof(std::uint64_t);
  } else if (type == WireType::fixed32) {
    size = sizeof(std::uint32_t);
  }
  if (!size || *size > input.size()) return std::nullopt;
  const std::string_view value = input.substr(0, *size);
  input.remove_prefix(value.size());
  return value;
}

std::optional<std::string_view> find_value(std::string_view message, std::uint64_t wanted_tag) {
  while (const std::optional<std::uint64_t> tag = take_varint(message)) {
    const auto value = take_value(message, static_cast<WireType>(*tag % (1U << kTypeBits)));
    if (!value || *tag == wanted_tag) return value;
  }
  return std::nullopt;
}

}  // namespace

void ProtobufWriter::varint(unsigned field, std::uint64_t value) {
  append_varint(out_, tag_of(field, WireType::varint));
  append_varint(out_, value);
}

void ProtobufWriter::fixed32(unsigned field, std::uint32_t value) {
  append_varint(out_, tag_of(field, WireType::fixed32));
  append_little_endian(out_, value);
}

void ProtobufWriter::fixed64(unsigned field, std::uint64_t value) {
  append_varint(out_, tag_of(field, WireType::fixed64));
  append_little_endian(out_, value);
}

void ProtobufWriter::bytes(unsigned field, std::string_view value) {
  append_varint(out_, tag_of(field, WireType::bytes));
  append_varint(out_, value.size());
  out_ += value;
}

/// Leaves one byte for the length, which is enough for most messages.
std::size_t ProtobufWriter::open_message(unsigned field) {
  append_varint(out_, tag_of(field, WireType::bytes));
  out_ += '\0';
  return out_.size();
}

void ProtobufWriter::close_message(std::size_t begin) {
  const std::size_t size = out_.size() - begin;
  if (size < kVarintGoesOn) {
    out_[begin - 1] = static_cast<char>(size);
    return;
  }
  std::string length;
  append_varint(length, size);
  out_.replace(begin - 1, 1, length);
}

std::optional<std::uint64_t> find_protobuf_varint(std::string_view message, unsigned field) {
  std::optional<std::string_view> value = find_value(message, tag_of(field, WireType::varint));
  return value ? take_varint(*value) : std::nullopt;
}

std::optional<std::string_view> find_protobuf_bytes(std::string_view message, unsigned field) {
  return find_value(message, tag_of(field, WireType::bytes));
}

}  // namespace outrider
