#include "admin/http_routes.h"

#include <algorithm>
#include <string_view>

#include "admin/control_status.h"
#include "admin/status_page.h"
#include "admin/table_problems.h"
#include "outrider/base/hex.h"
#include "outrider/base/parse_number.h"
#include "outrider/base/text.h"
#include "outrider/config/secrets.h"
#include "outrider/observe/bearer_token.h"

namespace outrider {
namespace {

constexpr char kText[] = "text/plain; charset=utf-8";
constexpr std::string_view kNonceMark = "{{nonce}}";
constexpr std::chrono::minutes kRepeatInterval{1};
/// A little under a second, so that a loop which wakes once a second gives a sample each time.
constexpr std::chrono::milliseconds kSampleInterval{950};
/// All pipelines share this limit, so with hundreds of them the graphs are shorter.
constexpr std::size_t kGraphPointsMax = 30'000;
/// Probes put the line into their own logs and events. /status has the whole text.
constexpr std::size_t kUnreadyLineBytesMax = 200;

HttpResponse json_response(const Result<std::string>& json) {
  return json ? HttpResponse{200, "application/json", *json + "\n"}
              : HttpResponse{400, kText, json.error().message + "\n"};
}

bool is_open(const std::string& path) {
  return path == "/" || path == "/livez" || path == "/readyz" || path == "/readyz/any";
}

}  // namespace

Result<std::string> http_token(const HttpConfig& config) {
  if (config.token.empty()) {
    return std::string();
  }
  OUTRIDER_TRY(std::string token, resolve_secret(config.token));
  if (!is_bearer_token(token)) {
    return fail(ErrorKind::configuration,
                token.empty() ? "http.token is set, but its variable or file is empty"
                              : "http.token holds a blank or a character that no header can carry",
                "make it of printable ASCII without blanks, for example by: openssl rand -hex 32");
  }
  return token;
}

std::optional<HttpResponse> refusal_of(const HttpRequest& request,
                                       const Result<std::string>& token) {
  if (is_open(request.path)) {
    return std::nullopt;
  }
  if (!token) {
    return HttpResponse{503, kText, "the token of http.token cannot be read; the log says why\n"};
  }
  if (token->empty() || bearer_matches(request.authorization, *token)) {
    return std::nullopt;
  }
  return HttpResponse{401,
                      kText,
                      "a bearer token is needed (http.token)\n",
                      {{"WWW-Authenticate", "Bearer realm=\"outrider\""}}};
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
    return json_response(tail_json(events, request.query));
  });
  http_.add_route("/trace", [this](const HttpRequest& request) {
    return json_response(trace_json(targets(), request.query));
  });
}

LifeWatch HttpRoutes::life_watch_of(const SupervisedPipeline& pipeline) const {
  const SourceConfig& source = pipeline.current().config().source;
  const std::chrono::milliseconds interval(
      std::max(source.status_interval_ms, source.watch_interval_ms));
  return {clock_.now().mono, interval};
}

void HttpRoutes::add(const SupervisedPipeline& pipeline, const ControlTarget& target) {
  watched_.push_back({&pipeline, &target, life_watch_of(pipeline)});
  watched_.back().history.count_from(uptime());
}

void HttpRoutes::remove(const SupervisedPipeline& pipeline) {
  std::erase_if(watched_, [&pipeline](const Watched& each) { return each.pipeline == &pipeline; });
}

void HttpRoutes::watch_anew(const SupervisedPipeline& pipeline) {
  Watched& watched = *std::ranges::find(watched_, &pipeline, &Watched::pipeline);
  watched.life = life_watch_of(pipeline);
  watched.history.count_from(uptime());
}

void HttpRoutes::note_turn(Now after) {
  for (Watched& each : watched_) {
    const Pipeline& pipeline = each.pipeline->current();
    each.life.note(after.mono, pipeline.owes_progress(after), pipeline.progress_mark());
  }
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
    const Relay& relay = each.pipeline->current().relay();
    const PipelineMeter& meter = each.pipeline->current().meter();
    each.history.add({at, relay.counters().acknowledged, meter.commit_to_ack().counts(),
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

std::vector<const ControlTarget*> HttpRoutes::targets() const {
  std::vector<const ControlTarget*> all;
  all.reserve(watched_.size());
  for (const Watched& each : watched_) {
    all.push_back(each.target);
  }
  return all;
}

std::optional<HttpResponse> HttpRoutes::guard(const HttpRequest& request) {
  if (config_.token.empty() || is_open(request.path)) {
    return std::nullopt;
  }
  const Result<std::string> token = http_token(config_);
  if (!token) {
    log_.write_limited(LogLevel::error, "http.token", clock_.now(), kRepeatInterval,
                       "an HTTP request is refused: the token cannot be read",
                       {{"error", token.error().message}, {"hint", token.error().hint}});
  }
  return refusal_of(request, token);
}

HttpResponse HttpRoutes::livez() const {
  const MonoTime now = clock_.now().mono;
  std::string stuck;
  for (const Watched& each : watched_) {
    if (const std::optional<std::chrono::seconds> since = each.life.stuck(now)) {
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
    body += readiness.ready
                ? name + ": ready: " + readiness.reason +
                      table_problem_words(each.pipeline->current().table_problems())
                : one_line_of(name + ": not ready: " + readiness.reason, kUnreadyLineBytesMax);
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
  JsonWriter json;
  append_process_status(json, started_, targets(), now, access_, settings_);
  return HttpResponse{200, "application/json", json.json() + "\n"};
}

}  // namespace outrider
