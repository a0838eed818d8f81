// HttpRoutes: what the relay answers over HTTP, by path.
//
// /livez, /readyz and /readyz/any are for probes and open to all who reach the port. Where a token
// is set, so is the status page at /, which holds no figure and asks for that token. The other
// paths need http.token or the admin token. Without http.token, /metrics is open, and the rest is
// served only on loopback. Only /command changes anything. Owns what /livez remembers of each
// pipeline. Endpoint, registry, log, pipelines and targets outlive it. Thread: loop.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "config/config.h"
#include "service/admin/config_control.h"
#include "service/admin/control_target.h"
#include "service/admin/event_queries.h"
#include "service/admin/graph_history.h"
#include "service/admin/http_commands.h"
#include "service/observe/http_endpoint.h"
#include "service/observe/log.h"
#include "service/observe/metrics.h"
#include "service/pipeline/supervised_pipeline.h"

namespace outrider {

/// The token, read now; empty: none is asked for. Errors: it cannot be read, or no header can
/// carry it.
Result<std::string> http_token(const HttpConfig& config);

/// The admin token, read now; empty: there is none. Errors: those of either token, or both are the
/// same, which would give readers the admin's rights.
Result<std::string> http_admin_token(const HttpConfig& config);

/// The answer to someone who may not ask for that while http.token is set; nothing: go on.
std::optional<HttpResponse> refusal_of(const HttpRequest& request,
                                       const Result<std::string>& token);

/// The same while http.token is not set. `on_loopback` is said of the listener.
std::optional<HttpResponse> refusal_without_token(const HttpRequest& request, bool on_loopback);

/// The status page with the headers that keep it to itself.
HttpResponse status_page_response();

class HttpRoutes {
 public:
  HttpRoutes(HttpEndpoint& http, const HttpConfig& config, Log& log, const Clock& clock,
             MetricsRegistry& registry, CommandAccess access = {},
             ConfigControl* settings = nullptr);

  /// Adds /events. The events outlive every request.
  void show_events(const RecentEvents& events);
  /// Adds /command and /trace. The server outlives the endpoint's last drive().
  void take_commands(ControlServer& server);
  /// From now on the pipeline is part of every answer.
  void add(const SupervisedPipeline& pipeline, const ControlTarget& target);
  void remove(const SupervisedPipeline& pipeline);
  /// After its restart, with which its counters begin anew.
  void watch_anew(const SupervisedPipeline& pipeline);

  /// After each turn of all pipelines.
  void note_turn(Now after);

 private:
  struct Watched {
    const SupervisedPipeline* pipeline;
    const ControlTarget* target;
    GraphHistory history = {};
  };

  std::optional<HttpResponse> guard(const HttpRequest& request);
  Result<std::string> logged(Result<std::string> token, const std::string& option);
  bool is_admin(const HttpRequest& request);
  HttpResponse livez() const;
  /// `any`: one ready pipeline is enough.
  HttpResponse readyz(bool any) const;
  HttpResponse status() const;
  Result<std::string> history_json(const HttpRequest& request) const;
  void sample_graphs(Now now);
  std::chrono::milliseconds uptime() const;

  HttpEndpoint& http_;
  HttpConfig config_;
  Log& log_;
  const Clock& clock_;
  MonoTime started_;
  const CommandAccess access_;
  ConfigControl* const settings_;
  std::optional<HttpCommands> commands_;
  std::vector<Watched> watched_;
  MonoTime sampled_at_{};
};

}  // namespace outrider
