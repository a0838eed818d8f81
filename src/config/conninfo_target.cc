#include "config/conninfo_target.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

namespace outrider {
namespace {

constexpr std::array<std::string_view, 4> kTargetKeys = {"host", "hostaddr", "user", "dbname"};

bool is_one_of(const Glyph& glyph, std::string_view characters) {
  return std::ranges::any_of(characters, [&glyph](char c) { return glyph.is(c); });
}

std::string described_reference(const Glyph& reference) {
  return (reference.kind == ReferenceKind::file ? "the secret file \""
                                                : "the environment variable \"") +
         std::string(reference.name) + "\"";
}

}  // namespace

bool is_connection_target(const Glyphs& glyphs, const std::vector<ConninfoValue>& values,
                          std::size_t index) {
  for (const ConninfoValue& value : values) {
    if (value.begin <= index && index < value.end) {
      return value.end - value.begin == 1 &&
             std::ranges::find(kTargetKeys, value.key) != kTargetKeys.end();
    }
  }
  const std::size_t begin = uri_begin(glyphs);
  return begin > 0 && index >= begin && is_one_of(glyphs[index - 1], "/@,") &&
         (index + 1 == glyphs.size() || is_one_of(glyphs[index + 1], ":/@,?"));
}

Error empty_target_error(const Glyph& reference) {
  return {ErrorKind::configuration,
          described_reference(reference) +
              " is empty, and stands for the host, user or database of a connection string",
          "put the value there, or leave that part out to use libpq's default",
          {}};
}

Error blank_conninfo_error(const Glyphs& glyphs) {
  const auto reference = std::ranges::find_if(
      glyphs, [](const Glyph& glyph) { return glyph.kind != ReferenceKind::none; });
  return {ErrorKind::configuration,
          reference == glyphs.end()
              ? "a connection string is blank"
              : described_reference(*reference) + " is empty, and stands for a connection string",
          "put the connection string there, or write postgresql:// to use libpq's defaults and "
          "PG variables",
          {}};
}

}  // namespace outrider
