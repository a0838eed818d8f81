// TopicCatalog: what is known about each topic, and the questions that find it out.
//
// Before a topic's first record the broker is asked for its settings (DescribeConfigs) and its
// partitions (Metadata); the second stands in where the first is not allowed, not known or not
// answered in time. A missing topic is created if that is configured, else asked for again every 1
// to 5 s. The relay holds the row meanwhile, so the next topic is unknown: after kListFromTopics
// look-ups the cluster's topics are listed, and those named like ours are described together.
// Settings outlive the client. Nothing is asked while no broker is connected: for a question that
// waits the library tries to connect thousands of times a second.
//
// What is wrong with one topic is that topic's fault and asked about again; a refusal that concerns
// the whole cluster is failure(). A topic that a broker let us find but not write to is left alone
// for a while (deny()). Owns topic handles of the attached client. Bounded by the topics that
// exist, and kTopicsBetweenSweeps others. Thread: loop.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "config/config.h"
#include "sinks/kafka/client/admin_requests.h"
#include "sinks/kafka/client/handles.h"
#include "sinks/kafka/client/metadata_request.h"
#include "sinks/kafka/client/topic_listing.h"
#include "sinks/kafka/producer.h"
#include "sinks/kafka/topic_creation.h"

namespace outrider {

/// Of the first try and of the last: a slow link is only known by trying.
constexpr int kProbeTimeoutFirstMs = 500;
constexpr int kProbeTimeoutMaxMs = 4'000;
constexpr std::chrono::milliseconds kDescribePatience{500};
/// So long a topic's settings are relied on to refuse a record: somebody may have changed them.
constexpr std::chrono::milliseconds kLimitsFresh{2'000};

/// So long brokers must deny a topic or partition that was seen: one of them may only lag.
constexpr std::chrono::milliseconds kGoneAfter{3'000};

constexpr std::size_t kDescribedTogetherMax = 100;
/// With so many topics known, no more are described before a row needs them.
constexpr std::size_t kTopicsAheadMax = 20'000;

/// After so many new names, those that were never found are forgotten: rows can name any number.
constexpr std::size_t kTopicsBetweenSweeps = 256;

/// A second catalog on the same queue numbers its questions from here.
constexpr std::uintptr_t kSecondCatalogQuestions = std::uintptr_t{1} << 48;

class TopicCatalog {
 public:
  /// `configs` are the choices of TopicCreation.
  TopicCatalog(std::vector<TopicConfig> configs, LogFunction log, std::uintptr_t questions = 0);

  /// No more than so many different topics are created.
  void limit_creation(std::size_t topics_max) { created_max_ = topics_max; }

  /// Work with this client from now on; the partitions of all topics are looked up again.
  void attach(rd_kafka_t* client, rd_kafka_queue_t* queue);
  /// Give up all handles; before the client is destroyed.
  void detach();

  /// The topic's handle; nullptr while nothing is known; the topic's fault while the last answer
  /// named one. That is of kind configuration, or poison where an existing topic rules the name
  /// out. `connected`: a broker answers at the moment.
  Result<rd_kafka_topic_t*> use(std::string_view topic, Now now, bool connected);

  /// A broker refused a record because of its topic: nothing more for a while.
  void deny(std::string_view topic, const Error& error, Now now);
  /// A broker took a record of the topic.
  void allow(std::string_view topic);
  /// The next record for a missing or forbidden topic waits for a new answer of the broker.
  void forget_faults();
  bool denies() const { return !denied_.empty(); }

  /// A broker refused records of the topic, so the next client reads its settings again.
  void forget_settings(std::string_view topic);

  /// Ask what is due.
  void drive(Now now, bool connected);

  /// Take an answer; true if a broker gave it.
  bool take_answer(rd_kafka_event_t* event, Now now);

  const TopicLimits* limits(std::string_view topic) const;
  /// Returns the handle of a topic that use() has given.
  const rd_kafka_topic_t* handle(std::string_view topic) const;
  /// Returns the error with which brokers have answered about this topic for some seconds, if it is
  /// of a kind that usually passes.
  Trouble lasting_error(std::string_view topic, Now now) const;

  /// A record is to be refused by what limits() says: true if that is too old to be relied on. Then
  /// the topic is looked up again, and use() gives nothing until that is answered.
  bool look_again(std::string_view topic, Now now);
  /// The same, if the settings were read at least so long ago.
  bool look_again(std::string_view topic, std::chrono::milliseconds age, Now now);

  /// Take newer metadata of a topic in use and return its handle; null for any other topic, and
  /// while the answer is doubted. One that has no partitions any more is looked up again before its
  /// next record.
  const rd_kafka_topic_t* update(const rd_kafka_metadata_topic_t& metadata, MonoTime now);
  /// Some partition of a topic in use had no leader, or was denied, when last seen.
  bool unsettled() const;

  /// The topics that rows have gone to, through any client, and their partitions.
  std::size_t topics_used() const { return topics_used_; }
  std::size_t partitions_used() const { return partitions_used_; }

  /// A broker's refusal that only people can resolve, whatever the topic.
  const std::optional<Error>& failure() const { return failure_; }

  /// "topic "x" does not exist …", empty if no topic is waited for or at fault.
  Trouble trouble(Now now) const;

  std::optional<MonoTime> deadline() const;

 private:
  enum class State : std::uint8_t {
    unchecked,  ///< To be asked about at `due`.
    describing,
    creating,
    listing,  ///< It is missing; the listing will tell whether another topic has its name.
    probing,  ///< Its metadata is asked for, or will be after that of another topic.
    ready,
  };

  struct Topic {
    State state = State::unchecked;
    bool missing = false;         ///< The last answer was that it does not exist.
    bool created = false;         ///< We created it; brokers may not know it yet.
    bool described = false;       ///< The last description found it; other brokers may lag.
    bool settings_known = false;  ///< As far as the broker tells; kept for the next client.
    bool just_asked = false;      ///< Its settings were asked for in this look-up.
    MonoTime due{};
    MonoTime waiting_since{};
    std::chrono::milliseconds delay{};
    std::int32_t seen_partitions = 0;       ///< Kept for the next client.
    std::optional<MonoTime> doubted_since;  ///< Since then every answer has had fewer.
    std::optional<MonoTime> denied_since;   ///< Since then it is described, but has no metadata.
    TopicHandle handle;
    TopicLimits limits;
    MonoTime limits_read_at{};
    MonoTime answered_at{};  ///< When the client last had its metadata.
    int probe_timeout_ms = kProbeTimeoutFirstMs;
    std::optional<Error> fault;  ///< What the last answer said.
    Trouble passing_error;       ///< The same, for an error that usually passes.
    MonoTime erring_since{};
  };
  using Topics = std::map<std::string, Topic, std::less<>>;

  struct Denial {
    Error error;
    std::chrono::milliseconds delay{};
    MonoTime until{};
  };

  struct Question {
    std::uintptr_t number = 0;  ///< Travels with the request as its opaque.
    std::string topic;
    MonoTime patient_until{};
    bool of_defaults = false;  ///< It asks for the broker's settings, before the topic is created.
  };

  Topic& entry_of(std::string_view name);
  AdminRequest ask(const std::string& name, Now now);
  void look_up(const std::string& name, Topic& topic, Now now);
  std::vector<std::string> described_with(const std::string& name);
  void describe(const std::string& name, Now now);
  void probe(const std::string& name, Topic& topic, Now now);
  void create(const std::string& name, Topic& topic, Now now);
  void request_wish(const std::string& name, Topic& topic, Now now);
  bool take_defaults(rd_kafka_event_t* event, Now now);
  bool take_description(rd_kafka_event_t* event, Now now);
  void take_creation(rd_kafka_event_t* event, Now now);
  void take_settings(rd_kafka_event_t* event);
  void take_probe(const MetadataAnswer& answer, Now now);
  bool believe(Topic& topic, std::int32_t partitions, MonoTime now);
  void found(const std::string& name, Topic& topic, const rd_kafka_metadata_topic_t& metadata,
             Now now);
  void not_found(const std::string& name, Topic& topic, Now now);
  void wait_for_topic(const std::string& name, Topic& topic, Now now);
  void rule_out(const std::string& name, Topic& topic, Error error, Now now);
  void blame(Topic& topic, Error error);
  static void note_passing(Topic& topic, Error error, Now now);
  void ask_again(Topic& topic, std::chrono::milliseconds first, Now now);

  const std::vector<TopicConfig> configs_;
  const LogFunction log_;
  rd_kafka_t* client_ = nullptr;
  rd_kafka_queue_t* queue_ = nullptr;
  Topics topics_;
  std::map<std::string, Denial, std::less<>> denied_;
  std::string wanted_;             ///< The topic that use() could not give.
  bool connected_ = false;         ///< When last driven.
  std::optional<Question> asked_;  ///< The question under way.
  std::optional<BrokerDefaults> defaults_;  ///< Once they were asked for.
  int unanswered_defaults_ = 0;
  std::optional<TopicCreation> creation_;  ///< Of the topic that `asked_` is to create.
  std::optional<MetadataRequest> probe_;
  std::string probed_;  ///< The topic of `probe_`.
  TopicListing listing_;
  std::size_t found_alone_ = 0;  ///< Existing topics that took a request each since the listing.
  std::size_t list_from_ = kListFromTopics;                 ///< Grows while listings fail.
  std::size_t described_together_ = kDescribedTogetherMax;  ///< One after a failure, then more.
  std::optional<std::string> prefix_;  ///< Of the names of all topics that were found.
  std::set<std::string> created_;
  std::size_t created_max_ = SIZE_MAX;
  std::size_t names_added_ = 0;
  std::size_t topics_used_ = 0;
  std::size_t partitions_used_ = 0;
  std::string servers_;  ///< Those that the topics are known from.
  std::uintptr_t questions_;
  std::optional<Error> failure_;
};

}  // namespace outrider
