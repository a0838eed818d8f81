#include "formats/registry/registry_http.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/net/curl_setup.h"
#include "base/net/http_call.h"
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
    const std::size_t colon = url.find(':');
    urls.push_back(lower.substr(0, colon) + url.substr(colon));
  }
  return urls;
}

std::string without_credentials(const std::string& url) {
  const std::size_t at = url.rfind('@');
  return at == std::string::npos ? url : url.substr(0, url.find("//") + 2) + url.substr(at + 1);
}

Result<std::string> header_lines(const RegistryAccess& access) {
  std::string lines = "Content-Type: application/vnd.schemaregistry.v1+json\nExpect:\n";
  std::map<std::string, std::string> headers = access.headers;
  if (!access.token.empty()) headers["Authorization"] = "Bearer " + access.token;
  for (const auto& [name, value] : headers) {
    if (name.empty() || !is_alnum_or(name, "-_.") || has_control_character(value)) {
      return fail(
          ErrorKind::configuration,
          "schema_registry.token or an entry of schema_registry.headers is not a valid HTTP header",
          "use letters, digits and - in a name, and one line as a value");
    }
    lines.append(name).append(": ").append(value).append("\n");
  }
  return lines;
}

struct HttpRegistry {
  RegistryAccess access;
  std::vector<std::string> urls;
  std::string headers;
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

  RegistryReply send(const std::string& url, const std::string& body) const {
    HttpCall call(url, {{}, access.certificate_file, access.key_file, access.key_password},
                  std::chrono::milliseconds(access.timeout_ms), kRegistryReplyBytesMax);
    // Unlike a sink, the registry uses no proxy, and trusts the CA directory beside a CA file.
    set_curl_url(call.handle(), url, ProxyUse::never);
    set_curl_authorities(call.handle(), authorities);
    if (!access.user_info.empty()) call.set_login(access.user_info);
    if (body.empty()) {
      call.get(headers);
    } else {
      call.post(headers, body);
    }
    HttpReply answer = call.perform();
    RegistryReply reply;
    reply.status = answer.status;
    reply.tls_failed = !answer.tls_failure.empty();
    reply.body = std::move(reply.tls_failed ? answer.tls_failure : answer.body);
    return reply;
  }
};

}  // namespace

Result<RegistryTransport> make_registry_transport(RegistryAccess access) {
  OUTRIDER_TRY(start_curl());
  HttpRegistry transport;
  OUTRIDER_TRY(transport.urls, server_urls(access.urls));
  OUTRIDER_TRY(transport.headers, header_lines(access));
  transport.authorities = trusted_authorities(access.ca_file);
  transport.access = std::move(access);
  return RegistryTransport(std::move(transport));
}

}  // namespace outrider
