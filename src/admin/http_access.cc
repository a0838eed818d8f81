#include "admin/http_access.h"

#include "outrider/base/text.h"
#include "outrider/config/secrets.h"
#include "outrider/observe/bearer_token.h"

namespace outrider {
namespace {

Result<std::string> read_token(const SecretText& secret, const std::string& option) {
  if (secret.empty()) {
    return std::string();
  }
  OUTRIDER_TRY(std::string token, resolve_secret(secret));
  if (!is_bearer_token(token)) {
    return fail(ErrorKind::configuration,
                option + (token.empty() ? " is set, but its variable or file is empty"
                                        : " holds a blank or a character that no header can carry"),
                "make it of printable ASCII without blanks, for example by: openssl rand -hex 32");
  }
  return token;
}

}  // namespace

Result<std::string> http_token(const HttpConfig& config) {
  return read_token(config.token, "http.token");
}

Result<std::string> http_admin_token(const HttpConfig& config) {
  OUTRIDER_TRY(const std::string readers, http_token(config));
  OUTRIDER_TRY(std::string token, read_token(config.admin_token, "http.admin_token"));
  if (!token.empty() && token == readers) {
    return fail(ErrorKind::configuration,
                "http.admin_token is the same as http.token, which must only read",
                "give it a value of its own, for example by: openssl rand -hex 32");
  }
  return token;
}

bool is_open_path(std::string_view path) {
  return path == "/" || path == "/livez" || path == "/readyz" || path == "/readyz/any";
}

std::optional<HttpResponse> refusal_of(const HttpRequest& request,
                                       const Result<std::string>& token) {
  if (is_open_path(request.path)) {
    return std::nullopt;
  }
  if (!token) {
    return HttpResponse{.status = 503,
                        .body = "the token of http.token cannot be read; the log says why\n"};
  }
  if (token->empty() || bearer_matches(request.authorization, *token)) {
    return std::nullopt;
  }
  return HttpResponse{.status = 401,
                      .body = "a bearer token is needed (http.token)\n",
                      .headers = {{"WWW-Authenticate", "Bearer realm=\"outrider\""}}};
}

bool is_from_another_origin(const HttpRequest& request) {
  if (const std::string site = request.header("sec-fetch-site"); !site.empty()) {
    return site != "same-origin";
  }
  // Browsers send that header only to HTTPS and loopback. A page of another origin cannot forge
  // X-Forwarded-Host, because the preflight request for it is refused.
  const std::string origin = to_lower(request.header("origin"));
  const auto names = [&](const char* header) {
    const std::string host = to_lower(request.header(header));
    return origin == "http://" + host || origin == "https://" + host;
  };
  return !origin.empty() && !names("host") && !names("x-forwarded-host");
}

bool is_loopback_host(std::string_view host) {
  const std::string name = to_lower(host.substr(0, host.find(':')));
  const bool numeric = name.find_first_not_of("0123456789.") == std::string::npos;
  return name == "localhost" || (numeric && name.starts_with("127.")) || host.starts_with("[::1]");
}

}  // namespace outrider
