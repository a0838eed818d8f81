// Splits an HTTP URL with libcurl's parser, so that it can be validated, and named in a message
// without its secrets.
//
// The host is therefore the one to which libcurl connects. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace outrider {

struct HttpUrl {
  std::string origin() const { return scheme + "://" + host + (port.empty() ? "" : ":" + port); }

  std::string scheme;     ///< "http" or "https".
  std::string user_info;  ///< "user:password", or empty.
  std::string host;
  std::string port;  ///< Empty if the URL has none.
  std::string path;  ///< With the query. It begins with "/".
};

/// A fragment, a blank or a character outside ASCII makes a URL invalid.
std::optional<HttpUrl> split_http_url(std::string_view url);

}  // namespace outrider
