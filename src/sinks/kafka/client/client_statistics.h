// ClientStatistics: the part of librdkafka's statistics that an operator can use.
//
// The library prints one JSON document every statistics.interval.ms (its STATISTICS.md lists the
// fields). Reading ends at its member "topics", the long one. Pure. Errors: nothing for a text that
// has another form. Limits: kBrokersMax brokers. Units: seconds and bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace outrider {

struct BrokerStatistics {
  std::int64_t id = 0;
  bool up = false;
  double rtt_avg_s = 0;  ///< Of the requests answered since the last statistics; 0: none was.
  double rtt_p99_s = 0;
  double throttle_avg_s = 0;  ///< Asked for by the broker's quotas.
};

struct ClientStatistics {
  static constexpr std::size_t kBrokersMax = 64;

  std::uint64_t queue_records = 0;  ///< In the client: waiting, or sent and not answered.
  std::uint64_t queue_bytes = 0;
  // Totals of this client over all brokers.
  std::uint64_t retries = 0;
  std::uint64_t request_timeouts = 0;
  std::uint64_t connects = 0;
  std::uint64_t disconnects = 0;
  std::uint64_t sent_bytes = 0;
  std::vector<BrokerStatistics> brokers;  ///< Those that have told their id.

  void add_totals(const ClientStatistics& other) {
    retries += other.retries;
    request_timeouts += other.request_timeouts;
    connects += other.connects;
    disconnects += other.disconnects;
    sent_bytes += other.sent_bytes;
  }
};

std::optional<ClientStatistics> read_client_statistics(std::string json);

}  // namespace outrider
