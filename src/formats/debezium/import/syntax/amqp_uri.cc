#include "formats/debezium/import/syntax/amqp_uri.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "base/parse_number.h"
#include "base/percent_encoding.h"
#include "base/text.h"

namespace outrider {
namespace {

using UriParts = std::map<std::string, std::string>;

/// Returns the text before and after the first occurrence of the character `mark`.
std::pair<std::string_view, std::string_view> cut_uri(std::string_view text, char mark) {
  const std::size_t at = text.find(mark);
  if (at == std::string_view::npos) return {text, {}};
  return {text.substr(0, at), text.substr(at + 1)};
}

/// Percent-decodes a URI component and adds it to `parts` unless it is empty. Returns false for a
/// malformed escape.
bool add_uri_part(UriParts& parts, const char* name, std::string_view text) {
  std::optional<std::string> plain = percent_decoded(text);
  if (!plain) return false;
  if (!plain->empty()) parts[name] = std::move(*plain);
  return true;
}

bool add_uri_authority(UriParts& parts, std::string_view authority) {
  if (authority.find('@') != std::string_view::npos) {
    const auto [login, rest] = cut_uri(authority, '@');
    const auto [user, password] = cut_uri(login, ':');
    if (!add_uri_part(parts, "username", user) || !add_uri_part(parts, "password", password)) {
      return false;
    }
    authority = rest;
  }
  const std::size_t colon =
      authority.find(':', authority.starts_with('[') ? authority.find(']') : 0);
  const std::string_view host = authority.substr(0, colon);
  const std::string_view port = authority.substr(std::min(host.size() + 1, authority.size()));
  // Validate the host and port. If a password is not percent-encoded, part of it may be parsed as
  // the host and then printed.
  if (!is_alnum_or(host, "._-[]:") || !std::ranges::all_of(port, is_digit)) return false;
  return add_uri_part(parts, "host", host) && add_uri_part(parts, "port", port);
}

}  // namespace

std::optional<UriParts> read_amqp_uri(std::string_view uri) {
  const auto [scheme, behind] = cut_uri(uri, ':');
  const bool is_secure = to_lower(scheme) == "amqps";
  if ((!is_secure && to_lower(scheme) != "amqp") || !behind.starts_with("//")) return std::nullopt;
  const auto [address, query] = cut_uri(behind.substr(2), '?');
  const auto [authority, vhost] = cut_uri(address, '/');
  UriParts parts;
  if (is_secure) parts["ssl.enabled"] = "true";
  if (vhost.find_first_of("/@") != std::string_view::npos ||
      query.find('@') != std::string_view::npos || !add_uri_authority(parts, authority) ||
      !add_uri_part(parts, "virtual.host", vhost)) {
    return std::nullopt;
  }
  for (const std::string_view parameter : split_at(query, '&')) {
    const auto [name, value] = cut_uri(parameter, '=');
    if (name == "heartbeat") parts["connection.heartbeat"] = value;
    if (name == "connection_timeout") parts["connection.timeout"] = value;
  }
  return parts;
}

}  // namespace outrider
