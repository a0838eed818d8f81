// The messages with which pgoutput streams an open transaction.
#pragma once

#include <cstdint>
#include <string>

namespace outrider::test {

constexpr const char* kStreamStop = "E";

inline std::string big_endian(std::uint32_t value) {
  return {static_cast<char>(value >> 24U), static_cast<char>(value >> 16U),
          static_cast<char>(value >> 8U), static_cast<char>(value)};
}

inline std::string stream_start(std::uint32_t xid, bool first) {
  return 'S' + big_endian(xid) + static_cast<char>(first);
}

/// `change` is a message of protocol version 1.
inline std::string streamed(std::uint32_t xid, std::string change) {
  return change.insert(1, big_endian(xid));
}

inline std::string stream_abort(std::uint32_t xid, std::uint32_t aborted) {
  return 'A' + big_endian(xid) + big_endian(aborted);
}

inline std::string stream_commit(std::uint32_t xid, const std::string& commit) {
  return 'c' + big_endian(xid) + commit.substr(1);
}

}  // namespace outrider::test
