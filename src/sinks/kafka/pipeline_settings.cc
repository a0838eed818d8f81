#include "sinks/kafka/pipeline_settings.h"

#include <algorithm>
#include <map>
#include <utility>

#include "config/secrets.h"
#include "sinks/kafka/client/kafka_login.h"

namespace outrider {
namespace {

constexpr char kSomeBroker[] = "localhost:9092";

std::string check_brokers(const PipelineConfig& config, PipelineCheck& check) {
  const SecretText& servers = config.kafka.bootstrap_servers;
  const std::optional<std::string> text = check.resolved(servers, resolve_secret(servers));
  // A broker list without ${…} references was already validated when the configuration was loaded.
  if (text && *text != servers.raw) {
    if (auto checked = check_bootstrap_servers(*text); !checked) {
      Error error = std::move(checked).error();
      error.message = "kafka.bootstrap_servers: " + error.message;
      check.problems.push_back(std::move(error));
    }
  }
  return text && !text->empty() ? *text : kSomeBroker;
}

/// Adds the authentication settings and reports their problems. Returns false if they cannot be
/// added, since further checks by librdkafka would only repeat the problem.
bool complete_login(const PipelineConfig& config, PipelineCheck& check,
                    ProducerSettings& settings) {
  KafkaConfig kafka = config.kafka;
  // Treat an unknown region like a missing secret: AWS_REGION may be unset where check-config runs.
  if (kafka.aws_iam && kafka.aws_region.empty()) {
    if (auto region = find_msk_region(kafka, settings.bootstrap_servers); !region) {
      check.missing_secrets.push_back(std::move(region).error());
      kafka.aws_region = "some-region-1";
    }
  }
  if (Result<> added = add_kafka_login(kafka, settings); !added) {
    check.add(std::move(added));
    return false;
  }
  std::map<std::string, std::string> properties = settings.properties;
  for (const auto& each : kafka.properties) {
    properties.try_emplace(each.first, kUnknownProperty);
  }
  check.add(check_kafka_login(properties));
  return true;
}

}  // namespace

Result<ProducerSettings> producer_settings(const PipelineConfig& config) {
  ProducerSettings settings;
  OUTRIDER_TRY(settings.bootstrap_servers, resolve_secret(config.kafka.bootstrap_servers));
  OUTRIDER_TRY(check_bootstrap_servers(settings.bootstrap_servers));
  for (const auto& [name, value] : config.kafka.properties) {
    OUTRIDER_TRY(settings.properties[name], resolve_secret(value));
  }
  OUTRIDER_TRY(add_kafka_login(config.kafka, settings));
  OUTRIDER_TRY(check_kafka_login(settings.properties));
  settings.topics = config.kafka.topics;
  settings.created_topics_max =
      config.route.topics_max + (config.dead_letters.topic.empty() ? 0 : 1);
  settings.producers_max = config.kafka.producers_max;
  settings.delivery = config.delivery;
  settings.source_name = config.source.name;
  settings.in_flight_records_max = config.limits.records_cap();
  settings.in_flight_bytes_max = config.limits.bytes_cap();
  return settings;
}

// librdkafka reports only the first invalid property, so each is removed to find the next.
void check_kafka_settings(const PipelineConfig& config, PipelineCheck& check) {
  ProducerSettings settings;
  settings.bootstrap_servers = check_brokers(config, check);
  for (const auto& [name, secret] : config.kafka.properties) {
    if (std::optional<std::string> value = check.resolved(secret, resolve_secret(secret))) {
      settings.properties[name] = std::move(*value);
    }
  }
  if (!complete_login(config, check, settings)) {
    return;
  }
  settings.topics = config.kafka.topics;
  settings.in_flight_records_max = config.limits.records_cap();
  settings.in_flight_bytes_max = config.limits.bytes_cap();
  if (check_producer_settings(settings)) return;
  const auto passes = [&check](const Result<>& checked) {
    if (!checked) check.problems.push_back(checked.error());
    return checked.has_value();
  };
  const bool login_fits = passes(check_oauth(settings));
  std::erase_if(settings.properties, [&passes](const auto& property) {
    return !passes(check_user_property(property.first, property.second));
  });
  if (login_fits) passes(check_producer_settings(settings));
}

}  // namespace outrider
