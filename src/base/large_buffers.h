// Helpers that keep at most two copies of a huge row in memory, and release that memory promptly.
//
// Pages are returned directly to the kernel, because the allocator holds on to freed memory for a
// while and cannot release any part of a buffer that is still allocated. Buffers below kLargeBytes
// are left alone, so ordinary rows cost only a size comparison. Thread: any. No errors.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace outrider {

/// A buffer counts as large from this size, about twice Kafka's default record limit.
inline constexpr std::size_t kLargeBytes = std::size_t{2} << 20U;

inline bool is_large(std::string_view bytes) { return bytes.size() >= kLargeBytes; }

/// Returns a large buffer's pages to the kernel. `dead` must be writable; it stays allocated, with
/// unspecified content.
void discard_if_large(std::string_view dead);

/// Copies `from` and, if it is large, frees its pages during the copy to avoid doubling memory use.
void move_bytes(std::string_view from, char* to);
std::string move_to_string(std::string_view from);

/// Frees a scratch buffer that has grown large.
void release_if_large(std::string& buffer);

/// If `text` is large, reserves enough of `buffer` to append it in escaped form. Growing later
/// would copy the buffer, whereas reserved pages use no memory until they are written.
void reserve_if_large(std::string& buffer, std::string_view text);

}  // namespace outrider
