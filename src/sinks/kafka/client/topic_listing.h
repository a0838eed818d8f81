// TopicListing: all topics of the cluster that one client may see, from a single metadata request.
//
// librdkafka sends a request for each new topic handle, unless its cache has the topic, and a
// listing fills that cache. The answer is dropped after five minutes. Must go before its client,
// which takes at most kListingTimeout. Thread: loop.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <string_view>

#include "sinks/kafka/client/metadata_request.h"

namespace outrider {

/// Fewer topics are looked up one by one, since the listing of a large cluster is long.
constexpr std::size_t kListFromTopics = 16;
constexpr std::chrono::milliseconds kListingTimeout{4'000};

class TopicListing {
 public:
  /// Those with partitions and without an error.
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
