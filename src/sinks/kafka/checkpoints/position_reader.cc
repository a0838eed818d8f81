#include "sinks/kafka/checkpoints/position_reader.h"

#include <algorithm>
#include <limits>
#include <string_view>

#include "sinks/kafka/checkpoints/position_topic.h"
#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/client/errors.h"

namespace outrider {
namespace {

constexpr int kRecordsPerTurnMax = 1'000;
constexpr std::int64_t kWindowGrowth = 4;
constexpr std::chrono::seconds kCommandReadTimeout{15};

}  // namespace

Result<std::unique_ptr<PositionReader>> PositionReader::create(EventLoop* loop,
                                                               const ProducerSettings& settings,
                                                               PositionSearch search,
                                                               PositionRead mode,
                                                               std::optional<std::int64_t> end) {
  std::unique_ptr<PositionReader> reader(
      new PositionReader(loop, settings, std::move(search), mode));
  OUTRIDER_TRY(reader->start(end));
  return reader;
}

PositionReader::PositionReader(EventLoop* loop, ProducerSettings settings, PositionSearch search,
                               PositionRead mode)
    : loop_(loop), settings_(std::move(settings)), search_(std::move(search)), mode_(mode) {}

// Asking for the log's start or end would cost half a second, and every fetch tells both. An offset
// that was deleted takes the consumer to the start (auto.offset.reset).
Result<> PositionReader::start(std::optional<std::int64_t> end) {
  OUTRIDER_TRY(ConfHandle conf, make_reader_conf(settings_));
  if (mode_ != PositionRead::committed) {
    OUTRIDER_TRY(set_property(conf.get(), "isolation.level", "read_uncommitted"));
  }
  OUTRIDER_TRY(client_,
               ClientInstance::create(loop_, std::move(conf), settings_.oauth, RD_KAFKA_CONSUMER));
  end_ = end;
  window_ = {std::max<std::int64_t>(end.value_or(0) - kFirstWindow, 0), end.value_or(0)};
  window_size_ = kFirstWindow;
  last_window_ = done_ = false;
  more_ = true;
  handle_.reset(
      rd_kafka_topic_new(client_->client(), settings_.delivery.position_topic.c_str(), nullptr));
  if (rd_kafka_consume_start_queue(handle_.get(), kPositionPartition, window_.from,
                                   client_->queue()) != 0) {
    return fail(read_error(rd_kafka_last_error()));
  }
  return {};
}

void PositionReader::stop() {
  if (handle_) static_cast<void>(rd_kafka_consume_stop(handle_.get(), kPositionPartition));
  handle_.reset();
  client_.reset();
}

void PositionReader::leave_loop() {
  if (client_) client_->leave_loop();
}

Result<bool> PositionReader::drive() {
  if (client_->take_wake()) more_ = true;
  for (int i = 0; more_ && !done_ && i < kRecordsPerTurnMax; ++i) {
    const EventHandle event = client_->poll();
    more_ = event != nullptr;
    if (more_) OUTRIDER_TRY(take_event(event.get()));
  }
  if (!done_ || mode_ != PositionRead::committed_if_needed) return done_;
  // Only a checkpoint of exactly once is part of a transaction, which may be open or aborted.
  OUTRIDER_TRY(const std::optional<StoredPosition> newest, search_.checkpoint());
  if (!newest || !newest->exactly_once) return true;
  const std::int64_t end = search_.end_offset();
  stop();
  search_.clear();
  mode_ = PositionRead::committed;
  OUTRIDER_TRY(start(end));
  return false;
}

Result<> PositionReader::take_event(rd_kafka_event_t* event) {
  if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_FETCH) {
    const rd_kafka_message_t* message = rd_kafka_event_message_next(event);  // It holds one.
    if (message == nullptr) return {};
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) return fail(read_error(message->err));
    return advance(message->offset + 1, message);
  }
  if (rd_kafka_event_type(event) != RD_KAFKA_EVENT_ERROR) return {};
  const rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  if (code == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
    const PartitionHandle end(rd_kafka_event_topic_partition(event));
    return end == nullptr ? Result<>() : advance(end->offset, nullptr);
  }
  if (code > 0 && read_error(code).kind == ErrorKind::configuration) return fail(read_error(code));
  note_connection_error(event, connection_error_);
  return {};
}

// Everything before `next` was delivered. Without a message that is as far as the broker lets us
// read, which ends no window: an open transaction or a stale leader may hide the rest.
Result<> PositionReader::advance(std::int64_t next, const rd_kafka_message_t* message) {
  progressed_ = true;
  connection_error_.reset();
  if (!end_) {
    end_ = log_offsets().to;
    last_window_ = *end_ < next;  // Not told after all: read from the start to the end.
    window_.to = last_window_ ? std::numeric_limits<std::int64_t>::max() : *end_;
    if (*end_ - kFirstWindow > next) return seek({*end_ - kFirstWindow, *end_});
  }
  if (message != nullptr && next <= window_.to) {
    OUTRIDER_TRY(search_.take(nullable_bytes(message->key, message->key_len).value_or(""),
                              nullable_bytes(message->payload, message->len), message->offset));
  }
  const bool complete = next >= window_.to || (last_window_ && message == nullptr);
  return complete ? next_window() : Result<>();
}

Result<> PositionReader::next_window() {
  const Offsets log = log_offsets();
  const bool needs_older = !search_.has_own() || search_.may_find_successor_before(window_.from);
  if (!last_window_ && needs_older && window_.from > log.from) {
    window_size_ *= kWindowGrowth;
    return seek({std::max(log.from, window_.from - window_size_), window_.from});
  }
  if (!last_window_ && !search_.has_own()) {
    // Compaction may have dropped the record meanwhile, for one that was written behind the end.
    if (window_size_ > kFirstWindow && log.to > end_.value_or(0)) {
      last_window_ = true;
      return seek({end_.value_or(0), log.to});
    }
  }
  done_ = true;
  return {};
}

// The client drops what it has fetched before, also from our queue.
Result<> PositionReader::seek(Offsets window) {
  window_ = window;
  const rd_kafka_resp_err_t code = rd_kafka_seek(handle_.get(), kPositionPartition, window.from, 0);
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return fail(read_error(code));
  return {};
}

// As the last fetch told them; `to` is negative if none did.
PositionReader::Offsets PositionReader::log_offsets() const {
  Offsets log{-1, -1};
  static_cast<void>(rd_kafka_get_watermark_offsets(client_->client(),
                                                   settings_.delivery.position_topic.c_str(),
                                                   kPositionPartition, &log.from, &log.to));
  log.from = std::max<std::int64_t>(log.from, 0);
  return log;
}

bool PositionReader::awaits_transaction() const {
  return !connection_error_ && log_offsets().to >= end_.value_or(0) &&
         mode_ == PositionRead::committed && window_size_ == kFirstWindow;
}

std::string PositionReader::wait_reason() const {
  if (connection_error_) return connection_error_->message;
  const std::int64_t high = log_offsets().to;
  if (high >= 0 && high < end_.value_or(0)) {
    return "the broker's copy ends at offset " + std::to_string(high) + ", but offset " +
           std::to_string(end_.value_or(0) - 1) + " was acknowledged: it is a stale leader";
  }
  if (awaits_transaction()) {
    return "waiting for the end of an open transaction on it (if it outlasts its timeout, see "
           "kafka-transactions.sh find-hanging)";
  }
  return "its leader does not answer";
}

Error PositionReader::read_error(rd_kafka_resp_err_t code) const {
  const std::string topic = quoted_topic(settings_.delivery.position_topic);
  Error error = kafka_error(code, "cannot read the stored position from " + topic);
  if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED) {
    error.hint = "grant the relay's Kafka user READ on " + topic;
  }
  return error;
}

Result<PositionSearch> read_position(const ProducerSettings& settings, PositionSearch search,
                                     std::chrono::seconds limit) {
  OUTRIDER_TRY(const auto reader, PositionReader::create(nullptr, settings, std::move(search),
                                                         PositionRead::uncommitted));
  const MonoTime begin = std::chrono::steady_clock::now();
  MonoTime progress_at = begin;
  while (true) {
    OUTRIDER_TRY(const bool done, reader->drive());
    if (done) return reader->search();
    const MonoTime now = std::chrono::steady_clock::now();
    if (reader->take_progress()) progress_at = now;
    const MonoTime until = std::min<MonoTime>(begin + limit, progress_at + kCommandReadTimeout);
    if (now >= until) {
      return fail(reader->connection_error().value_or(
          Error{ErrorKind::transient,
                quoted_topic(settings.delivery.position_topic) + " could not be read in time",
                "check that it exists and kafka.bootstrap_servers can be reached, then run the "
                "command again",
                {}}));
    }
    if (!reader->has_more()) reader->wait(until);
  }
}

}  // namespace outrider
