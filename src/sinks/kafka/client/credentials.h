// Credentials: what a client was made with, compared with what the settings say now.
//
// librdkafka reads a password once and a certificate's file once, when a client is made. A password
// may be set anew on the living client; anything else needs a new one. A file counts as changed by
// its identity, size and time (stat), so that nothing secret is read for it. Thread: loop.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <tuple>

#include "sinks/kafka/client/producer_config.h"

namespace outrider {

class Credentials {
 public:
  enum class Change : std::uint8_t {
    none,
    password,  ///< User or password of PLAIN and SCRAM.
    other,     ///< Certificates, brokers, or another property.
  };

  explicit Credentials(const ProducerSettings& settings);

  Change compare(const ProducerSettings& fresh) const;

 private:
  /// Device, inode, size, seconds and nanoseconds; zeros for a file that is not there.
  using Stamp = std::tuple<std::uint64_t, std::uint64_t, std::int64_t, std::int64_t, std::int64_t>;

  static Stamp stamp_of(const std::string& path);

  std::string servers_;
  std::map<std::string, std::string> properties_;
  std::map<std::string, Stamp> files_;  ///< By the path in a property.
};

}  // namespace outrider
