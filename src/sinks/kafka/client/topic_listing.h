// TopicListing holds all topics that one client may see, from a single metadata request.
//
// librdkafka sends a request for each new topic handle unless the topic is cached, and a listing
// fills that cache. The listing expires after five minutes, and must be destroyed before its
// client. Destroying the listing blocks for at most kListingTimeout. Thread: loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string_view>

#include "sinks/kafka/client/metadata_request.h"

namespace outrider {

/// With fewer topics than this to look up, metadata is requested per topic, because listing all
/// topics of a large cluster is expensive.
constexpr std::size_t kListFromTopics = 16;
constexpr std::chrono::milliseconds kListingTimeout{4'000};

class TopicListing {
 public:
  /// The listed topics that have partitions and no error.
  using Topics = std::map<std::string_view, const rd_kafka_metadata_topic_t*>;

  /// Returns whether listing all topics fills librdkafka's metadata cache. Versions 2.3 to 2.9
  /// cache only topics that were requested by name.
  static bool fills_cache();

  void ask(rd_kafka_t* client, MonoTime now);
  /// Polls the metadata request. Returns true if it has just ended, with or without a response.
  bool poll(MonoTime now);
  bool pending() const { return request_.has_value(); }
  bool answered() const { return answer_ != nullptr; }
  bool asked_within(std::chrono::seconds time, MonoTime now) const {
    return asked_at_ && now - *asked_at_ < time;
  }
  std::optional<MonoTime> deadline() const;

  const Topics& topics() const { return topics_; }
  /// Returns the topic's metadata, or null if the topic is not listed.
  const rd_kafka_metadata_topic_t* find(std::string_view name) const;
  /// Returns an existing topic whose name differs from `name` only by '.' versus '_', or an empty
  /// view. Kafka refuses to create a topic whose name collides in this way.
  std::string_view collision(std::string_view name) const;

 private:
  std::optional<MetadataRequest> request_;
  std::optional<MonoTime> asked_at_;
  MetadataHandle answer_;
  Topics topics_;  ///< An index by name that points into the metadata response.
};

}  // namespace outrider
