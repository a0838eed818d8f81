// The settings and capabilities of the Kafka sink.
//
// The initialisers are the options' defaults. Other code gets this header through config.h.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "config/secret_text.h"
#include "config/sink_info.h"

namespace outrider {

struct TopicConfig {
  bool create = false;
  std::int64_t partitions = 6;
  std::int64_t replication_factor = -1;  ///< -1 leaves the choice to TopicCreation.
  std::map<std::string, std::string> config;
};

/// A SASL/OAUTHBEARER login with a token file that another process keeps up to date.
struct OauthConfig {
  std::string token_file;  ///< An empty path disables login by token file.
  std::map<std::string, std::string> extensions;
};

struct KafkaConfig {
  static constexpr SinkWords kWords{.section = "kafka",
                                    .name = "Kafka",
                                    .checkpoints = "Kafka",
                                    .destinations = "topics",
                                    .size_setting = "max.message.bytes",
                                    .topic_checks = "62 and 63"};
  static constexpr SinkCapabilities kCapabilities{.transactions = true,
                                                  .position_topic = true,
                                                  .partitions = true,
                                                  .retention = true,
                                                  .verifiable = true,
                                                  .strict_topic_names = true};

  SecretText bootstrap_servers;
  std::map<std::string, SecretText>
      /// librdkafka properties; those that would break the delivery guarantees are rejected.
      properties;
  OauthConfig oauth;
  bool aws_iam = false;
  /// The AWS region for MSK IAM. If empty, the first broker's host name or the environment sets it.
  std::string aws_region;
  std::string aws_profile;  ///< If no profile is set, the standard AWS credential sources are used.
  TopicConfig topics;
  std::int64_t producers_max = 16;
  /// How many producers may fail within a minute before the relay backs off.
  std::int64_t fatal_errors_max = 5;
};

}  // namespace outrider
