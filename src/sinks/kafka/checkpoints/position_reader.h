// PositionReader: finds the newest record of one slot, reading the position topic from its tail.
//
// It reads windows of growing size, each before the last, and concludes that there is no record
// only at the start of the log. The consumer is its own and has no group. Errors: drive(), kind
// configuration if people must act, else transient: make a new one later. The caller times it out,
// since a reader of a missing topic waits for ever. Thread: any one; only read_position() blocks.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "sinks/kafka/checkpoints/position_search.h"
#include "sinks/kafka/client/instance.h"
#include "sinks/kafka/client/producer_config.h"

namespace outrider {

enum class PositionRead : std::uint8_t {
  /// Any open transaction before the end is waited for, whoever's it is.
  committed,
  /// The same result, but it waits only if the slot's newest record is itself transactional.
  committed_if_needed,
  /// Never waits; the record may be of a transaction that is open or aborted.
  uncommitted,
};

class PositionReader {
 public:
  static constexpr std::int64_t kFirstWindow = 256;

  /// `end`: an offset that the log is known to have reached; a broker that has less is not
  /// believed. Without one, the broker's word is taken.
  static Result<std::unique_ptr<PositionReader>> create(EventLoop* loop,
                                                        const ProducerSettings& settings,
                                                        PositionSearch search, PositionRead mode,
                                                        std::optional<std::int64_t> end = {});
  ~PositionReader() { stop(); }
  PositionReader(const PositionReader&) = delete;
  PositionReader& operator=(const PositionReader&) = delete;

  /// True when search() has its answer.
  Result<bool> drive();
  const PositionSearch& search() const { return search_; }

  /// More is there than one call takes.
  bool has_more() const { return more_; }
  /// Whether anything was read since the last call.
  bool take_progress() { return std::exchange(progressed_, false); }
  /// The broker answers, and only a transaction that has not ended keeps the read from its end.
  bool awaits_transaction() const;
  /// Why nothing arrives, if nothing does.
  std::string wait_reason() const;
  /// Why the client last failed to connect; it keeps trying.
  const std::optional<Error>& connection_error() const { return connection_error_; }

  void wait(MonoTime until) { client_->wait(until); }
  void leave_loop();

 private:
  struct Offsets {
    std::int64_t from = 0;
    std::int64_t to = 0;  ///< Exclusive.
  };

  PositionReader(EventLoop* loop, ProducerSettings settings, PositionSearch search,
                 PositionRead mode);

  Result<> start(std::optional<std::int64_t> end);
  void stop();
  Result<> take_event(rd_kafka_event_t* event);
  Result<> advance(std::int64_t next, const rd_kafka_message_t* message);
  Result<> next_window();
  Result<> seek(Offsets window);
  Offsets log_offsets() const;
  Error read_error(rd_kafka_resp_err_t code) const;

  EventLoop* const loop_;
  const ProducerSettings settings_;
  PositionSearch search_;
  PositionRead mode_;
  std::unique_ptr<ClientInstance> client_;
  TopicHandle handle_;
  std::optional<std::int64_t> end_;
  Offsets window_;
  std::int64_t window_size_ = kFirstWindow;
  bool last_window_ = false;
  bool done_ = false;
  bool more_ = true;
  bool progressed_ = false;
  std::optional<Error> connection_error_;
};

/// For commands: reads without waiting for transactions, for at most `limit` in all.
Result<PositionSearch> read_position(const ProducerSettings& settings, PositionSearch search,
                                     std::chrono::seconds limit);

}  // namespace outrider
