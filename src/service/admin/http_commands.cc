#include "service/admin/http_commands.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "base/text.h"

namespace outrider {
namespace {

/// The last few are kept for the admin, whom readers must not lock out.
constexpr std::size_t kReaderCommandsMax = 12;
constexpr std::size_t kAdminCommandsMax = 16;
/// Longer than a search of the table, and shorter than the timeouts of common proxies.
constexpr std::chrono::seconds kCommandWait{15};
constexpr std::chrono::minutes kRefusalLogInterval{1};
constexpr char kLinesType[] = "application/x-ndjson";

struct OfferedCommand {
  std::string_view name;
  bool needs_admin;
  std::string_view limit = {};  ///< An argument that bounds the answer, and its default.
  std::string_view limit_value = {};
};

constexpr std::array<OfferedCommand, 13> kOfferedCommands = {{
    {"trace", false},
    {"tail", false},
    {"dead-letters.list", false, "limit", "100"},
    {"dead-letters.show", true, "bytes_max", "65536"},
    {"dead-letters.retry", true},
    {"dead-letters.discard", true},
    {"dead-letters.release", true},
    {"dead-letters.cancel", true},
    {"gaps.list", false},
    {"gaps.accept", true},
    {"skip", true},
    {"pause", true},
    {"resume", true},
}};

/// What a reader sees of a dead letter. Its message is left out too, as it may quote the payload.
constexpr std::array<std::string_view, 14> kReadableFields = {
    "number", "reason",       "code",      "attempts",    "table",      "event_id",  "event_type",
    "topic",  "committed_at", "failed_at", "retry_after", "commit_lsn", "followers", "behind"};

/// Whether a browser sent the request for a page that the relay did not serve.
bool is_from_another_origin(const HttpRequest& request) {
  if (const std::string site = request.header("sec-fetch-site"); !site.empty()) {
    return site != "same-origin";
  }
  // Browsers send that header only to HTTPS and loopback. A page of another origin can set neither
  // our page's header nor X-Forwarded-Host, because the preflight request for them is refused.
  if (!request.header("outrider-page").empty()) return false;
  const std::string origin = to_lower(request.header("origin"));
  const auto names = [&](const char* header) {
    const std::string host = to_lower(request.header(header));
    return origin == "http://" + host || origin == "https://" + host;
  };
  return !origin.empty() && !names("host") && !names("x-forwarded-host");
}

std::string readable_row(const JsonDom& row) {
  JsonWriter json;
  json.open_object().name("row").open_object();
  for (const std::string_view name : kReadableFields) {
    const JsonDom value = row[name];
    if (value.kind() == JsonKind::string) json.name(name).text(value.text());
    if (value.kind() == JsonKind::number) json.name(name).raw(value.text());
  }
  return json.close_object().close_object().json();
}

HttpResponse response_of(const ControlAnswer& answer, bool admin) {
  HttpResponse response{answer.finished ? 200 : 202, kLinesType, {}};
  for (const std::string& line : answer.lines) {
    const JsonDom json = JsonDom::parse(line).value_or(JsonDom());
    response.body += (json.has("row") && !admin ? readable_row(json["row"]) : line) + "\n";
    if (json.has("error")) {
      response.status = json["error"]["kind"].text() == "configuration" ? 400 : 503;
    }
  }
  return response;
}

HttpAnswer error_answer(int status, const Error& error) {
  return at_once({status, kLinesType, control_error_line(error) + "\n"});
}

/// Names every argument, with the value only of those that cannot be a key.
std::string logged_arguments(const ControlArguments& arguments) {
  // The page searches the tables for one text both as a key and as an id.
  const bool id_may_be_key = arguments.contains("search_table");
  return join(arguments, " ", [id_may_be_key](const auto& argument) {
    const auto& [name, values] = argument;
    if (name == "id" && id_may_be_key) return name;
    const bool shown = name == "pipeline" || name == "number" || name == "id" || name == "reason" ||
                       name == "dry_run" || name.ends_with("topic") || name.ends_with("_ms");
    return shown ? name + "=" + join(values, ",") : name;
  });
}

}  // namespace

HttpAnswer HttpCommands::post(const HttpRequest& http, bool admin) {
  if (is_from_another_origin(http)) {
    return refuse(http, "the request comes from a page of another origin",
                  "use the relay's own page; a proxy must pass on Host or set X-Forwarded-Host");
  }
  std::string body = http.body;
  Result<ControlRequest> request = parse_control_request(body);
  if (!request) return error_answer(400, request.error());
  ControlArguments& arguments = request->arguments;
  const auto* offered =
      std::ranges::find(kOfferedCommands, request->command, &OfferedCommand::name);
  if (offered == kOfferedCommands.end() || arguments.contains("timeout_s")) {
    return refuse(http, "this command or argument is not offered over HTTP",
                  "run it with outrider on the relay's host");
  }
  const auto search = arguments.find("search_table");
  if (offered->needs_admin ||
      (search != arguments.end() && search->second != std::vector<std::string>{"false"})) {
    if (!admin) {
      return refuse(http, "this use of " + request->command + " needs the admin token",
                    config_.admin_token.empty() ? "set http.admin_token and restart the process"
                                                : "send the value of http.admin_token");
    }
    log_.write(LogLevel::warn, "command received over HTTP",
               {{"command", request->command},
                {"peer", http.peer},
                {"arguments", logged_arguments(arguments)}});
  }
  if (!offered->limit.empty()) {
    arguments.try_emplace(std::string(offered->limit), 1, std::string(offered->limit_value));
  }
  request->peer = http.peer;
  return submit(std::move(*request), admin);
}

HttpAnswer HttpCommands::trace(const HttpRequest& http) {
  if (http.query.size() != 1 + http.query.count("pipeline") || !http.query.contains("id")) {
    return at_once({.status = 400, .body = "trace needs one event id and nothing else\n"});
  }
  const ControlRequest request{.command = "trace", .arguments = http.query, .peer = http.peer};
  return [lines = submit(request, false)](Now now) {
    std::optional<HttpResponse> response = lines(now);
    if (response && response->status == 200) {
      constexpr std::string_view kBefore = "{\"result\":";
      std::string& body = response->body;
      body.erase(0, body.rfind(kBefore) + kBefore.size());
      body.erase(body.rfind('}'), 1);
      response->content_type = "application/json";
    }
    return response;
  };
}

HttpAnswer HttpCommands::refuse(const HttpRequest& http, std::string message, std::string hint) {
  log_.write_limited(LogLevel::info, "http/" + message, clock_.now(), kRefusalLogInterval,
                     "a command over HTTP is refused", {{"peer", http.peer}, {"reason", message}});
  return error_answer(403, {ErrorKind::configuration, std::move(message), std::move(hint), {}});
}

HttpAnswer HttpCommands::submit(ControlRequest request, bool admin) {
  if (server_.submitted() >= (admin ? kAdminCommandsMax : kReaderCommandsMax)) {
    return error_answer(429, transient("too many commands at once", "try again in a moment"));
  }
  return [answer = server_.submit(std::move(request)), admin,
          until = clock_.now().mono + kCommandWait](Now now) -> std::optional<HttpResponse> {
    if (!answer->finished && now.mono < until) return std::nullopt;
    return response_of(*answer, admin);
  };
}

}  // namespace outrider
