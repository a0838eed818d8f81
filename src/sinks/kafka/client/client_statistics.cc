#include "sinks/kafka/client/client_statistics.h"

#include <string_view>

#include "base/json.h"

namespace outrider {
namespace {

constexpr double kMicro = 1e-6;
constexpr double kMilli = 1e-3;

std::uint64_t count(const JsonDom& value) { return value.as_uint64().value_or(0); }

void read_broker(const JsonDom& json, ClientStatistics& out) {
  BrokerStatistics broker;
  const std::optional<std::uint64_t> id = json["nodeid"].as_uint64();
  broker.id = id ? static_cast<std::int64_t>(*id) : -1;
  broker.up = json["state"].text() == "UP";
  broker.rtt_avg_s = static_cast<double>(count(json["rtt"]["avg"])) * kMicro;
  broker.rtt_p99_s = static_cast<double>(count(json["rtt"]["p99"])) * kMicro;
  broker.throttle_avg_s = static_cast<double>(count(json["throttle"]["avg"])) * kMilli;
  out.sent_bytes += count(json["txbytes"]);
  out.retries += count(json["txretries"]);
  out.request_timeouts += count(json["req_timeouts"]);
  out.connects += count(json["connects"]);
  out.disconnects += count(json["disconnects"]);
  // The coordinator's own connection comes under the id of its broker as well.
  for (const BrokerStatistics& known : out.brokers) {
    if (known.id == broker.id) return;
  }
  if (broker.id >= 0 && out.brokers.size() < ClientStatistics::kBrokersMax) {
    out.brokers.push_back(broker);
  }
}

}  // namespace

std::optional<ClientStatistics> read_client_statistics(std::string json) {
  constexpr std::string_view kTopics = "\"topics\":";
  if (const std::size_t at = json.find(kTopics); at != std::string::npos) {
    json.replace(at + kTopics.size(), std::string::npos, "null}");
  }
  const std::optional<JsonDom> root = JsonDom::parse(json);
  if (!root || root->kind() != JsonKind::object) return std::nullopt;
  ClientStatistics out;
  out.queue_records = count((*root)["msg_cnt"]);
  out.queue_bytes = count((*root)["msg_size"]);
  for (const auto& [name, broker] : (*root)["brokers"].members()) read_broker(broker, out);
  return out;
}

}  // namespace outrider
