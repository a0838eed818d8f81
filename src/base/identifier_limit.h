// PostgreSQL's limit on the length of a name.
//
// The server cuts a longer name at the end of a character. It counts bytes in the database's
// encoding, so a name that is too long in UTF-8 may fit in a database of another encoding. Pure.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/utf8.h"

namespace outrider {

inline constexpr std::size_t kIdentifierBytesMax = 63;

/// Returns what a database in UTF-8 keeps of a name.
constexpr std::string_view stored_identifier(std::string_view name) {
  if (name.size() <= kIdentifierBytesMax) return name;
  std::size_t size = kIdentifierBytesMax;
  while (size > 0 && is_continuation(name[size])) --size;
  return name.substr(0, size);
}

/// Whether a name from the configuration stands for one from the catalog.
constexpr bool is_stored_as(std::string_view configured, std::string_view stored) {
  return configured == stored || stored_identifier(configured) == stored;
}

}  // namespace outrider
