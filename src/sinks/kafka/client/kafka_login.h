// Sets up and checks a pipeline's Kafka login: by properties, a token file, or IAM for Amazon MSK.
//
// Nothing is read or fetched here; a client does that when it needs a token. Thread: any.
#pragma once

#include "base/result.h"
#include "sinks/kafka/client/producer_config.h"

namespace outrider {

/// Returns the MSK region from kafka.aws_region, the first broker's host name or the environment.
Result<std::string> find_msk_region(const KafkaConfig& config, const std::string& servers);

/// Adds authentication to `settings`, whose brokers and properties must already be set. A named
/// certificate turns TLS on unless security.protocol is written. IAM fails if the build lacks AWS
/// support, the region is unknown or the SASL properties conflict.
Result<> add_kafka_login(const KafkaConfig& config, ProducerSettings& settings);

/// The placeholder value of a property whose secret cannot be resolved on this machine.
inline constexpr char kUnknownProperty[] = "${}";

/// Checks that the properties have every setting that their SASL mechanism needs. librdkafka checks
/// this only when it creates a client, which may fetch a token or run kinit. Errors are
/// `configuration` and name properties, never their values.
Result<> check_kafka_login(const std::map<std::string, std::string>& properties);

}  // namespace outrider
