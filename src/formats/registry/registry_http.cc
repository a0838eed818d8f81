#include "formats/registry/registry_http.h"

#include <algorithm>
#include <array>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include <curl/curl.h>

#include "base/net/curl_setup.h"
#include "base/text.h"

namespace outrider {
namespace {

bool has_control_character(std::string_view text) {
  return std::ranges::any_of(text, [](char c) { return static_cast<unsigned char>(c) < ' '; });
}

Result<std::vector<std::string>> server_urls(std::string_view list) {
  std::vector<std::string> urls;
  for (const std::string_view part : split_at(list, ',')) {
    std::string url(trim(part, " \t\r\n"));
    while (url.ends_with('/')) url.pop_back();
    const std::string lower = to_lower(url);
    if ((!lower.starts_with("http://") && !lower.starts_with("https://")) ||
        url.find_first_of(" ?#") != std::string::npos || has_control_character(url)) {
      return fail(ErrorKind::configuration, "schema_registry.url is not a list of HTTP addresses",
                  "write https://host:port, several with commas");
    }
    urls.push_back(std::move(url));
  }
  return urls;
}

std::string without_credentials(const std::string& url) {
  const std::size_t at = url.rfind('@');
  return at == std::string::npos ? url : url.substr(0, url.find("//") + 2) + url.substr(at + 1);
}

Result<std::vector<std::string>> header_lines(const RegistryAccess& access) {
  std::vector<std::string> lines = {"Content-Type: application/vnd.schemaregistry.v1+json",
                                    "Expect:"};
  std::map<std::string, std::string> headers = access.headers;
  if (!access.token.empty()) headers["Authorization"] = "Bearer " + access.token;
  for (const auto& [name, value] : headers) {
    if (name.empty() || !is_alnum_or(name, "-_.") || has_control_character(value)) {
      return fail(
          ErrorKind::configuration,
          "schema_registry.token or an entry of schema_registry.headers is not a valid HTTP header",
          "use letters, digits and - in a name, and one line as a value");
    }
    lines.push_back(name + ": " + value);
  }
  return lines;
}

bool is_tls_failure(CURLcode code) {
  return code == CURLE_SSL_CONNECT_ERROR || code == CURLE_PEER_FAILED_VERIFICATION ||
         code == CURLE_SSL_CERTPROBLEM || code == CURLE_SSL_CACERT_BADFILE;
}

struct CurlTransport {
  RegistryAccess access;
  std::vector<std::string> urls;
  std::vector<std::string> headers;
  CaCertificates authorities;

  RegistryReply operator()(const RegistryRequest& request) const {
    RegistryReply reply;
    for (std::size_t tried = 0; tried < urls.size(); ++tried) {
      const std::size_t server = (request.server + tried) % urls.size();
      reply = send(urls[server] + request.path, request.body);
      reply.server = server;
      reply.url = without_credentials(urls[server]);
      if (reply.status != 0 && reply.status < 500) return reply;
    }
    // All servers failed. Try them in the same order next time, so that the error text is stable.
    reply.server = request.server;
    return reply;
  }

  void set_security(CURL* curl) const {
    set_curl_authorities(curl, authorities);
    set_curl_client_certificate(curl, access.certificate_file, access.key_file,
                                access.key_password);
    if (!access.user_info.empty()) {
      curl_easy_setopt(curl, CURLOPT_USERPWD, access.user_info.c_str());
    }
  }

  RegistryReply send(const std::string& url, const std::string& body) const {
    RegistryReply reply;
    std::array<char, CURL_ERROR_SIZE> details{};
    std::unique_ptr<curl_slist, decltype(&curl_slist_free_all)> lines(nullptr, curl_slist_free_all);
    for (const std::string& line : headers) {
      lines.reset(curl_slist_append(lines.release(), line.c_str()));
    }
    const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> handle(curl_easy_init(),
                                                                     curl_easy_cleanup);
    CURL* const curl = handle.get();
    if (curl == nullptr) return {.body = curl_easy_strerror(CURLE_FAILED_INIT)};
    set_security(curl);
    set_curl_url(curl, url, ProxyUse::never);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, lines.get());
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, static_cast<long>(access.timeout_ms));
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, details.data());
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, &append_curl_reply<kRegistryReplyBytesMax>);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, &reply.body);
    if (!body.empty()) curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body.c_str());
    const CURLcode code = curl_easy_perform(curl);
    if (code == CURLE_OK) {
      curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &reply.status);
      return reply;
    }
    // Keep libcurl's error details only for TLS failures. Other details contain timings, which
    // would defeat the log's deduplication.
    reply.tls_failed = is_tls_failure(code);
    reply.body = reply.tls_failed ? details.data() : curl_easy_strerror(code);
    if (code == CURLE_WRITE_ERROR) reply.body = "its reply is too large";
    return reply;
  }
};

}  // namespace

Result<RegistryTransport> make_registry_transport(RegistryAccess access) {
  OUTRIDER_TRY(start_curl());
  CurlTransport transport;
  OUTRIDER_TRY(transport.urls, server_urls(access.urls));
  OUTRIDER_TRY(transport.headers, header_lines(access));
  transport.authorities = trusted_authorities(access.ca_file);
  transport.access = std::move(access);
  return RegistryTransport(std::move(transport));
}

}  // namespace outrider
