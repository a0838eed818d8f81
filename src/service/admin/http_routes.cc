#include "service/admin/http_routes.h"

#include <algorithm>
#include <string_view>

#include "base/hex.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "config/secrets.h"
#include "service/admin/control_status.h"
#include "service/admin/gap_words.h"
#include "service/admin/status_fault.h"
#include "service/admin/status_page.h"
#include "service/admin/table_problems.h"
#include "service/observe/bearer_token.h"

namespace outrider {
namespace {

constexpr char kText[] = "text/plain; charset=utf-8";
constexpr std::string_view kNonceMark = "{{nonce}}";
constexpr std::chrono::minutes kRepeatInterval{1};
/// A little under a second, so that a loop which wakes once a second gives a sample each time.
constexpr std::chrono::milliseconds kSampleInterval{950};
/// All pipelines share this limit, so with hundreds of them the graphs are shorter.
constexpr std::size_t kGraphPointsMax = 30'000;

HttpResponse json_response(const Result<std::string>& json) {
  return json ? HttpResponse{200, "application/json", *json + "\n"}
              : HttpResponse{400, kText, json.error().message + "\n"};
}

bool is_probe_path(std::string_view path) {
  return path == "/livez" || path == "/readyz" || path == "/readyz/any";
}

bool is_open_path(std::string_view path) { return path == "/" || is_probe_path(path); }

/// Whether "host" or "host:port" means this machine whatever DNS says.
bool is_loopback_host(std::string_view host) {
  const std::string name = to_lower(host.substr(0, host.find(':')));
  const bool numeric = name.find_first_not_of("0123456789.") == std::string::npos;
  return name == "localhost" || (numeric && name.starts_with("127.")) || host.starts_with("[::1]");
}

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

std::optional<HttpResponse> refusal_of(const HttpRequest& request,
                                       const Result<std::string>& token) {
  if (is_open_path(request.path)) {
    return std::nullopt;
  }
  if (!token) {
    return HttpResponse{.status = 503,
                        .body = "the token of http.token cannot be read; the log says why\n"};
  }
  if (bearer_matches(request.authorization, *token)) {
    return std::nullopt;
  }
  // After status 401 a browser may forget the password that it has for a proxy.
  if (!request.header("outrider-page").empty() && !request.header("authorization").empty()) {
    return HttpResponse{.status = 403, .body = "a token is needed (http.token)\n"};
  }
  return HttpResponse{.status = 401,
                      .body = "a bearer token is needed (http.token)\n",
                      .headers = {{"WWW-Authenticate", "Bearer realm=\"outrider\""}}};
}

std::optional<HttpResponse> refusal_without_token(const HttpRequest& request, bool on_loopback) {
  if (is_probe_path(request.path) || request.path == "/metrics") return std::nullopt;
  if (!on_loopback) {
    return HttpResponse{.status = 403,
                        .body =
                            "this relay listens beyond loopback, so without a token it serves only "
                            "/livez, /readyz and /metrics; set http.token and restart it, or run "
                            "\"outrider status\" on its host\n"};
  }
  // A site that points its own name at 127.0.0.1 is of the same origin for a browser, which always
  // sends that name.
  const std::string host = request.header("host");
  if (host.empty() || is_loopback_host(host)) return std::nullopt;
  return HttpResponse{.status = 403,
                      .body =
                          "without a token, this relay serves its status only under a loopback "
                          "name; open it as localhost or 127.0.0.1, or set http.token\n"};
}

HttpResponse status_page_response() {
  const std::string nonce = random_hex(16);  // Nobody can guess it, and each answer has its own.
  std::string page = replace_all(kStatusPage, kNonceMark, nonce);
  return HttpResponse{
      200,
      "text/html; charset=utf-8",
      std::move(page),
      {{"Content-Security-Policy", "default-src 'none'; script-src 'nonce-" + nonce +
                                       "'; style-src 'nonce-" + nonce +
                                       "'; connect-src 'self'; img-src data:; base-uri 'none'; "
                                       "form-action 'none'; frame-ancestors 'none'"},
       {"Referrer-Policy", "no-referrer"}}};
}

HttpRoutes::HttpRoutes(HttpEndpoint& http, const HttpConfig& config, Log& log, const Clock& clock,
                       MetricsRegistry& registry, CommandAccess access, ConfigControl* settings)
    : http_(http),
      config_(config),
      log_(log),
      clock_(clock),
      started_(clock.now().mono),
      access_(std::move(access)),
      settings_(settings) {
  http.set_guard([this](const HttpRequest& request) { return guard(request); });
  http.add_route("/", [](const HttpRequest&) { return status_page_response(); });
  http.add_route("/livez", [this](const HttpRequest&) { return livez(); });
  http.add_route("/readyz", [this](const HttpRequest&) { return readyz(false); });
  http.add_route("/readyz/any", [this](const HttpRequest&) { return readyz(true); });
  http.add_route("/status", [this](const HttpRequest&) { return status(); });
  http.add_route("/metrics", [&registry](const HttpRequest&) {
    return HttpResponse{200, std::string(kMetricsContentType), registry.text()};
  });
  http.add_route("/history", [this](const HttpRequest& request) {
    return json_response(history_json(request));
  });
}

void HttpRoutes::show_events(const RecentEvents& events) {
  http_.add_route("/events", [&events](const HttpRequest& request) {
    return request.query.contains("key")
               ? HttpResponse{400, kText, "a key does not belong in a URL; use POST /command\n"}
               : json_response(tail_json(events, request.query));
  });
}

void HttpRoutes::take_commands(ControlServer& server) {
  commands_.emplace(config_, server, log_, clock_);
  http_.add_slow_route("/trace", false,
                       [this](const HttpRequest& request) { return commands_->trace(request); });
  http_.add_slow_route("/command", true, [this](const HttpRequest& request) {
    return commands_->post(request, is_admin(request));
  });
  http_.add_route("/access", [this](const HttpRequest& request) {
    JsonWriter json;
    json.open_object().name("has_admin_token").boolean(!config_.admin_token.empty());
    return json_response(json.name("admin").boolean(is_admin(request)).close_object().json());
  });
}

void HttpRoutes::add(const SupervisedPipeline& pipeline, const ControlTarget& target) {
  watched_.push_back({&pipeline, &target});
  watched_.back().history.count_from(uptime());
}

void HttpRoutes::remove(const SupervisedPipeline& pipeline) {
  std::erase_if(watched_, [&pipeline](const Watched& each) { return each.pipeline == &pipeline; });
}

void HttpRoutes::watch_anew(const SupervisedPipeline& pipeline) {
  Watched& watched = *std::ranges::find(watched_, &pipeline, &Watched::pipeline);
  watched.history.count_from(uptime());
}

void HttpRoutes::note_turn(Now after) {
  if (after.mono - sampled_at_ >= kSampleInterval) {
    sample_graphs(after);
  }
}

std::chrono::milliseconds HttpRoutes::uptime() const {
  return std::chrono::duration_cast<std::chrono::milliseconds>(clock_.now().mono - started_);
}

void HttpRoutes::sample_graphs(Now now) {
  sampled_at_ = now.mono;
  const std::chrono::milliseconds at = uptime();
  for (Watched& each : watched_) {
    const Pipeline& pipeline = each.pipeline->current();
    const Relay& relay = pipeline.relay();
    const PipelineMeter& meter = pipeline.meter();
    each.history.add({at, pipeline.published_events(), meter.commit_to_ack().counts(),
                      meter.age().at(now, relay.tracker().oldest_commit_time()).seconds},
                     kGraphPointsMax / watched_.size());
  }
}

Result<std::string> HttpRoutes::history_json(const HttpRequest& request) const {
  const auto given = request.query.find("after");
  const std::optional<std::int64_t> after =
      given == request.query.end() ? 0 : parse_number<std::int64_t>(given->second.front());
  if (!after) {
    return fail(ErrorKind::configuration, "argument \"after\" needs a whole number");
  }
  JsonWriter json;
  json.open_object();
  for (const Watched& each : watched_) {
    each.history.append_to(json.name(each.pipeline->name()), std::chrono::milliseconds(*after));
  }
  return json.close_object().json();
}

Result<std::string> HttpRoutes::logged(Result<std::string> token, const std::string& option) {
  if (!token) {
    log_.write_limited(LogLevel::error, option, clock_.now(), kRepeatInterval,
                       "an HTTP request is refused: the token cannot be read or used",
                       {{"error", token.error().message}, {"hint", token.error().hint}});
  }
  return token;
}

bool HttpRoutes::is_admin(const HttpRequest& request) {
  if (config_.admin_token.empty() || request.authorization.empty()) return false;
  const Result<std::string> token = logged(http_admin_token(config_), "http.admin_token");
  return token && bearer_matches(request.authorization, *token);
}

std::optional<HttpResponse> HttpRoutes::guard(const HttpRequest& request) {
  const bool has_some_token = !config_.token.empty() || !config_.admin_token.empty();
  if ((has_some_token && is_open_path(request.path)) || is_admin(request)) return std::nullopt;
  if (config_.token.empty()) return refusal_without_token(request, http_.is_on_loopback());
  return refusal_of(request, logged(http_token(config_), "http.token"));
}

HttpResponse HttpRoutes::livez() const {
  const MonoTime now = clock_.now().mono;
  std::string stuck;
  for (const Watched& each : watched_) {
    if (const std::optional<std::chrono::seconds> since = each.pipeline->stuck(now)) {
      stuck += each.pipeline->name() + ": nothing has moved for " + std::to_string(since->count()) +
               " s although it was due (phase " +
               to_string(each.pipeline->current().relay().phase()) + ")\n";
    }
  }
  return HttpResponse{stuck.empty() ? 200 : 503, kText, stuck.empty() ? "ok\n" : stuck};
}

HttpResponse HttpRoutes::readyz(bool any) const {
  std::size_t ready = 0;
  std::string body;
  for (const Watched& each : watched_) {
    const Pipeline::Readiness readiness = each.pipeline->readiness();
    ready += readiness.ready ? 1 : 0;
    const std::string& name = each.pipeline->name();
    body += readiness.ready ? name + ": ready: " + readiness.reason +
                                  readiness_gap_words(each.pipeline->current().shown_gaps()) +
                                  table_problem_words(each.pipeline->current().table_problems())
                            : unready_line(*each.pipeline);
    body += '\n';
  }
  const bool enough = any ? ready > 0 : ready == watched_.size();
  return HttpResponse{enough ? 200 : 503, kText, body};
}

HttpResponse HttpRoutes::status() const {
  const Now now = clock_.now();
  if (settings_ != nullptr) {
    settings_->look_at_file(now);  // An answer cannot wait, so this look serves the next one.
  }
  std::vector<const ControlTarget*> targets(watched_.size());
  std::ranges::transform(watched_, targets.begin(), &Watched::target);
  JsonWriter json;
  append_process_status(json, started_, targets, now, access_, settings_);
  return HttpResponse{200, "application/json", json.json() + "\n"};
}

}  // namespace outrider
