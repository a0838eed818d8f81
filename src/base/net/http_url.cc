#include "base/net/http_url.h"

#include <curl/curl.h>

#include <algorithm>
#include <memory>

namespace outrider {

std::optional<HttpUrl> split_http_url(std::string_view url) {
  const auto is_allowed = [](char c) { return c > ' ' && c <= '~' && c != '#' && c != '\\'; };
  if (!url.starts_with("https://") && !url.starts_with("http://")) return std::nullopt;
  // libcurl would skip a third slash, and take the path of a URL without a host for the host.
  if (url.substr(url.find(':')).starts_with(":///")) return std::nullopt;
  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed(curl_url(), curl_url_cleanup);
  if (!std::ranges::all_of(url, is_allowed) ||
      curl_url_set(parsed.get(), CURLUPART_URL, std::string(url).c_str(), CURLU_PATH_AS_IS) !=
          CURLUE_OK) {
    return std::nullopt;
  }
  const auto part = [&parsed](CURLUPart which, const std::string& separator = "") {
    char* text = nullptr;
    curl_url_get(parsed.get(), which, &text, 0);
    const std::unique_ptr<char, decltype(&curl_free)> owner(text, curl_free);
    return text == nullptr ? std::string() : separator + text;
  };
  HttpUrl parts{part(CURLUPART_SCHEME), part(CURLUPART_USER) + part(CURLUPART_PASSWORD, ":"),
                part(CURLUPART_HOST), part(CURLUPART_PORT),
                part(CURLUPART_PATH) + part(CURLUPART_QUERY, "?")};
  if (parts.port == "0") return std::nullopt;
  return parts;
}

}  // namespace outrider
