// NatsLink: one connection of nats.c to one server, behind two queues.
//
// Any call of nats.c may block, so a detached thread connects, publishes and closes; callbacks only
// queue an event. A link never reconnects, so nothing is buffered for a later connection. Thread:
// one, which no call blocks. Limits: the caller bounds the requests, and so their answers.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "sinks/keyed/transport.h"
#include "sinks/nats/nats_access.h"

namespace outrider {

struct NatsServer {
  std::string address;
  std::string tls_name =
      {};  ///< For a discovered address, the name that its certificate must have.
};

struct NatsRequest {
  std::uint64_t ticket = 0;
  MessagePtr message;
};

struct NatsEvent {
  enum class Kind : std::uint8_t {
    connected,
    discovered,  ///< `text` lists the addresses of the cluster's other servers, with commas.
    answer,      ///< `text` is its body, and `number` the status, if it has one.
    too_large,   ///< The request was not sent. `number` is the server's max_payload.
    denied,      ///< `text` is the server's notice of a missing permission.
    lame_duck,
    ended,
  };
  Kind kind;
  std::uint64_t ticket = 0;
  std::int64_t number = 0;
  std::string text = {};
};

Error nats_unreachable(const std::string& address, const std::string& how);

class NatsLink {
 public:
  struct Shared;

  NatsLink(const NatsAccess& access, const NatsServer& server);
  /// Drops what is not written yet, and does not wait for the thread.
  ~NatsLink();
  NatsLink(const NatsLink&) = delete;
  NatsLink& operator=(const NatsLink&) = delete;

  /// Is readable while there are events.
  int fd() const;
  std::vector<NatsEvent> take();
  Error explain(const NatsEvent& ended) const;
  void send(std::vector<NatsRequest> requests);
  /// Expires once the link is destroyed and its thread has let go of the server.
  std::weak_ptr<const void> life() const { return shared_; }

 private:
  std::shared_ptr<Shared> shared_;
};

}  // namespace outrider
