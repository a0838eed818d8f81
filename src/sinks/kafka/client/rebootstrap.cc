#include "sinks/kafka/client/rebootstrap.h"

#include <algorithm>
#include <string>

#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/client/metadata_request.h"

namespace outrider {
namespace {

constexpr int kFirstVersionThatDropsBrokers = 0x020a0000;
constexpr std::chrono::seconds kBrokerListCheckInterval{1};
constexpr std::chrono::seconds kRebootstrapBackoffMax{60};

// librdkafka does not expose its broker list, but a response without brokers names no controller.
bool may_have_dropped_brokers(rd_kafka_t* client) {
  if (rd_kafka_controllerid(client, 0) != -1) return false;
  const bool ever_answered = cluster_id_of(client).has_value();
  return ever_answered && !has_connected_broker(client);
}

}  // namespace

void Rebootstrap::drive(rd_kafka_t* client, MonoTime now) {
  if (now < check_at_ || rd_kafka_version() < kFirstVersionThatDropsBrokers) return;
  check_at_ = now + kBrokerListCheckInterval;
  if (!may_have_dropped_brokers(client)) {
    backoff_ = {};
  } else if (now >= added_at_ + backoff_) {
    const std::string servers = get_property(rd_kafka_conf(client), "metadata.broker.list");
    static_cast<void>(rd_kafka_brokers_add(client, servers.c_str()));
    added_at_ = now;
    backoff_ = std::min(backoff_ + kBrokerListCheckInterval, kRebootstrapBackoffMax);
  }
}

}  // namespace outrider
