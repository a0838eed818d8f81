// HttpClient runs concurrent calls on persistent connections, with libcurl's multi interface.
//
// It owns the requests in flight and registers their sockets with the event loop. Unless it is
// cancelled, each request yields exactly one result, at the latest when it times out. The class
// runs on the event loop's thread and never blocks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "base/loop/event_loop.h"
#include "base/net/http_call.h"

namespace outrider {

class HttpClient {
 public:
  struct Ended {
    std::uint64_t number = 0;        ///< As given to start().
    std::unique_ptr<HttpCall> call;  ///< It may be started again.
    HttpReply reply = {};
  };

  /// Call start_curl() first.
  HttpClient(EventLoop& loop, std::size_t connections_kept);
  ~HttpClient();
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;

  /// Queues a request to start in the next flush() or drive(), and makes deadline() expire at once.
  void start(std::uint64_t number, std::unique_ptr<HttpCall> call);
  void flush();

  /// Advances the transfers, and returns those that have ended.
  std::vector<Ended> drive();

  /// These cancel requests in flight and close their connections. Idle connections stay open.
  void drop(std::uint64_t number);
  void drop_all();

  std::optional<MonoTime> deadline() const { return unwatched_.empty() ? timer_ : MonoTime{}; }

 private:
  void ask_timer();
  using ReadySockets = std::vector<std::pair<int, int>>;  ///< With libcurl's events for each.
  ReadySockets poll_unwatched() const;
  void watch_sockets();
  static int on_socket(void* easy, int socket, int what, void* self, void* unused);
  static int on_timer(void* multi, long milliseconds, void* self);

  EventLoop& loop_;
  void* multi_;
  std::map<void*, Ended> running_;  ///< The calls in flight, keyed by libcurl handle.
  std::map<int, std::unique_ptr<FdWatch>> watches_;
  std::map<int, int> unwatched_;  ///< What libcurl waits for on each other socket.
  std::optional<MonoTime> timer_;
};

}  // namespace outrider
