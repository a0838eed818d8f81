#include "sinks/kafka/topic_creation.h"

#include <string>

#include "sinks/kafka/client/errors.h"

namespace outrider {
namespace {

constexpr std::int64_t kSafeReplicas = 3;
constexpr std::int64_t kSafeInSync = 2;
constexpr std::int64_t kBrokersChoice = -1;

// Without the broker's default, a step to two replicas could fall below it.
std::vector<std::int64_t> replicas_to_try(std::int64_t written, const BrokerDefaults& defaults) {
  if (written != kBrokersChoice) return {written};
  if (!defaults.replicas) return {kSafeReplicas, kBrokersChoice};
  std::vector<std::int64_t> counts;
  for (std::int64_t count = kSafeReplicas; count > *defaults.replicas; --count) {
    counts.push_back(count);
  }
  counts.push_back(kBrokersChoice);
  return counts;
}

}  // namespace

bool TopicCreation::heeds_defaults(const TopicConfig& config) {
  return config.replication_factor == kBrokersChoice ||
         (config.replication_factor >= kSafeReplicas && !config.config.contains(kInSyncSetting));
}

TopicCreation::TopicCreation(const std::vector<TopicConfig>& choices,
                             const BrokerDefaults& defaults) {
  const TopicConfig& written = choices.front();
  const bool lacks_in_sync =
      !written.config.contains(kInSyncSetting) && defaults.in_sync.value_or(1) < kSafeInSync;
  for (const std::int64_t asked : replicas_to_try(written.replication_factor, defaults)) {
    const std::int64_t replicas = asked == kBrokersChoice ? defaults.replicas.value_or(1) : asked;
    for (const bool adds_in_sync : {true, false}) {
      // With fewer replicas, the loss of one broker would then stop the topic.
      if (adds_in_sync && (!lacks_in_sync || replicas < kSafeReplicas)) continue;
      for (TopicConfig wish : choices) {
        wish.replication_factor = asked;
        if (adds_in_sync) wish.config.emplace(kInSyncSetting, std::to_string(kSafeInSync));
        wishes_.push_back(std::move(wish));
      }
    }
  }
}

bool TopicCreation::step_down(const CreatedTopic& refused) {
  const std::int64_t replicas = wish().replication_factor;
  if (refuses_topic_settings(refused.code)) {
    // A rule may refuse the later wishes for their replicas, which would hide the real cause.
    if (refused_with_.value_or(replicas) == replicas) {
      refused_with_ = replicas;
      refusal_ = refused;
    }
    return ++at_ < wishes_.size();
  }
  refusal_ = refused;
  // A cluster that is starting gives this code too, while all its brokers are "fenced".
  const bool lacks_brokers = refused.code == RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR &&
                             refused.reason.find("fenced") == std::string::npos;
  if (!lacks_brokers) return false;
  while (at_ < wishes_.size() && wish().replication_factor == replicas) ++at_;
  return at_ < wishes_.size();
}

}  // namespace outrider
