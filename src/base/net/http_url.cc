#include "base/net/http_url.h"

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/parse_number.h"
#include "base/text.h"

namespace outrider {

std::optional<HttpUrl> split_http_url(std::string_view url) {
  const auto is_allowed = [](char c) { return c > ' ' && c <= '~' && c != '#' && c != '\\'; };
  if (!url.starts_with("https://") && !url.starts_with("http://")) return std::nullopt;
  if (!std::ranges::all_of(url, is_allowed)) return std::nullopt;
  HttpUrl parts;
  parts.scheme = url.substr(0, url.find("//") + 2);
  url.remove_prefix(parts.scheme.size());
  const std::string_view authority = url.substr(0, url.find_first_of("/?"));
  parts.path = url.substr(authority.size());
  parts.user_info = authority.substr(0, authority.find('@') + 1);
  std::string_view host = parts.address = authority.substr(parts.user_info.size());
  if (const std::size_t colon = host.rfind(':'); colon != host.npos && !host.ends_with(']')) {
    if (parse_number<std::uint16_t>(host.substr(colon + 1)).value_or(0) == 0) return std::nullopt;
    host = host.substr(0, colon);
  }
  const bool valid = host.starts_with('[') && host.ends_with(']')
                         ? is_alnum_or(host.substr(1, host.size() - 2), ":.")
                         : is_alnum_or(host, ".-_");
  if (host.empty() || !valid) return std::nullopt;
  parts.host = host;
  return parts;
}

void append_percent_encoded(std::string& out, std::string_view text, std::string_view kept) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  // A table spares the branches that the digits and letters of a UUID would mispredict.
  static const auto kIsAlnum = [] {
    std::array<bool, 256> table{};
    for (std::size_t i = 0; i < table.size(); ++i) table.at(i) = is_alnum(static_cast<char>(i));
    return table;
  }();
  const auto is_kept = [kept](char c) {
    return kIsAlnum.at(static_cast<unsigned char>(c)) || kept.find(c) != kept.npos;
  };
  for (auto begin = text.begin();; ++begin) {
    const auto end = std::find_if_not(begin, text.end(), is_kept);
    out.append(begin, end);
    if (end == text.end()) return;
    const auto byte = static_cast<unsigned char>(*end);
    out.append({'%', kDigits[byte >> 4U], kDigits[byte & 15U]});
    begin = end;
  }
}

}  // namespace outrider
