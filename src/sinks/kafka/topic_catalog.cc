#include "sinks/kafka/topic_catalog.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <span>
#include <utility>

#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/client/errors.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

constexpr int kRequestTimeoutMs = 5'000;
constexpr milliseconds kFirstDelay{1'000};
constexpr milliseconds kCreatedDelay{25};
constexpr milliseconds kDelayMax{5'000};
/// A try to write to a forbidden topic costs a producer, so they get rarer.
constexpr milliseconds kDenialFirst{1'000};
constexpr milliseconds kDenialMax{15'000};
/// A service that never tells its defaults must still get its topics.
constexpr int kDefaultsTriesMax = 3;
/// So long an answer may take before it is called trouble.
constexpr milliseconds kPatience{2'000};
/// So often the cluster is searched for a name that rules a missing topic out.
constexpr std::chrono::seconds kCollisionSearchEvery{15};
/// After an outage this long the client may forget a topic, so no record goes before it is found.
constexpr milliseconds kPartitionsKept = kMetadataKept - std::chrono::minutes(10);

TopicPartitions read_partitions(const rd_kafka_metadata_topic_t& topic) {
  TopicPartitions partitions{topic.partition_cnt, {}};
  partitions.leaders.resize(static_cast<std::size_t>(topic.partition_cnt), -1);
  for (int i = 0; i < topic.partition_cnt; ++i) {
    const rd_kafka_metadata_partition_t& partition = topic.partitions[i];
    if (partition.leader >= 0 && partition.id >= 0 && partition.id < partitions.count) {
      partitions.with_leader.push_back(partition.id);
      partitions.leaders[static_cast<std::size_t>(partition.id)] = partition.leader;
    }
  }
  return partitions;
}

rd_kafka_resp_err_t description_code(rd_kafka_event_t* event, std::string_view topic) {
  for (const DescribedTopic& described : described_topics(event)) {
    if (topic == described.name) {
      return described.code;
    }
  }
  const rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  return code == RD_KAFKA_RESP_ERR_NO_ERROR ? RD_KAFKA_RESP_ERR__BAD_MSG : code;
}

/// From a broker's "Topic 'a_b' collides with existing topic: a.b"; empty for any other refusal.
std::string_view collision_in(std::string_view refusal) {
  const std::size_t at = refusal.find(": ", refusal.find(" collides with existing topic"));
  return at == std::string_view::npos ? std::string_view() : refusal.substr(at + 2);
}

// Only the cluster knows which of two such names is the real one.
Error collision_error(std::string_view name, std::string_view other) {
  return {ErrorKind::poison,
          fmt::format("{} differs from {} only by '.' and '_', which no broker allows",
                      quoted_topic(name), quoted_topic(other)),
          "spell the value of the route column as the existing topic does",
          rd_kafka_err2name(RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION)};
}

Error creation_refused(std::string_view name, std::size_t topics_max) {
  return {ErrorKind::poison,
          fmt::format("{} is not created: route.topics_max allows {}, and so many were",
                      quoted_topic(name), topics_max),
          "raise route.topics_max if so many topics are meant, else correct the route column's "
          "values",
          "TOO_MANY_TOPICS"};
}

std::string creation_news(std::string_view name, const TopicCreation& creation) {
  const std::string& refusal = creation.refusal().reason;
  return fmt::format("created {}{}{}", quoted_topic(name),
                     refusal.empty() ? "" : " with fewer replicas or settings, as Kafka said: ",
                     refusal);
}

// Whether a broker that denies a described topic may merely lag. That does not last, whereas Kafka
// before 2.0 describes every topic that it is asked about.
bool may_lag(std::optional<MonoTime>& denied_since, MonoTime now) {
  constexpr std::chrono::seconds kLagMax{10};
  if (!denied_since) denied_since = now;
  return now - *denied_since < kLagMax;
}

}  // namespace

TopicCatalog::TopicCatalog(std::vector<TopicConfig> configs, LogFunction log,
                           std::uintptr_t questions)
    : configs_(std::move(configs)), log_(std::move(log)), questions_(questions) {}

void TopicCatalog::attach(rd_kafka_t* client, rd_kafka_queue_t* queue) {
  client_ = client;
  queue_ = queue;
  const std::string servers = get_property(rd_kafka_conf(client), "bootstrap.servers");
  if (std::exchange(servers_, servers) != servers) {
    topics_.clear();
    topics_used_ = partitions_used_ = 0;
  }
  found_alone_ = topics_used_;
}

void TopicCatalog::detach() {
  probe_.reset();
  listing_ = {};
  for (auto& [name, topic] : topics_) {
    Topic fresh;
    fresh.limits = std::move(topic.limits);
    fresh.settings_known = topic.settings_known;
    fresh.seen_partitions = topic.seen_partitions;
    fresh.doubted_since = topic.doubted_since;
    topic = std::move(fresh);
  }
  wanted_.clear();
  asked_.reset();
  defaults_.reset();
  failure_.reset();
  client_ = nullptr;
  queue_ = nullptr;
}

TopicCatalog::Topic& TopicCatalog::entry_of(std::string_view name) {
  if (const auto place = topics_.find(name); place != topics_.end()) return place->second;
  if (++names_added_ % kTopicsBetweenSweeps == 0) {
    std::erase_if(topics_, [this](const auto& entry) {
      const auto& [other, topic] = entry;
      const bool found = topic.answered_at != MonoTime{} || topic.seen_partitions > 0;
      const bool awaited =
          other == wanted_ || other == probed_ || (asked_ && other == asked_->topic);
      const bool described_ahead = topic.settings_known && !topic.limits.settings_denied;
      return !found && !awaited && !described_ahead;
    });
  }
  return topics_.emplace(name, Topic{}).first->second;
}

Result<rd_kafka_topic_t*> TopicCatalog::use(std::string_view topic, Now now, bool connected) {
  Topic& known = entry_of(topic);
  if (known.waiting_since == MonoTime{}) known.waiting_since = now.mono;
  const auto denial = denied_.find(topic);
  if (denial != denied_.end() && now.mono < denial->second.until) {
    if (wanted_ != topic) wanted_ = topic;
    return fail(denial->second.error);
  }
  if (known.state == State::ready && now.mono - known.answered_at > kPartitionsKept) {
    known.state = State::probing;
  }
  if (known.state != State::ready) {
    // Nobody waits for such a topic, so it is asked about only when another row names it.
    if (known.fault && known.fault->kind == ErrorKind::poison) {
      if (now.mono < known.due) return fail(*known.fault);
      known.fault.reset();
      known.waiting_since = now.mono;
    }
    if (wanted_ != topic) wanted_ = topic;
    drive(now, connected);
  }
  if (known.state != State::ready) {
    if (known.fault) return fail(*known.fault);
    return nullptr;
  }
  wanted_.clear();
  return known.handle.get();
}

void TopicCatalog::deny(std::string_view topic, const Error& error, Now now) {
  Denial& denial = denied_.try_emplace(std::string(topic)).first->second;
  // The records of one batch tell one story.
  if (denial.until > now.mono) return;
  denial.error = error;
  denial.delay = std::clamp(denial.delay * 2, kDenialFirst, kDenialMax);
  denial.until = now.mono + denial.delay;
}

void TopicCatalog::allow(std::string_view topic) {
  const auto place = denied_.find(topic);
  if (place != denied_.end()) denied_.erase(place);
}

void TopicCatalog::forget_faults() {
  denied_.clear();
  for (auto& [name, topic] : topics_) {
    if (std::exchange(topic.fault, std::nullopt)) topic.due = {};
  }
}

void TopicCatalog::forget_settings(std::string_view topic) {
  const auto place = topics_.find(topic);
  if (place != topics_.end()) place->second.settings_known = false;
}

void TopicCatalog::drive(Now now, bool connected) {
  if (probe_) {
    if (const auto answer = probe_->poll(now.mono)) {
      take_probe(*answer, now);
      probe_.reset();
    }
  }
  if (listing_.poll(now.mono)) list_from_ = listing_.answered() ? kListFromTopics : 2 * list_from_;
  if (client_ == nullptr || wanted_.empty()) return;
  const std::string name = wanted_;
  Topic& topic = topics_.find(name)->second;
  if (topic.state == State::ready) {  // Denied for a while, and that may be over.
    const auto denial = denied_.find(name);
    if (denial == denied_.end() || denial->second.until <= now.mono) wanted_.clear();
    return;
  }
  connected_ = connected;
  if (connected && !listing_.pending()) look_up(name, topic, now);
}

void TopicCatalog::look_up(const std::string& name, Topic& topic, Now now) {
  if (topic.state == State::listing) {
    if (listing_.find(name) == nullptr) return wait_for_topic(name, topic, now);
    topic.state = State::unchecked;  // The broker that denied it lags.
  }
  // The question about another topic may have replaced this one's.
  const bool awaits_answer = topic.state == State::describing || topic.state == State::creating;
  if (awaits_answer && (!asked_ || asked_->topic != name)) topic.state = State::unchecked;
  const bool unanswered = asked_ && now.mono >= asked_->patient_until;
  if (topic.state == State::unchecked && topic.due <= now.mono) {
    if (found_alone_ >= list_from_ && TopicListing::fills_cache()) {
      found_alone_ = 0;
      return listing_.ask(client_, now.mono);
    }
    topic.just_asked = !topic.settings_known;
    if (topic.settings_known || unanswered) {
      topic.state = State::probing;
    } else if (!asked_) {
      describe(name, now);
      topic.state = State::describing;
    }
  } else if (topic.state == State::describing && unanswered) {
    topic.state = State::probing;
  }
  if (topic.state == State::probing && !probe_) probe(name, topic, now);
}

void TopicCatalog::probe(const std::string& name, Topic& topic, Now now) {
  const bool first = topic.handle == nullptr && !topic.created && !topic.missing;
  topic.handle.reset(rd_kafka_topic_new(client_, name.c_str(), nullptr));
  const rd_kafka_metadata_topic_t* listed =
      first && TopicListing::fills_cache() ? listing_.find(name) : nullptr;
  if (listed != nullptr && believe(topic, listed->partition_cnt, now.mono)) {
    return found(name, topic, *listed, now);
  }
  if (first) ++found_alone_;
  probed_ = name;
  probe_ = request_metadata(client_, {topic.handle.get()}, milliseconds(topic.probe_timeout_ms),
                            now.mono);
}

AdminRequest TopicCatalog::ask(const std::string& name, Now now) {
  asked_ = Question{++questions_, name, now.mono + kDescribePatience};
  // A number, so that an answer to an older question is told from this one's.
  return {client_, queue_, milliseconds(kRequestTimeoutMs), asked_->number};
}

// The topic, and listed ones that rows will probably name too: those that follow it in the alphabet
// and begin like all topics so far.
std::vector<std::string> TopicCatalog::described_with(const std::string& name) {
  std::vector<std::string> names{name};
  const TopicListing::Topics& listed = listing_.topics();
  auto next = listed.find(name);
  if (next == listed.end() || !prefix_ || topics_used_ < kListFromTopics) return names;
  while (names.size() < described_together_ && topics_.size() < kTopicsAheadMax) {
    if (++next == listed.end()) next = listed.begin();
    const std::string_view other = next->first;
    if (other == name) break;
    if (!other.starts_with(*prefix_) || other.starts_with("__")) continue;
    if (!topics_.try_emplace(std::string(other)).first->second.settings_known) {
      names.emplace_back(other);
    }
  }
  return names;
}

void TopicCatalog::describe(const std::string& name, Now now) {
  const AdminRequest request = ask(name, now);
  const std::vector<std::string> names = described_with(name);
  // A long answer takes its time, and all its topics would go without their limits meanwhile.
  if (names.size() > 1) asked_->patient_until = now.mono + milliseconds(kRequestTimeoutMs);
  request_topic_settings(request, names);
}

void TopicCatalog::create(const std::string& name, Topic& topic, Now now) {
  if (!defaults_ && TopicCreation::heeds_defaults(configs_.front())) {
    if (request_broker_defaults(ask(name, now))) {
      asked_->of_defaults = true;
      topic.state = State::creating;
      return;
    }
    asked_.reset();
  }
  creation_.emplace(configs_, defaults_.value_or(BrokerDefaults{}));
  request_wish(name, topic, now);
}

bool TopicCatalog::take_defaults(rd_kafka_event_t* event, Now now) {
  const std::string name = asked_->topic;
  asked_.reset();
  const rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  const bool answered =
      code == RD_KAFKA_RESP_ERR_NO_ERROR || code == RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE;
  Topic& topic = topics_.find(name)->second;
  if (answered || ++unanswered_defaults_ >= kDefaultsTriesMax) {
    unanswered_defaults_ = 0;
    defaults_ = broker_defaults(event);
    create(name, topic, now);
  } else {
    ask_again(topic, kFirstDelay, now);
  }
  return answered;
}

void TopicCatalog::request_wish(const std::string& name, Topic& topic, Now now) {
  const Result<NewTopicHandle> wish = make_new_topic(name, creation_->wish());
  if (!wish) {
    topic.fault = wish.error();
    topic.fault->message.insert(0, "cannot create " + quoted_topic(name) + ": ");
    ask_again(topic, kFirstDelay, now);
    return;
  }
  request_topic_creation(ask(name, now), {&*wish, 1}, CreationMode::create);
  topic.state = State::creating;
}

bool TopicCatalog::take_answer(rd_kafka_event_t* event, Now now) {
  const rd_kafka_event_type_t type = rd_kafka_event_type(event);
  const bool description = type == RD_KAFKA_EVENT_DESCRIBECONFIGS_RESULT;
  if (!description && type != RD_KAFKA_EVENT_CREATETOPICS_RESULT) return false;
  const auto number = reinterpret_cast<std::uintptr_t>(rd_kafka_event_opaque(event));
  if (description) take_settings(event);
  if (!asked_ || asked_->number != number) {
    return rd_kafka_event_error(event) == RD_KAFKA_RESP_ERR_NO_ERROR;
  }
  if (asked_->of_defaults) return take_defaults(event, now);
  if (description) return take_description(event, now);
  take_creation(event, now);
  return rd_kafka_event_error(event) == RD_KAFKA_RESP_ERR_NO_ERROR;
}

bool TopicCatalog::take_description(rd_kafka_event_t* event, Now now) {
  const std::string name = asked_->topic;
  asked_.reset();
  const rd_kafka_resp_err_t whole = rd_kafka_event_error(event);
  described_together_ = whole == RD_KAFKA_RESP_ERR_NO_ERROR
                            ? std::min(2 * described_together_, kDescribedTogetherMax)
                            : 1;
  // Not supported is known only after a connect.
  const bool unsupported = whole == RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE;
  Topic& topic = topics_.find(name)->second;
  if (topic.state == State::describing) {
    if (topic.settings_known || unsupported) {
      topic.state = State::probing;
    } else if (is_missing_topic(description_code(event, name))) {
      not_found(name, topic, now);
    } else {
      if (whole == RD_KAFKA_RESP_ERR_NO_ERROR) {
        note_passing(topic, send_error(description_code(event, name), name, true), now);
      }
      ask_again(topic, kFirstDelay, now);
    }
  }
  return whole == RD_KAFKA_RESP_ERR_NO_ERROR || unsupported;
}

// Also of topics that were found by other means meanwhile, or that no row has named yet.
void TopicCatalog::take_settings(rd_kafka_event_t* event) {
  for (const DescribedTopic& described : described_topics(event)) {
    const auto place = topics_.find(described.name);
    if (place == topics_.end()) continue;
    Topic& topic = place->second;
    const rd_kafka_resp_err_t code = described.code;
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) {
      TopicPartitions partitions = std::move(topic.limits.partitions);
      topic.limits = described.limits;
      topic.limits.partitions = std::move(partitions);
      topic.described = topic.settings_known = true;
    } else if (topic_admin_error(code, {}).kind == ErrorKind::configuration) {
      topic.limits.settings_denied = code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
      topic.settings_known = true;
    }
  }
}

void TopicCatalog::take_creation(rd_kafka_event_t* event, Now now) {
  const std::string name = asked_->topic;
  asked_.reset();
  Topic& topic = topics_.find(name)->second;
  rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  const bool whole = code != RD_KAFKA_RESP_ERR_NO_ERROR;
  std::string text = whole ? rd_kafka_event_error_string(event) : "";
  if (const std::vector<CreatedTopic> results = created_topics(event); results.size() == 1) {
    code = results[0].code;
    text = results[0].reason;
  }
  if (code == RD_KAFKA_RESP_ERR_NO_ERROR || code == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS) {
    topic.created = true;
    topic.missing = false;
    topic.fault.reset();
    topic.delay = milliseconds(0);
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) log_(LogLevel::info, creation_news(name, *creation_));
    created_.insert(name);
    ask_again(topic, kCreatedDelay, now);
    return;
  }
  if (const std::string_view other = collision_in(text); !other.empty()) {
    return rule_out(name, topic, collision_error(name, other), now);
  }
  if (creation_->step_down({name, code, text})) return request_wish(name, topic, now);
  code = creation_->refusal().code;
  text = creation_->refusal().reason;
  Error error = topic_admin_error(code, "cannot create " + quoted_topic(name));
  if (!text.empty()) error.message = "cannot create " + quoted_topic(name) + ": " + text;
  if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
      code == RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED) {
    error.hint = "grant the relay's Kafka user CREATE on the topic, or create the topic by hand";
  }
  if (error.kind != ErrorKind::configuration) {
    log_(LogLevel::error, outrider::describe(error));
    if (!whole) note_passing(topic, std::move(error), now);
  } else {
    blame(topic, std::move(error));
  }
  ask_again(topic, kFirstDelay, now);
}

void TopicCatalog::take_probe(const MetadataAnswer& answer, Now now) {
  const std::string& name = probed_;
  Topic& topic = topics_.find(name)->second;
  const bool described = std::exchange(topic.described, false);
  const bool answered = answer.metadata != nullptr && answer.metadata->topic_cnt == 1;
  const rd_kafka_resp_err_t code = answered ? answer.metadata->topics[0].err : answer.code;
  if (code == RD_KAFKA_RESP_ERR__TIMED_OUT) {
    topic.probe_timeout_ms = std::min(topic.probe_timeout_ms * 2, kProbeTimeoutMaxMs);
    topic.described = described;
  } else if (answered && code == RD_KAFKA_RESP_ERR_NO_ERROR &&
             answer.metadata->topics[0].partition_cnt > 0) {
    if (!believe(topic, answer.metadata->topics[0].partition_cnt, now.mono)) {
      return ask_again(topic, kCreatedDelay, now);
    }
    if (topic.just_asked) topic.limits_read_at = now.mono;
    found(name, topic, answer.metadata->topics[0], now);
  } else if (is_missing_topic(code) && !(described && may_lag(topic.denied_since, now.mono))) {
    not_found(name, topic, now);
  } else if (kafka_error(code, {}).kind == ErrorKind::transient) {
    if (answered && is_broker_answer(code)) note_passing(topic, send_error(code, name, true), now);
    ask_again(topic, kCreatedDelay, now);
  } else {
    Error error = kafka_error(code, "cannot use " + quoted_topic(name));
    const bool of_topic = answered && code != RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED;
    if (error.kind == ErrorKind::configuration) {
      if (of_topic) {
        blame(topic, std::move(error));
      } else {
        failure_ = std::move(error);
      }
    }
    ask_again(topic, kFirstDelay, now);
  }
}

const rd_kafka_topic_t* TopicCatalog::update(const rd_kafka_metadata_topic_t& metadata,
                                             MonoTime now) {
  const auto place = topics_.find(metadata.topic);
  if (place == topics_.end()) return nullptr;
  Topic& topic = place->second;
  if (topic.handle == nullptr || !believe(topic, metadata.partition_cnt, now)) return nullptr;
  if (topic.state == State::ready) {
    topic.limits.partitions = read_partitions(metadata);
    topic.answered_at = now;
    if (metadata.partition_cnt == 0) {
      topic.state = State::unchecked;
      topic.settings_known = false;
    }
  }
  return topic.handle.get();
}

// Whether an answer that gives the topic so many partitions holds.
bool TopicCatalog::believe(Topic& topic, std::int32_t partitions, MonoTime now) {
  if (partitions < topic.seen_partitions) {
    if (!topic.doubted_since) topic.doubted_since = now;
    if (now - *topic.doubted_since < kGoneAfter) return false;
  }
  if (topic.seen_partitions > 0) --topics_used_;
  if (partitions > 0) ++topics_used_;
  partitions_used_ -= static_cast<std::size_t>(topic.seen_partitions);
  partitions_used_ += static_cast<std::size_t>(partitions);
  topic.seen_partitions = partitions;
  topic.doubted_since.reset();
  return true;
}

bool TopicCatalog::unsettled() const {
  return std::ranges::any_of(topics_, [](const auto& topic) {
    const TopicPartitions& partitions = topic.second.limits.partitions;
    return topic.second.state == State::ready &&
           (topic.second.doubted_since || std::ssize(partitions.with_leader) < partitions.count);
  });
}

void TopicCatalog::blame(Topic& topic, Error error) {
  if (!topic.fault || topic.fault->message != error.message) {
    log_(LogLevel::error, outrider::describe(error));
  }
  topic.fault = std::move(error);
}

void TopicCatalog::note_passing(Topic& topic, Error error, Now now) {
  if (!topic.passing_error) topic.erring_since = now.mono;
  error.kind = ErrorKind::transient;
  topic.passing_error = std::move(error);
}

Trouble TopicCatalog::lasting_error(std::string_view topic, Now now) const {
  const auto place = topics_.find(topic);
  if (place == topics_.end() || now.mono - place->second.erring_since < kPatience) return {};
  return place->second.passing_error;
}

void TopicCatalog::found(const std::string& name, Topic& topic,
                         const rd_kafka_metadata_topic_t& metadata, Now now) {
  if (!prefix_) prefix_ = name;
  prefix_->erase(std::ranges::mismatch(*prefix_, name).in1, prefix_->end());
  topic.limits.partitions = read_partitions(metadata);
  topic.answered_at = now.mono;
  topic.described = topic.just_asked = false;
  topic.denied_since.reset();
  if (topic.missing) log_(LogLevel::info, quoted_topic(name) + " exists now");
  topic.missing = false;
  topic.fault.reset();
  topic.passing_error.reset();
  topic.created = false;
  topic.delay = milliseconds(0);
  topic.state = State::ready;
  if (wanted_ == name && !denied_.contains(name)) wanted_.clear();
}

void TopicCatalog::not_found(const std::string& name, Topic& topic, Now now) {
  if (topic.created || !believe(topic, 0, now.mono)) {
    ask_again(topic, kCreatedDelay, now);
    return;
  }
  if (configs_.front().create) {
    // The route counts a topic only once it takes a record, which a created one may never do.
    if (created_.size() >= created_max_ && !created_.contains(name)) {
      return rule_out(name, topic, creation_refused(name, created_max_), now);
    }
    if (!topic.missing) log_(LogLevel::info, quoted_topic(name) + " does not exist; creating it");
    topic.missing = true;
    return create(name, topic, now);
  }
  const bool may_collide = name.find_first_of("._") != std::string::npos;
  if (may_collide && !listing_.asked_within(kCollisionSearchEvery, now.mono)) {
    listing_.ask(client_, now.mono);
  }
  if (!listing_.pending()) return wait_for_topic(name, topic, now);
  topic.state = State::listing;
}

void TopicCatalog::rule_out(const std::string& name, Topic& topic, Error error, Now now) {
  topic.missing = false;
  topic.fault = std::move(error);
  ask_again(topic, kFirstDelay, now);
  if (wanted_ == name) wanted_.clear();
}

void TopicCatalog::wait_for_topic(const std::string& name, Topic& topic, Now now) {
  if (const std::string_view other = listing_.collision(name); !other.empty()) {
    return rule_out(name, topic, collision_error(name, other), now);
  }
  if (!topic.missing) {
    log_(LogLevel::warn, quoted_topic(name) + " does not exist; waiting until it does");
  }
  topic.missing = true;
  topic.fault = Error{ErrorKind::configuration, quoted_topic(name) + " does not exist",
                      "create it, or set kafka.topics.create: true to have it created",
                      rd_kafka_err2name(RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)};
  ask_again(topic, kFirstDelay, now);
}

void TopicCatalog::ask_again(Topic& topic, milliseconds first, Now now) {
  topic.delay = std::min(kDelayMax, topic.delay == milliseconds(0) ? first : topic.delay * 3 / 2);
  topic.state = State::unchecked;
  topic.settings_known = false;
  topic.due = now.mono + topic.delay;
}

const TopicLimits* TopicCatalog::limits(std::string_view topic) const {
  const auto place = topics_.find(topic);
  if (place == topics_.end() || place->second.state != State::ready) return nullptr;
  return &place->second.limits;
}

const rd_kafka_topic_t* TopicCatalog::handle(std::string_view topic) const {
  const auto place = topics_.find(topic);
  return place == topics_.end() ? nullptr : place->second.handle.get();
}

bool TopicCatalog::look_again(std::string_view topic, Now now) {
  return look_again(topic, kLimitsFresh, now);
}

bool TopicCatalog::look_again(std::string_view topic, milliseconds age, Now now) {
  const auto place = topics_.find(topic);
  if (place == topics_.end() || place->second.state != State::ready) return false;
  if (now.mono - place->second.limits_read_at < age) return false;
  place->second.state = State::unchecked;
  place->second.settings_known = false;
  place->second.due = place->second.waiting_since = now.mono;
  place->second.delay = milliseconds(0);
  wanted_ = topic;
  return true;
}

Trouble TopicCatalog::trouble(Now now) const {
  if (failure_) return failure_;
  if (wanted_.empty()) return {};
  const auto denial = denied_.find(wanted_);
  if (denial != denied_.end()) return denial->second.error;
  const Topic& topic = topics_.find(wanted_)->second;
  if (topic.fault) return topic.fault;
  if (topic.missing) return transient(quoted_topic(wanted_) + " is being created");
  if (now.mono - topic.waiting_since < kPatience) return {};
  return transient("waiting for the brokers' answer about " + quoted_topic(wanted_));
}

std::optional<MonoTime> TopicCatalog::deadline() const {
  if (probe_ || listing_.pending()) {
    return earliest(listing_.deadline(), probe_ ? std::optional(probe_->deadline()) : std::nullopt);
  }
  if (wanted_.empty()) return std::nullopt;
  const Topic& topic = topics_.find(wanted_)->second;
  const auto denial = denied_.find(wanted_);
  if (topic.state == State::ready) {
    return denial == denied_.end() ? std::nullopt : std::optional(denial->second.until);
  }
  if (topic.state == State::creating || !connected_) return std::nullopt;
  const bool asks = topic.state != State::probing && topic.state != State::listing;
  if (!asked_ || !asks || topic.settings_known) return topic.due;
  return std::max(topic.due, asked_->patient_until);
}

}  // namespace outrider
