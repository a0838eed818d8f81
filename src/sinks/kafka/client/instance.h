// ClientInstance: one librdkafka client, its main queue and the descriptor that wakes the loop.
//
// Owns all three; everything the library has to say arrives as an event on that one queue. Topic
// handles and events of it must be gone before it goes. Its destruction joins librdkafka's threads:
// 0.1 to 31 ms measured with brokers up, frozen and refusing connections; a thread caught in a name
// look-up ends when the resolver gives up (name brokers by address, or keep its timeout short).
// One that is caught fetching a token is left to end in the background.
// Thread: loop. Errors: create() only; transient when threads or descriptors are short.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/loop/event_loop.h"
#include "base/result.h"
#include "sinks/kafka/client/handles.h"
#include "sinks/kafka/client/oauth_token.h"
#include "sinks/kafka/client/rebootstrap.h"
#include "sinks/kafka/client/token_failure.h"

namespace outrider {

class ClientInstance {
 public:
  /// Without a loop the caller waits with wait().
  static Result<std::unique_ptr<ClientInstance>> create(EventLoop* loop, ConfHandle conf,
                                                        const OauthSource& oauth,
                                                        rd_kafka_type_t type = RD_KAFKA_PRODUCER);
  ~ClientInstance();
  ClientInstance(const ClientInstance&) = delete;
  ClientInstance& operator=(const ClientInstance&) = delete;

  rd_kafka_t* client() const { return client_.get(); }
  rd_kafka_queue_t* queue() const { return queue_.get(); }

  /// True if the queue may have become non-empty since the last call: drain it until null.
  bool take_wake();

  /// Blocks until the queue may have become non-empty, or until that time.
  void wait(MonoTime until);
  /// From now on nothing touches the loop, so another thread may destroy the instance.
  void leave_loop() { watch_.reset(); }

  /// While off, events do not end the loop's wait, and take_wake() is always true.
  void set_waking(bool on);

  /// From now on its events wake whoever waits for `other`. Only for one made without a loop.
  Result<> share_wake(const ClientInstance& other) const;

  /// Drops every record, sent or not.
  void purge_all() const;

  /// The next event; null if none comes within the timeout.
  EventHandle poll(int timeout_ms = 0);

 private:
  ClientInstance(EventLoop* loop, int wake_fd, KafkaHandle client,
                 std::shared_ptr<OauthSource> oauth, std::optional<OidcFailures> oidc);

  const std::shared_ptr<OauthSource> oauth_;  ///< Null without a login by token.
  std::optional<OidcFailures> oidc_;
  int wake_fd_;
  KafkaHandle client_;
  QueueHandle queue_;
  std::unique_ptr<FdWatch> watch_;
  Rebootstrap rebootstrap_;
  bool waking_ = true;
};

}  // namespace outrider
