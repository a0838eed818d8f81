// DeliveryCounts: what any sink counts of itself, for metrics and the status.
//
// Plain numbers over all connections that the sink has had. Nothing allocates once a topic or an
// error code is known. Thread: loop. Limits: kTopicsMax topics have a name of their own, the rest
// shares one; error codes come from a sink's fixed list, never from a broker's free text.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>

#include "base/latency_counts.h"
#include "base/stage_timer.h"

namespace outrider {

class DeliveryCounts {
 public:
  static constexpr std::size_t kTopicsMax = 256;

  struct Topic {
    std::string name;
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;  ///< Of keys and values.
  };

  /// One record is acknowledged. `handle`: where it went; stands for the same topic until
  /// forget_handles().
  void delivered(const void* handle, std::string_view topic, std::uint64_t bytes, double seconds);
  /// A record or the client failed, by the error's name.
  void failed(const char* code);
  void forget_handles() { cache_.fill(CacheLine{}); }

  const std::deque<Topic>& topics() const { return topics_; }
  const std::map<std::string, std::uint64_t, std::less<>>& errors() const { return errors_; }
  /// From handing a record to the sink to the broker's acknowledgement.
  const LatencyCounts& produce_latency() const { return produce_latency_; }

  StageTimer produce_time;  ///< In the call that takes a record.

 private:
  struct CacheLine {
    const void* handle = nullptr;
    Topic* topic = nullptr;
  };

  Topic& topic_of(std::string_view name);

  std::deque<Topic> topics_;
  std::array<CacheLine, 64> cache_{};
  std::map<std::string, std::uint64_t, std::less<>> errors_;
  LatencyCounts produce_latency_;
};

}  // namespace outrider
