// HttpEndpoint: the small web server of the relay, for probes, metrics and the status page.
//
// It lives inside the loop: libmicrohttpd keeps its own epoll set, the loop watches that one
// descriptor, and drive() serves what is ready. No thread, no name look-up after create() and no
// TLS: bind it to loopback or a private network. Who may ask what is up to the guard. A route takes
// GET and HEAD, or else POST. Each connection carries one request and is closed.
// Owns: the listening socket and all connections. Must not outlive the loop. Thread: loop.
// Errors: create() says what cannot be bound and what to change; a client's faults stay with it.
// Limits: the constants below; a client over one of them is cut off and the relay does not wait.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/loop/event_loop.h"
#include "base/result.h"

namespace outrider {

/// One more, and the oldest is cut off: clients that say nothing must not keep a probe out.
inline constexpr unsigned kHttpConnectionsMax = 32;
/// From accept to the last byte of the answer, however busy the client keeps the connection. The
/// time starts anew after the wait for a slow route.
inline constexpr std::chrono::seconds kHttpConnectionAgeMax{10};
/// Silence after which a connection is dropped.
inline constexpr std::chrono::seconds kHttpIdleMax{5};
/// Request line, headers and send buffer of one connection.
inline constexpr std::size_t kHttpConnectionBytesMax = std::size_t{16} * 1024;
inline constexpr std::size_t kHttpBodyBytesMax = std::size_t{64} * 1024;

struct HttpRequest {
  std::string method;              ///< The body of the answer to HEAD is dropped.
  std::string path;                ///< Decoded, without the query.
  std::string authorization = {};  ///< The header of that name; empty without one.
  /// The decoded values of the query, by name.
  std::map<std::string, std::vector<std::string>, std::less<>> query = {};
  std::map<std::string, std::string, std::less<>> headers = {};  ///< By lower-case name.
  std::string peer = {};                                         ///< The client's IP address.
  std::string body = {};

  /// Empty without one.
  std::string header(std::string_view name) const;
};

struct HttpResponse {
  int status = 200;
  std::string content_type = "text/plain; charset=utf-8";
  std::string body;
  std::vector<std::pair<std::string, std::string>> headers = {};  ///< Beside the usual ones.
};

/// Asked in each drive() until it has the answer, for which it sets its own time limit. It is
/// destroyed when the client has left.
using HttpAnswer = std::function<std::optional<HttpResponse>(Now)>;
HttpAnswer at_once(HttpResponse response);

class HttpEndpoint {
 public:
  /// `listen` is "host:port", "[v6 address]:port" or ":port" (all addresses); port 0 takes a free
  /// one. A host name is looked up here, which may block: call it before the loop turns.
  static Result<std::unique_ptr<HttpEndpoint>> create(EventLoop& loop, const std::string& listen);
  ~HttpEndpoint();
  HttpEndpoint(const HttpEndpoint&) = delete;
  HttpEndpoint& operator=(const HttpEndpoint&) = delete;

  /// Answer exactly this path. The handler runs inside drive() and must not block.
  void add_route(std::string path, std::function<HttpResponse(const HttpRequest&)> handler);
  /// The same for an answer that may take several turns.
  void add_slow_route(std::string path, bool post,
                      std::function<HttpAnswer(const HttpRequest&)> handler);

  /// Asked before any route, and before an unknown path is told from a known one; what it gives is
  /// the answer. The same rules as for a handler.
  void set_guard(std::function<std::optional<HttpResponse>(const HttpRequest&)> guard);

  /// Serve what is ready and cut off what is over its limits; cheap when nothing is.
  void drive(Now now);

  /// When drive() is due even if nothing becomes ready.
  std::optional<MonoTime> deadline() const;

  /// The port that is bound.
  std::uint16_t port() const;
  /// Whether only this machine can connect.
  bool is_on_loopback() const;

 private:
  struct Server;
  explicit HttpEndpoint(std::unique_ptr<Server> server);
  std::unique_ptr<Server> server_;
};

}  // namespace outrider
