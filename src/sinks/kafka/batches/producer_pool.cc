#include "sinks/kafka/batches/producer_pool.h"

#include <algorithm>
#include <chrono>
#include <span>
#include <string_view>
#include <utility>

#include "base/loop/detached.h"
#include "base/loop/polled_call.h"
#include "sinks/kafka/client/metadata_request.h"
#include "sinks/kafka/client/topic_listing.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kLookupTimeout{2'000};
/// The delay before metadata is requested again if a topic or some of its partitions were missing.
constexpr std::chrono::milliseconds kLookupPause{1'000};
/// The minimum time between an additional producer's metadata requests for all topics. Until that
/// producer has seen a topic in a response, the pool's first producer sends the topic's batches.
constexpr std::chrono::seconds kListingPause{60};
/// The limit on the number of producers multiplied by the number of partitions in use. Every
/// producer keeps some kilobytes for each partition of its topics, and iterates over them all.
constexpr std::size_t kProducerPartitionsMax = 6'000;
/// No producer is added for this long after one fails, as brokers may limit connections or logins.
constexpr std::chrono::seconds kPauseAfterFailure{10};
constexpr std::chrono::milliseconds kPoolEndWait{100};

}  // namespace

struct ProducerPool::Member {
  struct Topic {
    TopicHandle handle;
    std::int32_t partitions = 0;  ///< The partition count known to this producer.
    std::int32_t wanted = 0;
    bool asked = false;  ///< True if the metadata request in flight includes this topic.
  };

  std::optional<BlockingCall<Result<std::unique_ptr<ClientInstance>>>> making;
  std::unique_ptr<ClientInstance> instance;
  /// This producer's topics, keyed by the first producer's topic handle.
  std::unordered_map<const rd_kafka_topic_t*, Topic> topics;
  std::optional<MetadataRequest> lookup;
  bool lookup_wanted = false;
  MonoTime lookup_at{};
  TopicListing listing;
  bool listing_wanted = false;
  std::int64_t batches = 0;
  bool served = false;
  bool leaving = false;
  ClientStatistics statistics;

  bool takes_batches() const { return instance != nullptr && !leaving; }
};

ProducerPool::ProducerPool(ClientInstance& first, std::size_t most) : first_(first), most_(most) {}

ProducerPool::~ProducerPool() {
  if (members_.empty()) return;
  for (const auto& member : members_) {
    // Purge synchronously, so that no old record is sent after those of a replacement producer.
    if (member != nullptr && member->instance != nullptr) member->instance->purge_all();
  }
  run_detached(
      [members = std::make_shared<decltype(members_)>(std::move(members_))] { members->clear(); },
      kPoolEndWait);
}

Result<> ProducerPool::drive(Demand demand, const std::function<Result<Recipe>()>& recipe,
                             MonoTime now) {
  const std::size_t affordable = kProducerPartitionsMax / (demand.partitions + 1);
  size_ = std::min({demand.producers, most_, std::max<std::size_t>(affordable, 2)});
  lists_ = demand.topics >= kListFromTopics && TopicListing::fills_cache();
  const std::size_t others = size_ - 1;
  if (members_.size() < others) members_.resize(others);
  Result<> outcome;
  for (std::size_t index = 0; index < members_.size(); ++index) {
    std::unique_ptr<Member>& member = members_[index];
    Result<> step;
    if (member != nullptr) {
      step = drive_member(*member, now);
      if (!step || index >= others) member->leaving = true;
      if (member->leaving && member->batches == 0) retire(std::move(member));
    } else if (index < others && now >= grow_at_) {
      step = make(member, recipe(), now);
    }
    if (!step) {
      grow_at_ = now + kPauseAfterFailure;
      outcome = std::move(step);
    }
  }
  while (!members_.empty() && members_.back() == nullptr) members_.pop_back();
  return outcome;
}

Result<> ProducerPool::make(std::unique_ptr<Member>& member, Result<Recipe> recipe, MonoTime now) {
  if (!recipe) return fail(std::move(recipe).error());
  member = std::make_unique<Member>();
  member->making.emplace(
      [made = std::move(*recipe)]() mutable {
        return ClientInstance::create(nullptr, std::move(made.conf), made.oauth);
      },
      now);
  return {};
}

Result<> ProducerPool::drive_member(Member& member, MonoTime now) {
  if (member.making) {
    auto made = member.making->poll(now);
    if (!made) return {};
    member.making.reset();
    OUTRIDER_TRY(member.instance, std::move(*made));
    OUTRIDER_TRY(member.instance->share_wake(first_));
  }
  if (member.listing.poll(now) && member.listing.answered()) {
    OUTRIDER_TRY(check_cluster(member));
  }
  const auto pause = member.listing.answered() ? kListingPause : kPauseAfterFailure;
  if (std::exchange(member.listing_wanted, false) && !member.listing.asked_within(pause, now)) {
    member.listing.ask(member.instance->client(), now);
  }
  if (member.lookup) {
    const std::optional<MetadataAnswer> answer = member.lookup->poll(now);
    if (!answer) return {};
    member.lookup.reset();
    OUTRIDER_TRY(take_lookup(member, answer->metadata.get()));
    for (const auto& [first, topic] : member.topics) {
      if (topic.asked && topic.partitions < topic.wanted) member.lookup_at = now + kLookupPause;
    }
  }
  if (member.lookup_wanted && now >= member.lookup_at && !member.leaving) {
    member.lookup_wanted = false;
    for (auto& [first, topic] : member.topics) topic.asked = true;
    member.lookup = request_metadata(member.instance->client(), kTopicsInUse, kLookupTimeout, now);
  }
  return {};
}

// Fails if an additional producer reached a different cluster than the first, which can happen when
// the bootstrap server's DNS name changes.
Result<> ProducerPool::check_cluster(const Member& member) const {
  if (cluster_id_of(member.instance->client()) == cluster_id_of(first_.client())) return {};
  return fail(ErrorKind::transient, "kafka.bootstrap_servers leads to another cluster now");
}

Result<> ProducerPool::take_lookup(Member& member, const rd_kafka_metadata_t* metadata) {
  if (metadata == nullptr) return {};
  OUTRIDER_TRY(check_cluster(member));
  const std::span answers(metadata->topics, static_cast<std::size_t>(metadata->topic_cnt));
  member.lookup_wanted = false;
  for (auto& [first, topic] : member.topics) {
    const std::string_view name = rd_kafka_topic_name(topic.handle.get());
    const auto found =
        std::ranges::find_if(answers, [name](const auto& answer) { return answer.topic == name; });
    const bool known = found != answers.end() && found->err == RD_KAFKA_RESP_ERR_NO_ERROR;
    topic.partitions = known ? found->partition_cnt : 0;
  }
  return {};
}

void ProducerPool::retire(std::unique_ptr<Member> member) {
  for (const auto& [first, topic] : member->topics) first_handles_.erase(topic.handle.get());
  retired_.add_totals(member->statistics);
  run_detached([held = std::make_shared<decltype(member)>(std::move(member))] { held->reset(); });
}

std::optional<MonoTime> ProducerPool::deadline() const {
  std::optional<MonoTime> due;
  for (const auto& member : members_) {
    if (member == nullptr) continue;
    if (member->making) due = earliest(due, member->making->deadline());
    if (member->lookup) due = earliest(due, member->lookup->deadline());
    due = earliest(due, member->listing.deadline());
  }
  return due;
}

std::size_t ProducerPool::in_use() const {
  return 1 + static_cast<std::size_t>(std::ranges::count_if(members_, [](const auto& member) {
           return member != nullptr && member->takes_batches();
         }));
}

rd_kafka_t* ProducerPool::client(std::size_t number) const {
  if (number == 0) return first_.client();
  const Member* const member = members_.at(number - 1).get();
  return member == nullptr || member->instance == nullptr ? nullptr : member->instance->client();
}

// A producer may send to a topic only once its metadata has all the topic's partitions. A partition
// is paused while a batch is passed to librdkafka, to keep the batch whole, and an unknown
// partition cannot be paused.
rd_kafka_topic_t* ProducerPool::topic(std::size_t number, rd_kafka_topic_t* first_handle,
                                      std::int32_t partitions) {
  if (number == 0) return first_handle;
  Member* const member = members_.at(number - 1).get();
  if (member == nullptr || !member->takes_batches()) return nullptr;
  auto found = member->topics.find(first_handle);
  if (found == member->topics.end()) {
    const char* const name = rd_kafka_topic_name(first_handle);
    const rd_kafka_metadata_topic_t* const listed = member->listing.find(name);
    if (lists_ && listed == nullptr) {
      member->listing_wanted = true;
      return nullptr;
    }
    TopicHandle handle(rd_kafka_topic_new(member->instance->client(), name, nullptr));
    if (handle == nullptr) return nullptr;
    first_handles_[handle.get()] = first_handle;
    found = member->topics.emplace(first_handle, Member::Topic{std::move(handle)}).first;
    if (listed != nullptr) found->second.partitions = listed->partition_cnt;
  }
  Member::Topic& topic = found->second;
  topic.wanted = partitions;
  if (topic.partitions >= partitions) return topic.handle.get();
  member->lookup_wanted = true;
  return nullptr;
}

const rd_kafka_topic_t* ProducerPool::first_handle(const rd_kafka_topic_t* handle) const {
  if (first_handles_.empty()) return handle;
  const auto found = first_handles_.find(handle);
  return found == first_handles_.end() ? handle : found->second;
}

void ProducerPool::batch_sent(std::size_t number) {
  if (number > 0) ++members_.at(number - 1)->batches;
}

void ProducerPool::batch_ended(std::size_t number) {
  if (number == 0) return;
  --members_.at(number - 1)->batches;
  members_[number - 1]->served = true;
}

void ProducerPool::purge_unsent() const {
  constexpr int kUnsent = RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_NON_BLOCKING;
  for (std::size_t number = 0; number < numbers(); ++number) {
    if (rd_kafka_t* const each = client(number)) static_cast<void>(rd_kafka_purge(each, kUnsent));
  }
}

// Producers are polled round-robin, so that a busy one does not starve the others.
EventHandle ProducerPool::poll(std::size_t& number) {
  for (std::size_t tried = 0; tried < numbers(); ++tried) {
    number = next_polled_++ % numbers();
    if (client(number) == nullptr) continue;
    if (EventHandle event = (number == 0 ? first_ : *members_[number - 1]->instance).poll()) {
      return event;
    }
  }
  return nullptr;
}

ProducerPool::Failure ProducerPool::note_failure(std::size_t number, rd_kafka_resp_err_t code,
                                                 MonoTime now) {
  Member& member = *members_.at(number - 1);
  if (code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN && member.served && member.batches == 0) {
    // The broker probably just closed an idle connection, so keep this producer. Force a metadata
    // request, which proves that it can reconnect before it is given a batch.
    for (auto& [first, topic] : member.topics) topic.partitions = 0;
  } else {
    member.leaving = true;
    grow_at_ = now + kPauseAfterFailure;
  }
  return {member.batches > 0, member.served};
}

void ProducerPool::take_statistics(std::size_t number, ClientStatistics statistics) {
  members_.at(number - 1)->statistics = std::move(statistics);
}

void ProducerPool::add_statistics(ClientStatistics& sum) const {
  sum.add_totals(retired_);
  for (const auto& member : members_) {
    if (member == nullptr) continue;
    sum.add_totals(member->statistics);
    sum.queue_records += member->statistics.queue_records;
    sum.queue_bytes += member->statistics.queue_bytes;
  }
}

}  // namespace outrider
