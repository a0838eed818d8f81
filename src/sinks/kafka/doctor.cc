// Checks 60 to 68: brokers, grants, topics and their settings, the position topic.
#include "sinks/kafka/doctor.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text.h"
#include "config/secrets.h"
#include "sinks/kafka/checkpoints/position_topic.h"
#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/pipeline_settings.h"
#include "sinks/kafka/topic_creation.h"

namespace outrider {
namespace {

constexpr char kNoKafka[] = "not checked: no broker was reached (check 60)";

bool stores_positions(const PipelineConfig& pipeline) {
  return (pipeline.delivery.witness && pipeline.source.mode == SourceMode::wal) ||
         pipeline.delivery.guarantee == Delivery::exactly_once;
}

/// The head of a command of Kafka's own tools; a cluster with logins wants an administrator's.
std::string tool(const KafkaDoctorInput& in, const char* name) {
  return std::string(name) + " --bootstrap-server " + shell_word(in.bootstrap_servers) +
         (in.kafka_login ? " --command-config admin.properties" : "");
}

std::string admin_note(const KafkaDoctorInput& in) {
  return in.kafka_login ? "admin.properties holds the login of an administrator of Kafka" : "";
}

std::string grant(const KafkaDoctorInput& in, const std::vector<std::string>& operations,
                  const std::string& resource) {
  if (in.pipeline.kafka.aws_iam) return {};  // MSK then ignores ACLs.
  std::string command = tool(in, "kafka-acls.sh") + " --add --allow-principal " +
                        shell_word(in.kafka_user.empty() ? "User:ANONYMOUS" : in.kafka_user);
  for (const std::string& operation : operations) command += " --operation " + operation;
  return command + " " + resource;
}

Fix grant_fix(const KafkaDoctorInput& in, const std::vector<std::string>& operations,
              const std::string& resource) {
  if (in.pipeline.kafka.aws_iam) {
    return {FixKind::none, {}, "allow the AWS identity what docs/guides/managed-services.md lists"};
  }
  std::string note = admin_note(in);
  if (in.kafka_user.empty() && in.kafka_login) {
    note +=
        "; the name after --allow-principal is the one the brokers give this client, usually "
        "the subject of its certificate";
  }
  return {FixKind::shell, grant(in, operations, resource), note};
}

/// The literal text that every routed topic begins with.
std::string topic_prefix(const RouteConfig& route) {
  return route.replacement.substr(0, route.replacement.find_first_of("$\\"));
}

std::string on_topic(const TopicFacts& topic) { return "--topic " + shell_word(topic.name); }

/// What an ACL for `topic` names. No event goes to the sample, which stands for the topics of all
/// event types.
std::string acl_resource(const KafkaDoctorInput& in, const TopicFacts& topic) {
  if (!topic.sample) return on_topic(topic);
  return "--topic " + shell_word(topic_prefix(in.pipeline.route)) +
         " --resource-pattern-type prefixed";
}

std::vector<std::string> writing(const TopicFacts& topic) {
  if (topic.use == TopicUse::positions) return {"Read", "Write", "Describe", "DescribeConfigs"};
  return {"Write", "Describe", "DescribeConfigs"};
}

std::string create_command(const KafkaDoctorInput& in, const TopicFacts& topic) {
  ProducerSettings settings;
  settings.topics = in.pipeline.kafka.topics;
  // The fewest settings: providers refuse the others.
  TopicConfig config = topic.use == TopicUse::positions
                           ? position_topic_configs(settings, true).back()
                           : settings.topics;
  const TopicConfig safe = TopicCreation({config}, in.kafka.defaults).wish();
  if (safe.replication_factor <= in.kafka.brokers) config = safe;
  std::string command = tool(in, "kafka-topics.sh") + " --create " + on_topic(topic) +
                        " --partitions " + std::to_string(config.partitions);
  if (config.replication_factor > 0) {
    command += " --replication-factor " + std::to_string(config.replication_factor);
  }
  for (const auto& [name, value] : config.config) {
    command += " --config " + shell_word(name + "=" + value);
  }
  return command;
}

std::string set_command(const KafkaDoctorInput& in, const TopicFacts& topic,
                        const std::string& what) {
  return tool(in, "kafka-configs.sh") + " --alter --entity-type topics --entity-name " +
         shell_word(topic.name) + " --add-config " + what;
}

/// What is gathered over several topics: the worst verdict, every text, every command.
class Gathered {
 public:
  explicit Gathered(std::string note) : note_(std::move(note)) {}

  void add(Verdict verdict, const std::string& found, const std::string& command,
           const std::string& note = {}) {
    findings_.push_back({{}, found});
    add_remedy(verdict, command, note);
  }

  /// `found` follows the topic's name. Further topics with the same finding are only named.
  void add_about(const TopicFacts& topic, Verdict verdict, const std::string& found,
                 const std::string& command, const std::string& note = {}) {
    auto same = std::ranges::find(findings_, found, &Finding::text);
    if (same == findings_.end()) same = findings_.insert(same, {{}, found});
    same->topics.push_back(topic.name);
    add_remedy(verdict, command, note);
  }

  Outcome or_passed(std::string found) {
    if (findings_.empty()) return passed(std::move(found));
    outcome_.found = join(findings_, "; ", sentence);
    if (outcome_.fix.kind == FixKind::shell && !note_.empty()) {
      outcome_.fix.note += (outcome_.fix.note.empty() ? "" : "; ") + note_;
    }
    return outcome_;
  }

 private:
  struct Finding {
    std::vector<std::string> topics;
    std::string text;
  };

  static std::string sentence(const Finding& finding) {
    if (finding.topics.empty()) return finding.text;
    std::string text = quoted_topic(finding.topics.front()) + finding.text;
    if (finding.topics.size() == 1) return text;
    const std::vector<std::string> others(finding.topics.begin() + 1, finding.topics.end());
    return text + ", and the same holds for \"" + join(others, "\", \"") + "\"";
  }

  void add_remedy(Verdict verdict, const std::string& command, const std::string& note) {
    if (outcome_.verdict != Verdict::fail) outcome_.verdict = verdict;
    if (!command.empty()) {
      outcome_.fix.kind = FixKind::shell;
      outcome_.fix.text += (outcome_.fix.text.empty() ? "" : " && ") + command;
    }
    if (!note.empty() && outcome_.fix.note.empty()) outcome_.fix.note = note;
  }

  std::string note_;
  std::vector<Finding> findings_;
  Outcome outcome_;
};

bool is_refused(const Error& error) { return error.code.find("AUTHORIZATION") != error.code.npos; }

// Brokers --------------------------------------------------------------------------------------

std::string login_of(const KafkaDoctorInput& in) {
  const KafkaConfig& kafka = in.pipeline.kafka;
  if (!in.kafka_login) return "without login";
  if (kafka.aws_iam) return "by AWS IAM";
  if (!kafka.oauth.token_file.empty() || kafka.properties.contains("sasl.oauthbearer.method")) {
    return "by token";
  }
  return "as " + (in.kafka_user.empty() ? "named by certificate" : in.kafka_user);
}

Outcome reachable(const KafkaDoctorInput& in) {
  if (in.kafka.unreachable) return failed_with_hint(*in.kafka.unreachable);
  if (in.bootstrap_servers.find(".servicebus.") != std::string::npos &&
      in.kafka.compression != "none") {
    Outcome outcome{Verdict::warn,
                    "this is Azure Event Hubs, whose Standard tier takes no "
                    "compressed batch, and compression.codec is " +
                        in.kafka.compression};
    outcome.fix.note = "set compression.codec: none in kafka.properties";
    return outcome;
  }
  return passed(std::to_string(in.kafka.brokers) + " broker(s) of cluster " + in.kafka.cluster_id +
                ", " + login_of(in));
}

Outcome producer_id(const KafkaDoctorInput& in) {
  if (!in.kafka.producer_id_fault) return passed("the brokers gave a producer id");
  Outcome outcome = failed_with_hint(*in.kafka.producer_id_fault);
  if (is_refused(*in.kafka.producer_id_fault)) {
    outcome.fix = grant_fix(in, {"IdempotentWrite"}, "--cluster");
    outcome.fix.note += std::string(outcome.fix.note.empty() ? "" : "; ") +
                        "not needed from Kafka 3.0 on where any topic may be written (check 63)";
  }
  return outcome;
}

// Topics ---------------------------------------------------------------------------------------

std::string names_of(const KafkaDoctorInput& in) {
  std::vector<std::string> names;
  for (const TopicFacts& topic : in.kafka.topics) {
    if (topic.exists) names.push_back(topic.name);
  }
  constexpr std::size_t kNamed = 5;
  const std::size_t more = names.size() > kNamed ? names.size() - kNamed : 0;
  names.resize(names.size() - more);
  std::string text = join(names, ", ");
  if (more > 0) text += " and " + std::to_string(more) + " more";
  return text;
}

/// The grants of a topic that is refused or cannot be made, whether it is there or not.
std::string grant_all(const KafkaDoctorInput& in, const TopicFacts& topic) {
  std::vector<std::string> operations = writing(topic);
  if (topic.use == TopicUse::positions || in.pipeline.kafka.topics.create) {
    operations.emplace_back("Create");
  }
  return grant(in, operations, acl_resource(in, topic));
}

void judge_missing(const KafkaDoctorInput& in, const TopicFacts& topic, Gathered& gathered) {
  const std::optional<Error>& fault = topic.fault ? topic.fault : topic.creation;
  if (fault && !topic.exists && is_refused(*fault)) {
    gathered.add(Verdict::fail, fault->message, grant_all(in, topic));
  } else if (topic.fault) {
    gathered.add(Verdict::fail, topic.fault->message, "", topic.fault->hint);
  } else if (topic.sample && !topic.creation_asked) {
    gathered.add(Verdict::warn,
                 "no topic of events is known, and kafka.topics.create is false: rows wait until "
                 "the topic of their type is made",
                 "", "make the topics, and name them with --topic to have them checked");
  } else if (!topic.exists && !topic.creation_asked) {
    gathered.add(Verdict::fail, quoted_topic(topic.name) + " does not exist",
                 create_command(in, topic));
  } else if (!topic.exists && topic.creation) {
    gathered.add(Verdict::fail, topic.creation->message, create_command(in, topic),
                 topic.creation->hint);
  }
}

Outcome topics(const KafkaDoctorInput& in) {
  Gathered gathered(admin_note(in));
  for (const TopicFacts& topic : in.kafka.topics) {
    if (topic.use != TopicUse::positions) judge_missing(in, topic, gathered);
  }
  std::string found = names_of(in);
  found = found.empty() ? "none exists yet; the relay may create them" : "there: " + found;
  if (in.kafka.topics_left_out > 0) {
    found += "; " + std::to_string(in.kafka.topics_left_out) + " more were not checked";
  }
  return gathered.or_passed(found);
}

constexpr char kWriteUnknown[] =
    "whether the relay may write is unknown: Redpanda tells that only to a client that writes";

Outcome write_grants(const KafkaDoctorInput& in) {
  if (in.kafka.mock) return skipped("a mock cluster has no grants");
  if (in.kafka.redpanda) return skipped(kWriteUnknown);
  Gathered gathered(admin_note(in));
  std::size_t asked = 0;
  for (const TopicFacts& topic : in.kafka.topics) {
    if (!topic.write_asked || topic.use == TopicUse::positions) continue;
    ++asked;
    if (!topic.write) continue;
    const bool refused = is_refused(*topic.write);
    gathered.add(Verdict::fail, topic.write->message,
                 refused ? grant(in, writing(topic), acl_resource(in, topic)) : "",
                 refused ? "" : topic.write->hint);
  }
  if (asked == 0) return skipped("there is no topic to check (check 62)");
  return gathered.or_passed("may write to " + std::to_string(asked) +
                            " topic(s); nothing was written");
}

Outcome size_limits(const KafkaDoctorInput& in) {
  Gathered gathered(admin_note(in));
  std::size_t known = 0;
  const std::int64_t own = in.kafka.client_message_bytes_max;
  for (const TopicFacts& topic : in.kafka.topics) {
    if (!topic.exists || topic.use == TopicUse::positions) continue;
    if (topic.settings_fault) {
      const bool refused = is_refused(*topic.settings_fault);
      gathered.add(Verdict::warn, topic.settings_fault->message,
                   refused ? grant(in, {"DescribeConfigs"}, acl_resource(in, topic)) : "");
      continue;
    }
    ++known;
    if (topic.message_bytes_max && *topic.message_bytes_max < own) {
      gathered.add_about(topic, Verdict::warn,
                         " takes records of " + std::to_string(*topic.message_bytes_max) +
                             " bytes, and the relay sends up to " + std::to_string(own) +
                             ": events between these sizes become dead letters",
                         set_command(in, topic, "max.message.bytes=" + std::to_string(own)));
    }
  }
  if (known == 0) return gathered.or_passed("there is no topic to check (check 62)");
  return gathered.or_passed("records of up to " + std::to_string(own) +
                            " bytes (message.max.bytes) fit every topic");
}

void judge_replicas(const KafkaDoctorInput& in, const TopicFacts& topic, Gathered& gathered) {
  const std::int64_t least = topic.in_sync_min.value_or(1);
  const std::string of = " has " + std::to_string(topic.replicas) + " replica(s), " +
                         std::to_string(topic.in_sync) + " in sync, and " + "min.insync.replicas " +
                         std::to_string(least);
  const std::string more_replicas =
      "3 replicas with min.insync.replicas 2 survive the loss of one broker: "
      "kafka-reassign-partitions.sh adds replicas to a topic";
  if (topic.in_sync < least) {
    const bool enough = topic.replicas >= least;
    gathered.add_about(
        topic, Verdict::fail, of + ": every record is refused",
        enough ? ""
               : set_command(in, topic, "min.insync.replicas=" + std::to_string(topic.replicas)),
        enough ? "bring the brokers of the missing replicas back" : more_replicas);
  } else if (topic.replicas < 2) {
    gathered.add_about(topic, Verdict::warn,
                       of + ": an acknowledged record is stored on one broker only", "",
                       more_replicas);
  } else if (least < 2) {
    gathered.add_about(topic, Verdict::warn, of + ": an acknowledgement may mean one broker only",
                       set_command(in, topic, "min.insync.replicas=2"));
  } else if (least >= topic.replicas) {
    gathered.add_about(topic, Verdict::warn, of + ": if one broker fails, every record is refused",
                       "", more_replicas);
  }
}

Outcome in_sync(const KafkaDoctorInput& in) {
  Gathered gathered(admin_note(in));
  std::size_t known = 0;
  for (const TopicFacts& topic : in.kafka.topics) {
    if (!topic.exists || !topic.settings_known) continue;
    ++known;
    judge_replicas(in, topic, gathered);
  }
  if (known == 0) return skipped("there is no topic whose settings may be read (checks 62, 64)");
  return gathered.or_passed("the relay asks for acks=all, and every topic has replicas for that");
}

// Positions ------------------------------------------------------------------------------------

const TopicFacts* positions(const KafkaDoctorInput& in) {
  for (const TopicFacts& topic : in.kafka.topics) {
    if (topic.use == TopicUse::positions) return &topic;
  }
  return nullptr;
}

Outcome position_topic(const KafkaDoctorInput& in) {
  if (!stores_positions(in.pipeline)) return skipped("delivery.witness is false");
  if (!in.has_kafka()) return skipped(kNoKafka);
  const TopicFacts* topic = positions(in);
  if (topic == nullptr) return skipped(kNoKafka);
  Gathered gathered(admin_note(in));
  judge_missing(in, *topic, gathered);
  if (topic->exists && topic->settings_known && !topic->compacts) {
    gathered.add(
        in.pipeline.delivery.guarantee == Delivery::exactly_once ? Verdict::fail : Verdict::warn,
        quoted_topic(topic->name) + " is not compacted: positions are lost when they are old",
        set_command(in, *topic, "cleanup.policy=compact"));
  }
  if (topic->exists && !topic->settings_known) {
    const bool refused = topic->settings_fault && is_refused(*topic->settings_fault);
    gathered.add(Verdict::warn,
                 "whether " + quoted_topic(topic->name) + " is compacted is unknown" +
                     (topic->settings_fault ? ": " + topic->settings_fault->message : ""),
                 refused ? grant(in, {"DescribeConfigs"}, acl_resource(in, *topic)) : "");
  }
  if (topic->exists && topic->partitions > 1) {
    gathered.add(Verdict::warn,
                 quoted_topic(topic->name) + " has " + std::to_string(topic->partitions) +
                     " partitions: the relay uses the first only",
                 "");
  }
  return gathered.or_passed(
      quoted_topic(topic->name) +
      (topic->exists ? " is there, compacted" : " is created when the relay starts"));
}

Outcome position_grants(const KafkaDoctorInput& in) {
  if (!stores_positions(in.pipeline)) return skipped("delivery.witness is false");
  if (!in.has_kafka()) return skipped(kNoKafka);
  if (in.kafka.mock) return skipped("a mock cluster has no grants");
  const TopicFacts* topic = positions(in);
  if (topic == nullptr || !topic->exists)
    return skipped("the position topic is not there yet (check 66)");
  Gathered gathered(admin_note(in));
  for (const std::optional<Error>& fault : {topic->write, topic->read}) {
    if (!fault) continue;
    const bool refused = is_refused(*fault);
    gathered.add(Verdict::fail, fault->message,
                 refused ? grant(in, writing(*topic), acl_resource(in, *topic)) : "",
                 refused ? "" : fault->hint);
    if (refused) break;  // The command grants both.
  }
  if (in.kafka.redpanda && !topic->read) {
    return skipped("may read " + quoted_topic(topic->name) + "; " + kWriteUnknown);
  }
  return gathered.or_passed("may write and read " + quoted_topic(topic->name));
}

Outcome transactions(const KafkaDoctorInput& in) {
  if (in.pipeline.delivery.guarantee != Delivery::exactly_once) {
    return skipped("delivery.guarantee is at_least_once");
  }
  if (!in.has_kafka()) return skipped(kNoKafka);
  Outcome outcome = skipped(
      "not checked, because the test would stop a running relay. Where Kafka has ACLs the relay "
      "needs WRITE and DESCRIBE on transactional ids that begin with outrider-");
  outcome.fix = grant_fix(in, {"Write", "Describe"},
                          "--transactional-id outrider- --resource-pattern-type prefixed");
  return outcome;
}

template <auto kCheck>
Outcome if_reached(const KafkaDoctorInput& in) {
  return in.has_kafka() ? kCheck(in) : skipped(kNoKafka);
}

template <auto kCheck>
Outcome unless_polling(const KafkaDoctorInput& in) {
  const bool polling = in.pipeline.source.mode == SourceMode::polling;
  return polling ? skipped("source.mode is polling") : kCheck(in);
}

constexpr char kKafka[] = "Kafka";

constexpr std::array kKafkaRows = {
    KafkaCheck{60, kKafka, "brokers reachable", reachable},
    KafkaCheck{61, kKafka, "producer id", if_reached<producer_id>},
    KafkaCheck{62, kKafka, "topics", if_reached<topics>},
    KafkaCheck{63, kKafka, "right to write", if_reached<write_grants>},
    KafkaCheck{64, kKafka, "size limits", if_reached<size_limits>},
    KafkaCheck{65, kKafka, "replicas and acks", if_reached<in_sync>},
    KafkaCheck{66, kKafka, "position topic", unless_polling<position_topic>},
    KafkaCheck{67, kKafka, "rights on positions", unless_polling<position_grants>},
    KafkaCheck{68, kKafka, "transactional id", unless_polling<transactions>},
};

constexpr char kSomeType[] = "outrider-doctor";

KafkaQuestion kafka_question(const SinkQuestion& asked, ProducerSettings settings) {
  KafkaQuestion question;
  question.settings = std::move(settings);
  question.topics = asked.event_topics;
  const RouteConfig& route = asked.pipeline.route;
  if (const std::string prefix = topic_prefix(route); route.topic.empty() && !prefix.empty()) {
    question.prefix = prefix;
    question.sample = prefix + kSomeType;
  }
  question.dead_letter_topic = asked.pipeline.dead_letters.topic;
  question.positions = stores_positions(asked.pipeline);
  question.slot = asked.slot;
  return question;
}

}  // namespace

std::span<const KafkaCheck> kafka_checks() { return kKafkaRows; }

KafkaDoctorInput read_kafka(const SinkQuestion& question) {
  KafkaDoctorInput in;
  in.pipeline = question.pipeline;
  const auto& properties = in.pipeline.kafka.properties;
  if (const auto user = properties.find("sasl.username"); user != properties.end()) {
    if (auto name = resolve_secret(user->second)) in.kafka_user = "User:" + *name;
  }
  Result<ProducerSettings> settings = producer_settings(in.pipeline);
  if (!settings) {
    in.kafka.unreachable = std::move(settings).error();
    return in;
  }
  const auto protocol = settings->properties.find("security.protocol");
  in.kafka_login =
      protocol != settings->properties.end() && to_lower(protocol->second) != "plaintext";
  in.bootstrap_servers = settings->bootstrap_servers;
  in.kafka = probe_kafka(kafka_question(question, std::move(*settings)));
  if (question.checkpoint != nullptr) *question.checkpoint = in.kafka.checkpoint;
  return in;
}

}  // namespace outrider
