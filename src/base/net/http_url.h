// Splits an HTTP URL, so that it can be validated, and named in a message without its secrets.
//
// It accepts less than libcurl does, so that both find the same host. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace outrider {

struct HttpUrl {
  std::string origin() const { return std::string(scheme) + std::string(address); }

  std::string_view scheme;     ///< "http://" or "https://".
  std::string_view user_info;  ///< With its "@", or empty.
  std::string_view address;    ///< The host, and the port if there is one.
  std::string_view host;
  std::string_view path;  ///< With the query.
};

/// The parts point into `url`. A fragment, a blank or a character outside ASCII makes it invalid.
std::optional<HttpUrl> split_http_url(std::string_view url);

/// Appends `text`, with %XX for each byte that is not a letter, a digit or one of `kept`.
void append_percent_encoded(std::string& out, std::string_view text,
                            std::string_view kept = "-._~");

}  // namespace outrider
