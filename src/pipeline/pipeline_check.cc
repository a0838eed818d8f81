#include "pipeline/pipeline_check.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "outrider/config/secrets.h"
#include "outrider/route/record_mapper.h"
#include "pipeline/pipeline.h"
#include "postgres/client/conninfo.h"
#include "sinks/kafka/client/kafka_login.h"
#include "sinks/kafka/client/login_check.h"
#include "sinks/kafka/client/producer_config.h"

namespace outrider {
namespace {

constexpr char kSomeBroker[] = "localhost:9092";

class PipelineChecker {
 public:
  explicit PipelineChecker(const PipelineConfig& config) : config_(config) {}

  PipelineCheck run() {
    rows();
    registry();
    dsn(config_.source.dsn, "source.dsn");
    dsn(config_.dead_letters.dsn, "dead_letters.dsn");
    dsn(config_.delivery.checkpoint_dsn, "delivery.checkpoint_dsn");
    config_.sink() == SinkKind::kafka ? kafka() : keyed_sink();
    return std::move(check_);
  }

 private:
  void add(Result<> checked) {
    if (!checked) {
      check_.problems.push_back(std::move(checked).error());
    }
  }

  /// Nothing: its references are malformed, or what they stand for is not here.
  std::optional<std::string> resolved(const SecretText& secret, Result<std::string> value) {
    if (value) {
      return std::move(*value);
    }
    if (check_references(secret)) {
      check_.missing_secrets.push_back(std::move(value).error());
    } else {
      check_.problems.push_back(std::move(value).error());
    }
    return std::nullopt;
  }

  static Result<> map(const OutboxConfig& outbox, const RouteConfig& route) {
    OUTRIDER_TRY(make_record_mapper(outbox, route));
    return {};
  }

  // Each half with the other's defaults, so that one fault does not hide the other.
  void rows() {
    if (config_.route.router == RouterKind::debezium) {
      if (auto made = make_mapper(config_, WallTime{}); !made) {
        check_.problems.push_back(std::move(made).error());
      }
      return;
    }
    const std::size_t before = check_.problems.size();
    add(map(config_.outbox, {}));
    add(map({}, config_.route));
    if (check_.problems.size() == before) {
      if (auto made = make_mapper(config_, WallTime{}); !made) {
        check_.problems.push_back(std::move(made).error());
      }
    }
  }

  void registry() {
    const SchemaRegistryConfig& registry = config_.schema_registry;
    if (registry.url.empty()) {
      return;
    }
    const auto connected = connect_registry(registry, [&](const SecretText& secret) {
      const char* stand_in = &secret == &registry.url ? "http://registry" : "";
      return Result<std::string>(resolved(secret, resolve_secret(secret)).value_or(stand_in));
    });
    if (!connected) {
      check_.problems.push_back(connected.error());
    }
  }

  void dsn(const SecretText& dsn, const char* name) {
    if (dsn.empty()) {
      return;
    }
    std::optional<std::string> conninfo = resolved(dsn, resolve_conninfo(dsn));
    if (!conninfo && !only_references(dsn.raw)) {
      if (auto stand_in = resolve_with_stand_ins(dsn)) {
        conninfo = std::move(*stand_in);
      }
    }
    if (conninfo) {
      ConnectionOptions options;
      options.dsn_name = name;
      if (auto parsed = connection_parameters(*conninfo, options, 0); !parsed) {
        check_.problems.push_back(std::move(parsed).error());
      }
    }
  }

  void keyed_sink() {
    const RabbitMqConfig& rabbitmq = config_.rabbitmq;
    for (const SecretText* secret :
         {&rabbitmq.hosts, &rabbitmq.username, &rabbitmq.password, &rabbitmq.key_password}) {
      resolved(*secret, resolve_secret(*secret));
    }
    const bool has_address = !rabbitmq.hosts.empty() || !config_.sqs.queue_url.empty();
    if (has_address) {
      add(check_keyed_sink(config_));
    }
  }

  std::string brokers() {
    const SecretText& servers = config_.kafka.bootstrap_servers;
    const std::optional<std::string> text = resolved(servers, resolve_secret(servers));
    // What is written out was judged with the place where it stands.
    if (text && *text != servers.raw) {
      if (auto checked = check_bootstrap_servers(*text); !checked) {
        Error error = std::move(checked).error();
        error.message = "kafka.bootstrap_servers: " + error.message;
        check_.problems.push_back(std::move(error));
      }
    }
    return text && !text->empty() ? *text : kSomeBroker;
  }

  /// False: it could not be completed, and the client would only say so again.
  bool login(ProducerSettings& settings) {
    KafkaConfig kafka = config_.kafka;
    // Like a secret, AWS_REGION need not be on the machine that checks.
    if (kafka.aws_iam && kafka.aws_region.empty()) {
      if (auto region = find_msk_region(kafka, settings.bootstrap_servers); !region) {
        check_.missing_secrets.push_back(std::move(region).error());
        kafka.aws_region = "some-region-1";
      }
    }
    if (Result<> added = add_kafka_login(kafka, settings); !added) {
      add(std::move(added));
      return false;
    }
    std::map<std::string, std::string> properties = settings.properties;
    for (const auto& each : kafka.properties) {
      properties.try_emplace(each.first, kUnknownProperty);
    }
    add(check_kafka_login(properties));
    return true;
  }

  // The client names the first property it refuses; without that one it names the next.
  void kafka() {
    ProducerSettings settings;
    settings.bootstrap_servers = brokers();
    for (const auto& [name, secret] : config_.kafka.properties) {
      if (std::optional<std::string> value = resolved(secret, resolve_secret(secret))) {
        settings.properties[name] = std::move(*value);
      }
    }
    if (!login(settings)) {
      return;
    }
    settings.topics = config_.kafka.topics;
    settings.in_flight_records_max = config_.limits.records_cap();
    settings.in_flight_bytes_max = config_.limits.bytes_cap();
    for (;;) {
      auto checked = check_producer_settings(settings);
      if (checked) {
        return;
      }
      const std::string message = checked.error().message;
      check_.problems.push_back(std::move(checked).error());
      const auto culprit =
          std::find_if(settings.properties.begin(), settings.properties.end(),
                       [&](const auto& each) { return message.find(each.first) != message.npos; });
      if (culprit == settings.properties.end()) {
        return;
      }
      settings.properties.erase(culprit);
    }
  }

  const PipelineConfig& config_;
  PipelineCheck check_;
};

}  // namespace

PipelineCheck check_pipeline(const PipelineConfig& config) { return PipelineChecker(config).run(); }

}  // namespace outrider
