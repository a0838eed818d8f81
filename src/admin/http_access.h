// Who may do what over HTTP: the two tokens, and the origin of a browser's request.
//
// Tokens are read at each call, so a rotated one counts at once, and no error quotes one. The
// reasons are in docs/adr/0036-admin-token.md. Thread: any.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "outrider/config/config.h"
#include "outrider/observe/http_endpoint.h"

namespace outrider {

/// The token, read now; empty: none is asked for. Errors: it cannot be read, or no header can
/// carry it.
Result<std::string> http_token(const HttpConfig& config);

/// The admin token, read now; empty: there is none. Errors: those of either token, or both are the
/// same, which would give readers the admin's rights.
Result<std::string> http_admin_token(const HttpConfig& config);

/// The probes and the empty page, which need no token.
bool is_open_path(std::string_view path);

/// The answer to someone who may not ask for that; nothing: go on.
std::optional<HttpResponse> refusal_of(const HttpRequest& request,
                                       const Result<std::string>& token);

/// Whether a browser sent the request for a page that the relay did not serve.
bool is_from_another_origin(const HttpRequest& request);

/// Whether "host" or "host:port" means this machine whatever DNS says.
bool is_loopback_host(std::string_view host);

}  // namespace outrider
