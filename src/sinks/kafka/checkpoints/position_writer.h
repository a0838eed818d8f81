// PositionWriter writes one record to the position topic and reports its offset.
//
// It uses its own producer, without idempotence or transactions, so it works under either delivery
// guarantee and needs only the WRITE ACL. The record may be written twice. Errors are
// `configuration` if an ACL or a setting must change, else `transient`. Thread: any single thread;
// only wait() blocks.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "sinks/kafka/client/instance.h"
#include "sinks/kafka/client/producer_config.h"

namespace outrider {

class PositionWriter {
 public:
  /// Starts writing the record, or a tombstone if `value` is unset. If `loop` is null, the caller
  /// must call wait() to complete the write.
  static Result<std::unique_ptr<PositionWriter>> create(EventLoop* loop,
                                                        const ProducerSettings& settings,
                                                        std::string_view key,
                                                        std::optional<std::string_view> value);

  /// Polls the producer. Returns true once all in-sync replicas have the record.
  Result<bool> drive();
  Result<> wait(MonoTime until);
  void leave_loop() { client_->leave_loop(); }

  std::int64_t offset() const { return offset_; }
  /// Returns the last connection error, if any. The producer keeps trying to connect.
  const std::optional<Error>& connection_error() const { return connection_error_; }

 private:
  PositionWriter(std::unique_ptr<ClientInstance> client, std::string topic);

  Result<> take_report(EventHandle event);

  std::unique_ptr<ClientInstance> client_;
  const std::string topic_;
  TopicHandle handle_;
  std::int64_t offset_ = -1;
  std::optional<Error> connection_error_;
};

/// Builds the error and hint for a rejected write to the position topic. The error's kind is never
/// `poison`, because no outbox row is at fault.
Error position_write_error(rd_kafka_resp_err_t code, const std::string& topic);

}  // namespace outrider
