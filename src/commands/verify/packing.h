// Packs values into the entries of an ExternalSort, and takes them out in the same order.
//
// Entries never leave the process, so structs are copied as they lie in memory. Reading past the
// end of an entry is a bug (CHECK).
#pragma once

#include <endian.h>

#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>
#include <type_traits>

#include "base/check.h"

namespace outrider::verify {

class Packer {
 public:
  template <typename T>
  Packer& value(const T& item) {
    static_assert(std::is_trivially_copyable_v<T>);
    bytes_.append(reinterpret_cast<const char*>(&item), sizeof(item));
    return *this;
  }
  /// Appends the number in big-endian, so that byte order is numeric order.
  Packer& ordered(std::uint32_t number) { return value(htobe32(number)); }
  /// Appends a length-prefixed string. Shorter strings sort first, so decimal ids sort numerically.
  Packer& text(std::string_view item) {
    ordered(static_cast<std::uint32_t>(item.size()));
    bytes_.append(item);
    return *this;
  }
  Packer& reset() {
    bytes_.clear();
    return *this;
  }

  std::string_view bytes() const { return bytes_; }

 private:
  std::string bytes_;
};

class Unpacker {
 public:
  explicit Unpacker(std::string_view bytes) : rest_(bytes) {}

  template <typename T>
  T value() {
    T item{};
    std::memcpy(&item, take(sizeof(item)).data(), sizeof(item));
    return item;
  }
  std::uint32_t ordered() { return be32toh(value<std::uint32_t>()); }
  std::string_view text() { return take(ordered()); }

 private:
  std::string_view take(std::size_t size) {
    OUTRIDER_CHECK(size <= rest_.size(), "an entry is unpacked as it was packed");
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }

  std::string_view rest_;
};

}  // namespace outrider::verify
