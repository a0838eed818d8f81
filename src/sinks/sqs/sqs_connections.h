// SqsConnections runs concurrent calls on persistent connections, with libcurl's multi interface.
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
#include <utility>
#include <vector>

#include "outrider/loop/event_loop.h"
#include "sinks/sqs/sqs_call.h"

namespace outrider {

class SqsConnections {
 public:
  using Replies = std::vector<std::pair<std::uint64_t, SqsReply>>;

  /// Call prepare_sqs_calls() first, to initialise libcurl.
  SqsConnections(EventLoop& loop, std::size_t connections_kept);
  ~SqsConnections();
  SqsConnections(const SqsConnections&) = delete;
  SqsConnections& operator=(const SqsConnections&) = delete;

  /// Queues a request to start in the next drive(), and makes deadline() expire at once.
  void start(std::uint64_t number, std::unique_ptr<SqsCall> call);

  /// Advances the transfers. Returns the finished calls' replies, with the numbers given to
  /// start().
  Replies drive();

  /// Cancels all requests in flight and closes their connections. Idle connections stay open.
  void drop_all();

  std::optional<MonoTime> deadline() const { return timer_; }

 private:
  struct Running {
    std::uint64_t number = 0;
    std::unique_ptr<SqsCall> call;
  };

  static int on_socket(void* easy, int socket, int what, void* self, void* unused);
  static int on_timer(void* multi, long milliseconds, void* self);

  EventLoop& loop_;
  void* multi_;
  std::map<void*, Running> running_;  ///< The calls in flight, keyed by libcurl handle.
  std::map<int, std::unique_ptr<FdWatch>> watches_;
  std::optional<MonoTime> timer_;
};

}  // namespace outrider
