#include "sinks/kafka/doctor_probe.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <map>
#include <string_view>
#include <utility>

#include <poll.h>

#include "sinks/kafka/checkpoints/position_reader.h"
#include "sinks/kafka/checkpoints/position_topic.h"
#include "sinks/kafka/client/admin_requests.h"
#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/client/instance.h"
#include "sinks/kafka/client/metadata_request.h"
#include "sinks/kafka/topic_creation.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;
using SteadyClock = std::chrono::steady_clock;

constexpr milliseconds kReachPatience{10'000};
/// All brokers refuse the connection for so long: they are down, not starting.
constexpr milliseconds kDownPatience{3'000};
constexpr milliseconds kAnswerPatience{5'000};
constexpr std::chrono::seconds kCheckpointReadLimit{10};
/// No further probe begins after this time.
constexpr milliseconds kPassingPatience{15'000};
constexpr milliseconds kFirstPause{500};
constexpr int kProbeStepMs = 250;
constexpr char kNoProducerId[] = "the brokers give this client no producer id";
constexpr char kProbeKey[] = "outrider-doctor";

/// Only the statistics say so (STATISTICS.md, "eos").
bool has_producer_id(std::string_view statistics) {
  constexpr std::string_view kState = "\"idemp_state\"";
  const std::size_t at = statistics.find(kState);
  if (at == std::string_view::npos) return false;
  const std::string_view value = statistics.substr(at + kState.size());
  return value.substr(0, value.find(',')).find("\"Assigned\"") != std::string_view::npos;
}

using ProbeClient = std::unique_ptr<ClientInstance>;

/// One client, asked one thing after the other.
class Probe {
 public:
  Probe(const KafkaQuestion& question, ProbeClient client, KafkaFacts& facts)
      : question_(question), facts_(facts), client_(std::move(client)) {}

  bool reach();
  void ask_producer_id();
  void choose_topics();
  void look_up(TopicFacts& topic);
  void ask_settings();
  void ask_creations();

 private:
  /// The next event within a step; notes errors and statistics on the way.
  EventHandle next(int wait_ms = kProbeStepMs);
  EventHandle answer(rd_kafka_event_type_t type);
  void note_error(rd_kafka_event_t* event);
  bool list(int timeout_ms);
  AdminRequest request() const { return {client_->client(), client_->queue(), kAnswerPatience}; }
  void take_settings(const DescribedTopic& described);
  using Creations = std::map<std::string, std::pair<TopicFacts*, TopicCreation>>;
  Creations validate(const Creations& creations);

  const KafkaQuestion& question_;
  KafkaFacts& facts_;
  ProbeClient client_;
  std::optional<Error> trouble_;
  bool all_down_ = false;
  std::vector<std::string> existing_;
};

EventHandle Probe::next(int wait_ms) {
  EventHandle event = client_->poll(wait_ms);
  if (event == nullptr) return event;
  const rd_kafka_event_type_t type = rd_kafka_event_type(event.get());
  if (type == RD_KAFKA_EVENT_ERROR) note_error(event.get());
  if (type == RD_KAFKA_EVENT_STATS && has_producer_id(rd_kafka_event_stats(event.get()))) {
    facts_.producer_id = true;
  }
  return event;
}

// What people can put right says more than the lost connection that follows it.
void Probe::note_error(rd_kafka_event_t* event) {
  rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  if (code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
    all_down_ = true;
    return;
  }
  std::array<char, 512> text{};
  const bool fatal = code == RD_KAFKA_RESP_ERR__FATAL;
  if (fatal) code = rd_kafka_fatal_error(client_->client(), text.data(), text.size());
  // A missing right is no end to the client, which asks again for ever.
  if (fatal || code == RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED) {
    facts_.producer_id_fault = kafka_error(code, kNoProducerId);
    return;
  }
  Error error = connection_error(code, rd_kafka_event_error_string(event));
  error.message = "cannot reach Kafka: " + error.message;
  if (!trouble_ || trouble_->kind != ErrorKind::configuration) trouble_ = std::move(error);
}

bool Probe::list(int timeout_ms) {
  const MetadataScope scope = question_.prefix.empty() ? kTopicsInUse : kEveryTopic;
  const auto [code, metadata] = fetch_metadata(client_->client(), scope, timeout_ms);
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return false;
  facts_.brokers = metadata->broker_cnt;
  for (int i = 0; i < metadata->topic_cnt; ++i) {
    const std::string name = metadata->topics[i].topic;
    if (!question_.prefix.empty() && name.starts_with(question_.prefix)) existing_.push_back(name);
  }
  std::sort(existing_.begin(), existing_.end());
  return true;
}

bool Probe::reach() {
  const SteadyClock::time_point began = SteadyClock::now();
  for (;;) {
    if (list(2 * kProbeStepMs)) break;
    // Without waiting: statistics come more often than a step is long.
    while (next(0) != nullptr) {
    }
    const auto waited = SteadyClock::now() - began;
    const bool lasting = trouble_ && trouble_->kind == ErrorKind::configuration;
    if (lasting || waited >= kReachPatience || (all_down_ && waited >= kDownPatience)) {
      facts_.unreachable =
          trouble_
              ? *trouble_
              : Error{ErrorKind::transient,
                      std::string("no broker answered within 10 s") +
                          (uses_oidc(question_.settings) ? ", or the OIDC token endpoint did not"
                                                         : ""),
                      "check kafka.bootstrap_servers, the brokers and the "
                      "network between",
                      {}};
      return false;
    }
  }
  facts_.cluster_id = cluster_id_of(client_->client(), 2 * kProbeStepMs).value_or("");
  facts_.mock = facts_.cluster_id.starts_with("mockCluster");
  facts_.redpanda = facts_.cluster_id.starts_with("redpanda.");
  return true;
}

void Probe::ask_producer_id() {
  const SteadyClock::time_point until = SteadyClock::now() + kAnswerPatience;
  while (!facts_.producer_id && !facts_.producer_id_fault && SteadyClock::now() < until) next();
  if (!facts_.producer_id && !facts_.producer_id_fault) {
    facts_.producer_id_fault = Error{ErrorKind::transient,
                                     "no broker gave a producer id within 5 s",
                                     "look at the brokers, then run outrider doctor again",
                                     {}};
  }
}

void Probe::choose_topics() {
  std::vector<std::string> names = question_.topics;
  for (const std::string& name : existing_) {
    if (std::find(names.begin(), names.end(), name) != names.end()) continue;
    // The relay's own topics may fit the route, but hold no events.
    if (name == question_.settings.delivery.position_topic) continue;
    if (name == question_.dead_letter_topic) continue;
    if (names.size() >= kProbedTopicsMax) {
      ++facts_.topics_left_out;
      continue;
    }
    names.push_back(name);
  }
  for (const std::string& name : names) facts_.topics.push_back({.name = name});
  if (names.empty() && !question_.sample.empty()) {
    facts_.topics.push_back({.name = question_.sample, .sample = true});
  }
  if (!question_.dead_letter_topic.empty()) {
    facts_.topics.push_back({.name = question_.dead_letter_topic, .use = TopicUse::dead_letters});
  }
  if (question_.positions) {
    facts_.topics.push_back(
        {.name = question_.settings.delivery.position_topic, .use = TopicUse::positions});
  }
}

void Probe::look_up(TopicFacts& topic) {
  const TopicHandle handle(rd_kafka_topic_new(client_->client(), topic.name.c_str(), nullptr));
  auto [code, metadata] =
      fetch_metadata(client_->client(), {handle.get()}, static_cast<int>(kAnswerPatience.count()));
  if (code == RD_KAFKA_RESP_ERR_NO_ERROR && metadata->topic_cnt == 1) {
    code = metadata->topics[0].err;
  }
  if (is_missing_topic(code)) return;
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) {
    topic.fault = kafka_error(code, "cannot look up " + quoted_topic(topic.name));
    return;
  }
  topic.exists = true;
  const rd_kafka_metadata_topic_t& found = metadata->topics[0];
  topic.partitions = found.partition_cnt;
  for (int i = 0; i < found.partition_cnt; ++i) {
    const auto& partition = found.partitions[i];
    topic.replicas =
        i == 0 ? partition.replica_cnt : std::min(topic.replicas, partition.replica_cnt);
    topic.in_sync = i == 0 ? partition.isr_cnt : std::min(topic.in_sync, partition.isr_cnt);
  }
}

EventHandle Probe::answer(rd_kafka_event_type_t type) {
  const SteadyClock::time_point until = SteadyClock::now() + 2 * kAnswerPatience;
  while (SteadyClock::now() < until) {
    EventHandle event = next();
    if (event != nullptr && rd_kafka_event_type(event.get()) == type) return event;
  }
  return nullptr;
}

void Probe::take_settings(const DescribedTopic& described) {
  const std::string_view name = described.name;
  const auto topic = std::find_if(facts_.topics.begin(), facts_.topics.end(),
                                  [&](const TopicFacts& each) { return each.name == name; });
  if (topic == facts_.topics.end()) return;
  const rd_kafka_resp_err_t code = described.code;
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) {
    topic->settings_fault =
        topic_admin_error(code, "cannot read the settings of " + quoted_topic(topic->name));
    return;
  }
  topic->settings_known = true;
  topic->message_bytes_max = described.limits.message_bytes_max;
  topic->in_sync_min = described.limits.in_sync_min;
  topic->compacts = described.limits.compacts.value_or(false);
}

void Probe::ask_settings() {
  std::vector<std::string> names;
  for (const TopicFacts& topic : facts_.topics) {
    if (topic.exists) names.push_back(topic.name);
  }
  if (names.empty()) return;
  request_topic_settings(request(), names);
  const EventHandle event = answer(RD_KAFKA_EVENT_DESCRIBECONFIGS_RESULT);
  if (event == nullptr || rd_kafka_event_error(event.get()) != RD_KAFKA_RESP_ERR_NO_ERROR) {
    const rd_kafka_resp_err_t code =
        event == nullptr ? RD_KAFKA_RESP_ERR__TIMED_OUT : rd_kafka_event_error(event.get());
    for (TopicFacts& topic : facts_.topics) {
      if (topic.exists) {
        topic.settings_fault =
            topic_admin_error(code, "cannot read the settings of " + quoted_topic(topic.name));
      }
    }
    return;
  }
  for (const DescribedTopic& described : described_topics(event.get())) take_settings(described);
}

void Probe::ask_creations() {
  if (std::ranges::all_of(facts_.topics, &TopicFacts::exists)) return;
  const ProducerSettings& settings = question_.settings;
  if (TopicCreation::heeds_defaults(settings.topics) && request_broker_defaults(request())) {
    const EventHandle event = answer(RD_KAFKA_EVENT_DESCRIBECONFIGS_RESULT);
    if (event != nullptr) facts_.defaults = broker_defaults(event.get());
  }
  Creations creations;
  for (TopicFacts& topic : facts_.topics) {
    const bool positions = topic.use == TopicUse::positions;
    if (topic.exists || topic.fault || !(positions || settings.topics.create)) continue;
    topic.creation_asked = true;
    const std::vector<TopicConfig> choices =
        positions ? position_topic_configs(settings, true) : std::vector{settings.topics};
    creations.try_emplace(topic.name, &topic, TopicCreation(choices, facts_.defaults));
  }
  while (!creations.empty()) creations = validate(creations);
}

/// Returns the topics for which the relay would go on with a lesser wish.
Probe::Creations Probe::validate(const Creations& creations) {
  std::vector<NewTopicHandle> wishes;
  for (const auto& [name, entry] : creations) {
    TopicFacts& topic = *entry.first;
    Result<NewTopicHandle> wish = make_new_topic(name, entry.second.wish());
    if (!wish) {
      topic.creation = prefixed(quoted_topic(name) + " cannot be created: ", wish.error());
      continue;
    }
    wishes.push_back(std::move(*wish));
    topic.creation = kafka_error(RD_KAFKA_RESP_ERR__TIMED_OUT,
                                 "cannot ask whether " + quoted_topic(name) + " could be created");
  }
  if (wishes.empty()) return {};
  request_topic_creation(request(), wishes, CreationMode::validate_only);
  const EventHandle event = answer(RD_KAFKA_EVENT_CREATETOPICS_RESULT);
  if (event == nullptr) return {};
  Creations again;
  for (const CreatedTopic& result : created_topics(event.get())) {
    const auto found = creations.find(result.name);
    if (found == creations.end()) continue;
    auto [topic, creation] = found->second;
    topic->creation.reset();
    if (result.code == RD_KAFKA_RESP_ERR_NO_ERROR ||
        result.code == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS) {
      continue;
    }
    if (creation.step_down(result)) {
      again.try_emplace(result.name, topic, std::move(creation));
      continue;
    }
    const auto& [name, code, reason] = creation.refusal();
    topic->creation = topic_admin_error(code, quoted_topic(name) + " cannot be created");
    if (reason != rd_kafka_err2str(code)) topic->creation->message += ": " + reason;
  }
  return again;
}

// Writing and reading --------------------------------------------------------------------------

Result<ProbeClient> make_refused_producer(const ProducerSettings& settings) {
  OUTRIDER_TRY(ConfHandle conf, make_producer_conf(settings));
  constexpr std::array<std::pair<const char*, const char*>, 8> kRefused = {{
      {"enable.gapless.guarantee", "false"},
      {"enable.idempotence", "false"},
      {"acks", "2"},  // No broker takes it (header).
      {"retries", "0"},
      {"message.timeout.ms", "5000"},
      {"compression.codec", "none"},
      {"linger.ms", "0"},
      {"client.id", "outrider-doctor"},
  }};
  for (const auto& [name, value] : kRefused) {
    OUTRIDER_TRY(set_property(conf.get(), name, value));
  }
  return ClientInstance::create(nullptr, std::move(conf), settings.oauth);
}

/// Nothing: the broker would let this user write.
std::optional<Error> write_fault(rd_kafka_resp_err_t code, const std::string& topic) {
  if (code == RD_KAFKA_RESP_ERR_INVALID_REQUIRED_ACKS || code == RD_KAFKA_RESP_ERR_NO_ERROR) {
    return std::nullopt;
  }
  return kafka_error(code, "cannot write to " + quoted_topic(topic));
}

void ask_writes(const KafkaQuestion& question, KafkaFacts& facts) {
  Result<ProbeClient> made = make_refused_producer(question.settings);
  if (!made) return;
  const ProbeClient client = std::move(*made);
  std::vector<TopicHandle> handles;
  std::size_t open = 0;
  for (TopicFacts& topic : facts.topics) {
    if (!topic.exists) continue;
    handles.emplace_back(rd_kafka_topic_new(client->client(), topic.name.c_str(), nullptr));
    topic.write_asked = true;
    topic.write =
        kafka_error(RD_KAFKA_RESP_ERR__TIMED_OUT, "cannot write to " + quoted_topic(topic.name));
    if (rd_kafka_produce(handles.back().get(), kPositionPartition, RD_KAFKA_MSG_F_COPY, nullptr, 0,
                         kProbeKey, sizeof(kProbeKey) - 1, &topic) == 0) {
      ++open;
    } else {
      topic.write = write_fault(rd_kafka_last_error(), topic.name);
    }
  }
  const SteadyClock::time_point until = SteadyClock::now() + 2 * kAnswerPatience;
  while (open > 0 && SteadyClock::now() < until) {
    const EventHandle event = client->poll(kProbeStepMs);
    if (event == nullptr || rd_kafka_event_type(event.get()) != RD_KAFKA_EVENT_DR) continue;
    while (const rd_kafka_message_t* message = rd_kafka_event_message_next(event.get())) {
      auto* topic = static_cast<TopicFacts*>(message->_private);
      topic->write = write_fault(message->err, topic->name);
      --open;
    }
  }
}

std::optional<Error> read_fault(const ProducerSettings& settings, const std::string& topic) {
  Result<ConfHandle> conf = make_reader_conf(settings);
  if (!conf) return std::move(conf).error();
  Result<ProbeClient> made =
      ClientInstance::create(nullptr, std::move(*conf), settings.oauth, RD_KAFKA_CONSUMER);
  if (!made) return std::move(made).error();
  const ProbeClient client = std::move(*made);
  const TopicHandle handle(rd_kafka_topic_new(client->client(), topic.c_str(), nullptr));
  const std::string what = "cannot read " + quoted_topic(topic);
  if (rd_kafka_consume_start(handle.get(), kPositionPartition, 0) != 0) {
    return kafka_error(rd_kafka_last_error(), what);
  }
  std::optional<Error> fault = kafka_error(RD_KAFKA_RESP_ERR__TIMED_OUT, what);
  const SteadyClock::time_point until = SteadyClock::now() + kAnswerPatience;
  while (SteadyClock::now() < until) {
    rd_kafka_message_t* message = rd_kafka_consume(handle.get(), kPositionPartition, kProbeStepMs);
    if (message == nullptr) continue;
    const rd_kafka_resp_err_t code = message->err;
    rd_kafka_message_destroy(message);
    fault.reset();
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR && code != RD_KAFKA_RESP_ERR__PARTITION_EOF) {
      fault = kafka_error(code, what);
    }
    break;
  }
  static_cast<void>(rd_kafka_consume_stop(handle.get(), kPositionPartition));
  return fault;
}

Result<std::optional<StoredPosition>> read_checkpoint(const KafkaQuestion& question) {
  const PositionSearch own(question.slot, question.settings.source_name);
  OUTRIDER_TRY(const auto search, read_position(question.settings, own, kCheckpointReadLimit));
  return search.checkpoint();
}

KafkaFacts probe_once(const KafkaQuestion& question) {
  KafkaFacts facts;
  Result<ConfHandle> conf = make_producer_conf(question.settings);
  if (!conf) {
    facts.unreachable = std::move(conf).error();
    return facts;
  }
  static_cast<void>(set_property(conf->get(), "statistics.interval.ms", "200"));
  facts.client_message_bytes_max = get_number(conf->get(), "message.max.bytes");
  facts.compression = get_property(conf->get(), "compression.codec");
  Result<ProbeClient> client =
      ClientInstance::create(nullptr, std::move(*conf), question.settings.oauth);
  if (!client) {
    facts.unreachable = std::move(client).error();
    return facts;
  }
  Probe probe(question, std::move(*client), facts);
  if (!probe.reach()) return facts;
  probe.ask_producer_id();
  probe.choose_topics();
  for (TopicFacts& topic : facts.topics) probe.look_up(topic);
  probe.ask_settings();
  probe.ask_creations();
  if (facts.mock) return facts;
  if (!facts.redpanda) ask_writes(question, facts);
  for (TopicFacts& topic : facts.topics) {
    if (topic.use != TopicUse::positions || !topic.exists) continue;
    topic.read = read_fault(question.settings, topic.name);
    if (!topic.read && !question.slot.system_id.empty()) {
      facts.checkpoint = read_checkpoint(question);
    }
  }
  return facts;
}

/// A fault that the relay would wait out, such as a leader election.
bool may_pass(const KafkaFacts& facts) {
  const auto passing = [](const std::optional<Error>& fault) {
    return fault && fault->kind == ErrorKind::transient;
  };
  return passing(facts.producer_id_fault) ||
         (!facts.checkpoint && passing(facts.checkpoint.error())) ||
         std::ranges::any_of(facts.topics, [&passing](const TopicFacts& topic) {
           return passing(topic.fault) || passing(topic.creation) || passing(topic.write) ||
                  passing(topic.read) || passing(topic.settings_fault);
         });
}

}  // namespace

KafkaFacts probe_kafka(const KafkaQuestion& question) {
  const SteadyClock::time_point until = SteadyClock::now() + kPassingPatience;
  KafkaFacts facts = probe_once(question);
  for (milliseconds pause = kFirstPause; may_pass(facts) && SteadyClock::now() + pause < until;
       pause *= 2) {
    static_cast<void>(::poll(nullptr, 0, static_cast<int>(pause.count())));
    facts = probe_once(question);
  }
  return facts;
}

}  // namespace outrider
