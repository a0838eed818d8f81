// The options of the section `kafka`, in the order of the documentation.
#include <algorithm>

#include "config/references.h"
#include "config/secrets.h"
#include "config/sink_options.h"

namespace outrider {
namespace {

constexpr Section kKafkaSections[] = {
    {"pipelines[].kafka", "See [Kafka](../guides/sinks/kafka.md)."},
    {"pipelines[].kafka.oauth", "For `sasl.mechanism: OAUTHBEARER` without OIDC or `aws_iam`."},
    {"pipelines[].kafka.topics", ""},
};

const Option kKafkaOptions[] = {
    {PIPELINE_OPTION(kafka.bootstrap_servers),
     "Brokers to ask first: `host:port`, several with commas or as a list.",
     {.required = true, .commas = true}},
    {PIPELINE_OPTION(kafka.properties),
     "Any producer property of librdkafka by its own name. Those that would break the delivery "
     "guarantees are refused with the reason.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(kafka.aws_iam),
     "Log in to Amazon MSK by IAM. It implies `security.protocol: sasl_ssl` and `sasl.mechanism: "
     "OAUTHBEARER`.",
     {}},
    {PIPELINE_OPTION(kafka.aws_region),
     "Region of the MSK cluster. Empty: the one in the first broker's name, else `AWS_REGION`.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(kafka.aws_profile),
     "AWS profile with the credentials. Empty: the first of environment, web identity, default "
     "profile, container and instance that is configured.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(kafka.oauth.token_file),
     "File with the token for `sasl.mechanism: OAUTHBEARER`. Another program must renew it, and "
     "replace the file by a rename. It is read again after four fifths of a JWT's lifetime, or "
     "every four minutes for any other token.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(kafka.oauth.extensions),
     "SASL extensions sent with the token, such as `logicalCluster`.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(kafka.topics.create), "Create a missing topic instead of waiting for it.", {}},
    {PIPELINE_OPTION(kafka.topics.partitions),
     "Partitions of a created topic; -1 takes the broker's default.",
     {.min = -1, .max = 100'000}},
    {PIPELINE_OPTION(kafka.topics.replication_factor),
     "Replicas of a created topic. -1: three, or the broker's default if that is higher, and "
     "fewer only if Kafka refuses three.",
     {.min = -1, .max = 1'000}},
    {PIPELINE_OPTION(kafka.topics.config),
     "Settings of a created topic by Kafka's own names, such as `retention.ms`.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(kafka.producers_max),
     "Most producers that are started under load, each with its own connections. Exactly once uses "
     "one, and so does the librdkafka of the packages.",
     {.min = 1, .max = 64, .advanced = true}},
    {PIPELINE_OPTION(kafka.fatal_errors_max),
     "Producers that may fail within a minute before the relay backs off.",
     {.min = 1, .max = 1'000, .advanced = true}},
};

// Validates a literal broker list. A list with ${…} references is checked once they are resolved.
void validate_brokers(const SecretText& servers, std::vector<OptionFault>& faults) {
  Result<Glyphs> glyphs = split_references(servers.raw);
  const bool written_out =
      glyphs && std::all_of(glyphs->begin(), glyphs->end(),
                            [](const Glyph& glyph) { return glyph.kind == ReferenceKind::none; });
  if (!written_out || servers.empty()) {
    return;
  }
  if (auto checked = check_bootstrap_servers(servers.raw); !checked) {
    faults.push_back(
        {"kafka.bootstrap_servers", checked.error().message + "; " + checked.error().hint});
  }
}

void validate_aws_login(const KafkaConfig& kafka, std::vector<OptionFault>& faults) {
  if (kafka.aws_iam && !kafka.oauth.token_file.empty()) {
    faults.push_back(
        {"kafka.oauth.token_file",
         "has no effect with kafka.aws_iam, which signs its own tokens; remove one of them"});
  }
  if (!kafka.aws_iam && !(kafka.aws_region.empty() && kafka.aws_profile.empty())) {
    faults.push_back({(kafka.aws_region.empty() ? "kafka.aws_profile" : "kafka.aws_region"),
                      "has no effect without kafka.aws_iam; set aws_iam: true, or remove it"});
  }
}

void validate_not_zero(const char* key, std::int64_t value, std::vector<OptionFault>& faults) {
  if (value == 0) {
    faults.push_back({key, "found \"0\"; allowed: -1 for the broker's default, or at least 1"});
  }
}

std::vector<OptionFault> validate_kafka(const PipelineConfig& config) {
  const KafkaConfig& kafka = config.kafka;
  std::vector<OptionFault> faults;
  validate_brokers(kafka.bootstrap_servers, faults);
  validate_aws_login(kafka, faults);
  validate_not_zero("kafka.topics.partitions", kafka.topics.partitions, faults);
  validate_not_zero("kafka.topics.replication_factor", kafka.topics.replication_factor, faults);
  return faults;
}

}  // namespace

SinkOptions kafka_options() { return {kKafkaSections, kKafkaOptions, validate_kafka}; }

}  // namespace outrider
