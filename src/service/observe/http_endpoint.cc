#include "service/observe/http_endpoint.h"

#include <microhttpd.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "base/hex.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "service/observe/listen_socket.h"

namespace outrider {
namespace {

/// Connections over kHttpConnectionsMax while the library closes older ones.
constexpr unsigned kComing = 8;
/// How often a connection that waits for its answer is looked at, at least.
constexpr std::chrono::milliseconds kWaitingLook{500};
constexpr char kPlain[] = "text/plain; charset=utf-8";
constexpr char kBodyTooLong[] = "the body is longer than 64 KiB\n";

MHD_Result reply(MHD_Connection* connection, HttpResponse answer) {
  const std::unique_ptr<MHD_Response, void (*)(MHD_Response*)> response(
      MHD_create_response_from_buffer(answer.body.size(), answer.body.data(),
                                      MHD_RESPMEM_MUST_COPY),
      &MHD_destroy_response);
  // Behind a load balancer the page tells the relays apart by this.
  static const std::string process = random_hex(8);
  // One request a connection: then the age of a connection is the age of its request.
  answer.headers.insert(answer.headers.begin(), {{"Content-Type", answer.content_type},
                                                 {"Cache-Control", "no-store"},
                                                 {"X-Content-Type-Options", "nosniff"},
                                                 {"Outrider-Process", process},
                                                 {"Connection", "close"}});
  if (response == nullptr) return MHD_NO;
  for (const auto& [name, value] : answer.headers) {
    if (MHD_add_response_header(response.get(), name.c_str(), value.c_str()) != MHD_YES) {
      return MHD_NO;
    }
  }
  return MHD_queue_response(connection, static_cast<unsigned>(answer.status), response.get());
}

int descriptor_of(MHD_Connection* connection) {
  const auto* info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
  return info == nullptr ? -1 : info->connect_fd;
}

bool announces_long_body(MHD_Connection* connection) {
  const char* const length =
      MHD_lookup_connection_value(connection, MHD_HEADER_KIND, MHD_HTTP_HEADER_CONTENT_LENGTH);
  return length != nullptr && parse_number<std::uint64_t>(length).value_or(0) > kHttpBodyBytesMax;
}

/// For a body in chunks, whose length shows only as it comes. The library takes no response until
/// the body has ended, so this one is written past it, and the connection is closed.
MHD_Result refuse_amid_body(MHD_Connection* connection) {
  const std::string answer =
      std::string("HTTP/1.1 413 Content Too Large\r\nConnection: close\r\nContent-Type: ") +
      kPlain + "\r\nContent-Length: " + std::to_string(sizeof kBodyTooLong - 1) + "\r\n\r\n" +
      kBodyTooLong;
  (void)send(descriptor_of(connection), answer.data(), answer.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  return MHD_NO;
}

/// The library does not watch a connection while it is suspended.
bool has_left(MHD_Connection* connection) {
  pollfd look{descriptor_of(connection), POLLRDHUP, 0};
  return poll(&look, 1, 0) > 0;
}

std::string peer_of(MHD_Connection* connection) {
  const auto* info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
  std::array<char, NI_MAXHOST> host{};
  const bool known =
      info != nullptr && getnameinfo(info->client_addr, sizeof(sockaddr_in6), host.data(),
                                     host.size(), nullptr, 0, NI_NUMERICHOST) == 0;
  return known ? host.data() : "unknown";
}

HttpRequest read_request(MHD_Connection* connection, const char* method, const char* url) {
  HttpRequest request{.method = method, .path = url, .peer = peer_of(connection)};
  const auto add_header = [](void* to, MHD_ValueKind, const char* name, const char* value) {
    static_cast<HttpRequest*>(to)->headers.emplace(to_lower(name), value == nullptr ? "" : value);
    return MHD_YES;
  };
  MHD_get_connection_values(connection, MHD_HEADER_KIND, add_header, &request);
  request.authorization = request.header("authorization");
  // A proxy with basic authentication needs that header for itself.
  if (const std::string token = request.header("outrider-token"); !token.empty()) {
    request.authorization = "Bearer " + token;
  }
  const auto add = [](void* to, MHD_ValueKind, const char* name, const char* value) {
    static_cast<HttpRequest*>(to)->query[name].emplace_back(value == nullptr ? "" : value);
    return MHD_YES;
  };
  MHD_get_connection_values(connection, MHD_GET_ARGUMENT_KIND, add, &request);
  return request;
}

}  // namespace

std::string HttpRequest::header(std::string_view name) const {
  const auto found = headers.find(name);
  return found == headers.end() ? std::string() : found->second;
}

HttpAnswer at_once(HttpResponse response) {
  return [kept = std::move(response)](Now) mutable { return std::optional(std::move(kept)); };
}

struct HttpEndpoint::Server {
  struct Route {
    bool post = false;
    std::function<HttpAnswer(const HttpRequest&)> handler;
  };
  struct Exchange {
    MonoTime since;
    bool has_headers = false;
    std::string body;
    HttpAnswer awaited;  ///< Set exactly while the connection is suspended.
    std::optional<HttpResponse> response;
  };

  std::unique_ptr<MHD_Daemon, void (*)(MHD_Daemon*)> daemon{nullptr, &MHD_stop_daemon};
  std::unique_ptr<FdWatch> watch;
  std::map<std::string, Route, std::less<>> routes;
  std::function<std::optional<HttpResponse>(const HttpRequest&)> guard;
  std::unordered_map<MHD_Connection*, Exchange> exchanges;
  Now now{};
  std::optional<MonoTime> library_deadline;
  bool closed_one = false;  ///< During this run.
  bool is_on_loopback = false;

  static MHD_Result on_request(void* self, MHD_Connection* connection, const char* url,
                               const char* method, const char* version, const char* upload_data,
                               size_t* upload_data_size, void** context);
  static void on_connection(void* self, MHD_Connection* connection, void** context,
                            MHD_ConnectionNotificationCode code);

  HttpAnswer answer(const HttpRequest& request) const;
  bool resume_answered();
  void cut_off(MHD_Connection* connection);
  void run();
};

MHD_Result HttpEndpoint::Server::on_request(void* self, MHD_Connection* connection, const char* url,
                                            const char* method, const char*, const char* upload,
                                            size_t* upload_size, void**) {
  Server& server = *static_cast<Server*>(self);
  const auto route = server.routes.find(std::string_view(url));
  const bool post = route != server.routes.end() && route->second.post;
  const std::string_view verb(method);
  if (post ? verb != "POST" : verb != "GET" && verb != "HEAD") {
    return reply(connection, {405,
                              kPlain,
                              post ? "only POST\n" : "only GET and HEAD\n",
                              {{"Allow", post ? "POST" : "GET, HEAD"}}});
  }
  Exchange& exchange = server.exchanges[connection];
  // The library calls after the headers, with each piece of the body, and after the last piece.
  if ((post && !std::exchange(exchange.has_headers, true)) || *upload_size > 0) {
    if (*upload_size == 0 && announces_long_body(connection)) {
      return reply(connection, {413, kPlain, kBodyTooLong});
    }
    if (exchange.body.size() + *upload_size > kHttpBodyBytesMax) {
      return refuse_amid_body(connection);
    }
    if (*upload_size > 0) exchange.body.append(upload, *upload_size);
    *upload_size = 0;
    return MHD_YES;
  }
  if (!exchange.response) {
    HttpRequest request = read_request(connection, method, url);
    request.body = std::move(exchange.body);
    HttpAnswer answer = server.answer(request);
    exchange.response = answer(server.now);
    if (!exchange.response) {
      exchange.awaited = std::move(answer);
      MHD_suspend_connection(connection);
      return MHD_YES;
    }
  }
  return reply(connection, *std::exchange(exchange.response, std::nullopt));
}

void HttpEndpoint::Server::on_connection(void* self, MHD_Connection* connection, void**,
                                         MHD_ConnectionNotificationCode code) {
  Server& server = *static_cast<Server*>(self);
  if (code == MHD_CONNECTION_NOTIFY_STARTED) {
    server.exchanges[connection].since = server.now.mono;
    if (server.exchanges.size() > kHttpConnectionsMax) {
      const auto since = [](const auto& each) { return each.second.since; };
      server.cut_off(std::ranges::min_element(server.exchanges, {}, since)->first);
    }
  } else {
    server.exchanges.erase(connection);
    server.closed_one = true;
  }
}

HttpAnswer HttpEndpoint::Server::answer(const HttpRequest& request) const {
  if (guard) {
    if (std::optional<HttpResponse> refusal = guard(request)) {
      return at_once(std::move(*refusal));
    }
  }
  const auto route = routes.find(request.path);
  if (route != routes.end()) return route->second.handler(request);
  const std::string paths = join(routes, "\n", [](const auto& each) { return each.first; });
  return at_once({404, kPlain, "not found; there are:\n" + paths + "\n"});
}

/// True if a connection was resumed, for which the library has to run.
bool HttpEndpoint::Server::resume_answered() {
  bool resumed = false;
  for (auto& [connection, exchange] : exchanges) {
    if (!exchange.awaited) continue;
    exchange.since = now.mono;  // The wait is not the client's fault.
    exchange.response = exchange.awaited(now);
    if (!exchange.response && has_left(connection)) {
      exchange.response = HttpResponse{400, kPlain, "the client has closed the connection\n"};
    }
    if (exchange.response) {
      exchange.awaited = nullptr;
      MHD_resume_connection(connection);
      resumed = true;
    }
  }
  return resumed;
}

/// The library sees the end of the stream and closes; the descriptor stays its own.
void HttpEndpoint::Server::cut_off(MHD_Connection* connection) {
  (void)shutdown(descriptor_of(connection), SHUT_RDWR);
  exchanges[connection].since = now.mono;  // Not again, should the library take another turn.
}

void HttpEndpoint::Server::run() {
  watch->clear();
  // The library knows only silence; a client that sends one byte a second would stay for ever.
  for (const auto& [connection, exchange] : exchanges) {
    if (now.mono - exchange.since >= kHttpConnectionAgeMax) cut_off(connection);
  }
  closed_one = false;
  (void)MHD_run(daemon.get());  // Fails only for a daemon with threads of its own.
  if (closed_one) {
    // At its limit of connections the library stops listening; it begins again only in the run
    // after the one that closed a connection, and does not ask for that run.
    library_deadline = now.mono;
    return;
  }
  MHD_UNSIGNED_LONG_LONG timeout_ms = 0;
  library_deadline.reset();
  if (MHD_get_timeout(daemon.get(), &timeout_ms) == MHD_YES) {
    const auto capped = std::min<MHD_UNSIGNED_LONG_LONG>(timeout_ms, 1'000 * kHttpIdleMax.count());
    library_deadline = now.mono + std::chrono::milliseconds(static_cast<std::int64_t>(capped));
  }
}

Result<std::unique_ptr<HttpEndpoint>> HttpEndpoint::create(EventLoop& loop,
                                                           const std::string& listen) {
  OUTRIDER_TRY(const int socket, open_listen_socket(listen));
  auto server = std::make_unique<Server>();
  server->is_on_loopback = is_bound_to_loopback(socket);
  // From here the descriptor is the library's, also when the start fails.
  server->daemon.reset(MHD_start_daemon(
      MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME, 0, nullptr, nullptr, &Server::on_request,
      server.get(), MHD_OPTION_LISTEN_SOCKET, socket, MHD_OPTION_CONNECTION_LIMIT,
      kHttpConnectionsMax + kComing, MHD_OPTION_CONNECTION_TIMEOUT,
      static_cast<unsigned>(kHttpIdleMax.count()), MHD_OPTION_CONNECTION_MEMORY_LIMIT,
      kHttpConnectionBytesMax, MHD_OPTION_NOTIFY_CONNECTION, &Server::on_connection, server.get(),
      MHD_OPTION_END));
  if (server->daemon == nullptr) {
    return fail(ErrorKind::fatal, "cannot start the web server on \"" + listen + "\"",
                "raise the process's limits on open files and memory; libmicrohttpd needs epoll");
  }
  const MHD_DaemonInfo* info = MHD_get_daemon_info(server->daemon.get(), MHD_DAEMON_INFO_EPOLL_FD);
  server->watch = loop.watch(info->epoll_fd, true, false);
  return std::unique_ptr<HttpEndpoint>(new HttpEndpoint(std::move(server)));
}

HttpEndpoint::HttpEndpoint(std::unique_ptr<Server> server) : server_(std::move(server)) {}

HttpEndpoint::~HttpEndpoint() {
  // The watch leaves the loop before the library closes its descriptor, and the connections are
  // closed while the server that hears of it is whole.
  server_->watch.reset();
  for (const auto& [connection, exchange] : server_->exchanges) {
    if (exchange.awaited) MHD_resume_connection(connection);  // Or the library aborts.
  }
  server_->daemon.reset();
}

void HttpEndpoint::add_route(std::string path,
                             std::function<HttpResponse(const HttpRequest&)> handler) {
  add_slow_route(std::move(path), false, [quick = std::move(handler)](const HttpRequest& request) {
    return at_once(quick(request));
  });
}

void HttpEndpoint::add_slow_route(std::string path, bool post,
                                  std::function<HttpAnswer(const HttpRequest&)> handler) {
  server_->routes.insert_or_assign(std::move(path), Server::Route{post, std::move(handler)});
}

void HttpEndpoint::set_guard(std::function<std::optional<HttpResponse>(const HttpRequest&)> guard) {
  server_->guard = std::move(guard);
}

void HttpEndpoint::drive(Now now) {
  server_->now = now;
  const bool resumed = server_->resume_answered();
  const std::optional<MonoTime> due = deadline();
  if (resumed || server_->watch->readable() || (due && *due <= now.mono)) {
    server_->run();
  }
}

std::optional<MonoTime> HttpEndpoint::deadline() const {
  std::optional<MonoTime> due = server_->library_deadline;
  for (const auto& [connection, exchange] : server_->exchanges) {
    due = earliest(due, exchange.since + (exchange.awaited ? kWaitingLook : kHttpConnectionAgeMax));
  }
  return due;
}

bool HttpEndpoint::is_on_loopback() const { return server_->is_on_loopback; }

std::uint16_t HttpEndpoint::port() const {
  return MHD_get_daemon_info(server_->daemon.get(), MHD_DAEMON_INFO_BIND_PORT)->port;
}

}  // namespace outrider
