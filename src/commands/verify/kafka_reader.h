// KafkaReader: a read_committed consumer without a group, which also queries topic metadata.
//
// It logs in as the pipeline's producer does and changes nothing on the brokers. Calls block and
// retry for Options::timeout_seconds. A broker that does not answer is always an error, never an
// empty topic. The Activity must outlive the client.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "commands/shared/terminal/activity.h"
#include "commands/verify/evidence.h"
#include "commands/verify/options.h"
#include "sinks/kafka/client/instance.h"
#include "sinks/kafka/client/producer_config.h"

namespace outrider::verify {

class KafkaReader {
 public:
  enum class Reads : std::uint8_t { committed, aborted_too };

  /// Creates the consumer, and blocks until a broker has answered.
  static Result<std::unique_ptr<KafkaReader>> connect(const ProducerSettings& settings,
                                                      const Options& options, Activity& activity,
                                                      Reads reads = Reads::committed);

  /// Returns the topic's number of partitions, or 0 if the topic does not exist.
  Result<std::int32_t> partition_count(rd_kafka_topic_t* topic);
  /// Returns one offset per partition; `which` is RD_KAFKA_OFFSET_BEGINNING, RD_KAFKA_OFFSET_END or
  /// a time in milliseconds. The offset is negative if no record is of that time or later.
  Result<std::vector<std::int64_t>> offsets(const std::string& topic, std::int32_t partitions,
                                            std::int64_t which);
  /// Returns the topic's retention and compaction settings, or nothing if the broker withholds
  /// them.
  Result<std::optional<TopicPolicy>> policy(const std::string& topic);

  /// Wakes librdkafka's thread for this partition's leader, which pauses when the fetch queue
  /// fills.
  void resume_fetching(const std::string& topic, std::int32_t partition);
  /// Handles a librdkafka error event. A permanent error is returned; a transient error is saved,
  /// to be quoted if the operation later times out.
  Result<> take_error(rd_kafka_event_t* event);
  tl::unexpected<Error> timed_out(const std::string& what) const;

  ClientInstance& instance() const { return *instance_; }

 private:
  /// Makes one attempt at a broker request, with the given timeout in milliseconds.
  using Request = std::function<rd_kafka_resp_err_t(int)>;

  KafkaReader(std::unique_ptr<ClientInstance> instance, const Options& options, Activity& activity);

  /// Repeats `request` until it succeeds, fails permanently or times out. Discards fetched records,
  /// so do not call it while consuming.
  Result<> retry(const std::string& what, const Request& request);

  const std::unique_ptr<ClientInstance> instance_;
  const std::chrono::seconds timeout_;
  Activity& activity_;
  std::string last_error_;
};

}  // namespace outrider::verify
