#include "base/large_buffers.h"

#include <sys/mman.h>
#include <unistd.h>

#include <memory>

namespace outrider {
namespace {

/// Returns the buffer's pages to the kernel, except partial pages at its ends, which hold other
/// data.
void discard_whole_pages(std::string_view dead) {
  static const auto page = static_cast<std::size_t>(sysconf(_SC_PAGESIZE));
  void* begin = const_cast<char*>(dead.data());
  std::size_t size = dead.size();
  if (std::align(page, page, begin, size) != nullptr) {
    // madvise() fails for locked memory, which then simply stays resident.
    static_cast<void>(madvise(begin, size - size % page, MADV_DONTNEED));
  }
}

template <typename Take>
void move_in_pieces(std::string_view from, const Take& take) {
  for (std::size_t at = 0; at < from.size(); at += kLargeBytes) {
    const std::string_view piece = from.substr(at, kLargeBytes);
    take(piece);
    if (is_large(from)) discard_whole_pages(piece);
  }
}

}  // namespace

void discard_if_large(std::string_view dead) {
  if (is_large(dead)) discard_whole_pages(dead);
}

void move_bytes(std::string_view from, char* to) {
  move_in_pieces(from, [&to](std::string_view piece) { to += piece.copy(to, piece.size()); });
}

std::string move_to_string(std::string_view from) {
  if (!is_large(from)) return std::string(from);
  std::string to;
  to.reserve(from.size());
  move_in_pieces(from, [&to](std::string_view piece) { to += piece; });
  return to;
}

void release_if_large(std::string& buffer) {
  if (buffer.capacity() < kLargeBytes) return;
  discard_whole_pages({buffer.data(), buffer.capacity()});
  std::string().swap(buffer);
}

void reserve_if_large(std::string& buffer, std::string_view text) {
  if (is_large(text)) buffer.reserve(buffer.size() + 2 * text.size() + kLargeBytes);
}

}  // namespace outrider
