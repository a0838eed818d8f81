// TopicListing holds all topics that one client may see, from a single metadata request.
//
// librdkafka sends a request for each new topic handle unless the topic is cached, and a listing
// fills that cache. The listing expires after five minutes. It must be destroyed before its client,
// which blocks for at most kListingTimeout. Thread: loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string_view>

#include "sinks/kafka/client/metadata_request.h"

namespace outrider {

/// Below this count, topics are looked up one by one, since listing a large cluster is expensive.
constexpr std::size_t kListFromTopics = 16;
constexpr std::chrono::milliseconds kListingTimeout{4'000};

class TopicListing {
 public:
  /// The listed topics that have partitions and no error.
  using Topics = std::map<std::string_view, const rd_kafka_metadata_topic_t*>;

  /// False for librdkafka 2.3 to 2.9, which cache only topics that they were asked for by name.
  static bool fills_cache();

  void ask(rd_kafka_t* client, MonoTime now);
  /// True when the request has just ended, with or without an answer.
  bool poll(MonoTime now);
  bool pending() const { return request_.has_value(); }
  bool answered() const { return answer_ != nullptr; }
  bool asked_within(std::chrono::seconds time, MonoTime now) const {
    return asked_at_ && now - *asked_at_ < time;
  }
  std::optional<MonoTime> deadline() const;

  const Topics& topics() const { return topics_; }
  /// Null if the topic is not listed.
  const rd_kafka_metadata_topic_t* find(std::string_view name) const;
  /// Another topic whose name differs only by '.' and '_'; empty if there is none.
  std::string_view collision(std::string_view name) const;

 private:
  std::optional<MetadataRequest> request_;
  std::optional<MonoTime> asked_at_;
  MetadataHandle answer_;
  Topics topics_;  ///< Points into `answer_`.
};

}  // namespace outrider
