// SchemaIds gives a mapper the id that a schema registry has for a schema.
//
// It answers from memory and never blocks; a mapper passes its errors on. `poison` means that the
// registry rejects the schema, and `transient` that the row must be mapped again later. A transient
// error has a code only if a request failed, and a message only if it is worth logging. Thread:
// loop.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace outrider {

struct SchemaQuestion {
  enum class Kind : std::uint8_t { register_schema, look_up, version };

  Kind kind = Kind::look_up;
  std::string_view subject;
  /// The Avro schema to register or look up; for Kind::version, a version number or "latest".
  std::string_view text;
  bool normalize = false;      ///< True if the registry should normalise the schema first.
  std::string_view type = {};  ///< For Kind::version, the required type: AVRO, PROTOBUF or JSON.
};

class SchemaIds {
 public:
  virtual ~SchemaIds() = default;

  virtual Result<std::uint32_t> id_of(const SchemaQuestion& question) = 0;
};

/// Returns a stub registry that always fails, for a mapper that is only validated or needs no
/// registry.
inline SchemaIds& no_schema_ids() {
  struct None final : SchemaIds {
    Result<std::uint32_t> id_of(const SchemaQuestion& /*question*/) override {
      return fail(ErrorKind::poison, "there is no schema registry", "set schema_registry.url");
    }
  };
  static None none;
  return none;
}

/// Confluent's wire format begins with a zero byte and the schema's id, big endian.
inline constexpr std::size_t kFrameBytes = 5;

inline std::string frame_of(std::uint32_t id) {
  return {'\0', static_cast<char>(id >> 24U), static_cast<char>(id >> 16U),
          static_cast<char>(id >> 8U), static_cast<char>(id)};
}

/// Appends a zigzag varint, as used by Avro and by the message indexes of a Protobuf frame.
inline void put_zigzag(std::int64_t number, std::string& out) {
  const auto doubled = static_cast<std::uint64_t>(number) << 1U;
  std::uint64_t rest = number < 0 ? ~doubled : doubled;
  for (; rest >= 0x80U; rest >>= 7U) out += static_cast<char>(rest | 0x80U);
  out += static_cast<char>(rest);
}

}  // namespace outrider
