#include "sinks/sqs/sqs_transport.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/growing_timeout.h"
#include "base/net/http_client.h"
#include "sinks/keyed/paced_transport.h"
#include "sinks/sqs/sqs_answer.h"
#include "sinks/sqs/sqs_call.h"
#include "sinks/sqs/sqs_entry.h"

namespace outrider {
namespace {

/// How long a queue's error is cached before the queue is probed again.
constexpr std::chrono::seconds kQueueFaultLifetime{1};
constexpr std::chrono::seconds kCredentialsRecheck{1};
/// After so many new topics, the queues that were never usable are forgotten.
constexpr std::size_t kQueuesBetweenSweeps = 256;

struct SqsQueue {
  std::string url;
  bool usable = false;
  bool was_usable = false;  ///< True if batches of messages may point to the queue.
  bool asked = false;  ///< True while an empty batch that tests the queue is waiting or in flight.
  std::optional<Rejection> fault = {};
  MonoTime fault_until = {};
  std::size_t batch_bytes_max = kSqsBatchBytesMax;
};

struct SqsBatch {
  SqsQueue* queue = nullptr;
  /// The id that send() was given for each message, indexed by batch entry id.
  std::vector<std::uint64_t> tickets = {};
  std::string entries = {};
  /// The total size of the batch's messages, as SQS counts it against its limit.
  std::size_t size = 0;
  std::size_t held = 0;  ///< The bytes of memory that the JSON-encoded entries take.
  std::uint64_t round = 0;
  MonoTime sent_at{};

  bool may_time_out_for_size() const { return held >= GrowingTimeout::kLargeBytes; }
};

class SqsTransport final : public PacedTransport {
 public:
  SqsTransport(EventLoop& loop, SqsTarget target, CaCertificates authorities)
      : PacedTransport(1, static_cast<std::size_t>(target.config.requests_max),
                       transient("SQS at \"" + target.endpoint + "\" has not answered yet")),
        target_(std::move(target)),
        authorities_(std::move(authorities)),
        connections_(loop, static_cast<std::size_t>(target_.config.requests_max)),
        login_{target_.login_queue_url()} {}

  ProduceResult admit(const Record& record, Now now) override {
    SqsQueue* const queue = queue_of(record.topic);
    if (queue == nullptr) return tl::unexpected(Rejection{sqs_name_too_long(record.topic)});
    if (!fits_sqs(record, target_)) {
      return tl::unexpected(explain_sqs_fault({Kind::too_large, ""}, target_, queue->url));
    }
    if (queue->usable) return ProduceStatus::accepted;
    if (queue->fault && now.mono < queue->fault_until) return tl::unexpected(*queue->fault);
    ask(*queue);
    return ProduceStatus::busy;
  }

  bool has_room() const override {
    const std::size_t free = pace_.window() - std::min(pace_.window(), running_.size());
    if (trouble_ || held_ >= kSqsHeldBytesMax || free == 0) return false;
    return waiting_entries_ < free * kSqsBatchEntriesMax;
  }

  void send(std::uint64_t ticket, MessagePtr message, Now /*now*/) override {
    const SqsEntry entry = make_sqs_entry(message->record, message->identity, target_);
    SqsBatch& batch = batch_for(queue_of(message->record.topic), entry.size);
    batch.entries.append(batch.tickets.empty() ? R"({"Id":")" : R"(,{"Id":")");
    batch.entries.append(std::to_string(batch.tickets.size())).append("\",");
    batch.entries.append(entry.members).append("}");
    batch.tickets.push_back(ticket);
    batch.size += entry.size;
    batch.held += entry.members.size();
    held_ += entry.members.size();
    ++waiting_entries_;
  }

  void flush(Now now) override { start_requests(now); }

  Result<> drive(Now now) override {
    pace_.advance(now.mono);
    for (const auto& [number, call, reply] : connections_.drive()) {
      const auto ended = running_.extract(number);
      settle(ended.mapped(), reply, now);
    }
    if (failure_) return fail(*std::exchange(failure_, std::nullopt));
    if (needs_login()) ask(login_);
    start_requests(now);
    return {};
  }

  std::optional<MonoTime> deadline() const override {
    if (failure_) return MonoTime{};
    std::optional<MonoTime> next = earliest(connections_.deadline(), pace_.pause_end());
    if (needs_login() || (!waiting_.empty() && running_.size() < pace_.window())) {
      next = earliest(next, credentials_ ? MonoTime{} : credentials_at_);
    }
    return next;
  }

  void restart(Now /*now*/) override {
    connections_.drop_all();
    running_.clear();
    waiting_.clear();
    outcomes_.clear();
    waiting_entries_ = held_ = 0;
    login_.asked = false;
    for (auto& [topic, queue] : queues_) queue.asked = false;
  }

  bool deduplicates() const override { return target_.fifo; }
  Grouping grouping() const override {
    return target_.config.message_group_id.empty() ? Grouping::by_key : Grouping::single;
  }

 private:
  using Kind = SqsFault::Kind;

  bool needs_login() const { return trouble_ && waiting_.empty() && running_.empty(); }

  SqsQueue* queue_of(std::string_view topic) {
    if (!target_.per_topic) return &login_;
    if (const auto known = queues_.find(topic); known != queues_.end()) return &known->second;
    if (++topics_added_ % kQueuesBetweenSweeps == 0) {
      std::erase_if(queues_,
                    [](const auto& each) { return !each.second.was_usable && !each.second.asked; });
    }
    std::optional<std::string> url = target_.queue_url(topic);
    return url ? &queues_.emplace(topic, SqsQueue{std::move(*url)}).first->second : nullptr;
  }

  void ask(SqsQueue& queue) {
    if (!std::exchange(queue.asked, true)) waiting_.push_back({&queue});
  }

  SqsBatch& batch_for(SqsQueue* queue, std::size_t size) {
    const auto last = std::find_if(waiting_.rbegin(), waiting_.rend(),
                                   [queue](const SqsBatch& batch) { return batch.queue == queue; });
    if (last != waiting_.rend() && !last->tickets.empty() &&
        last->tickets.size() < kSqsBatchEntriesMax && last->size + size <= queue->batch_bytes_max) {
      return *last;
    }
    return waiting_.emplace_back(SqsBatch{queue});
  }

  void start_requests(Now now) {
    while (!waiting_.empty() && running_.size() < pace_.window() && has_credentials(now)) {
      SqsBatch batch = std::move(waiting_.front());
      waiting_.pop_front();
      waiting_entries_ -= batch.tickets.size();
      batch.round = pace_.round();
      std::string body = sqs_batch_body(batch.queue->url, batch.entries);
      std::string().swap(batch.entries);
      auto call =
          make_sqs_call(target_, authorities_, *credentials_, "SendMessageBatch", std::move(body));
      batch.sent_at = now.mono;
      if (batch.may_time_out_for_size()) {
        call->set_timeout(
            timeout_.at(now.mono, std::chrono::milliseconds(target_.config.timeout_ms)));
      }
      connections_.start(++requests_, std::move(call));
      running_.emplace(requests_, std::move(batch));
    }
  }

  /// Refreshes the AWS credentials when due, and returns whether any are usable. Unexpired
  /// credentials stay in use while new ones are fetched.
  bool has_credentials(Now now) {
    if (now.mono < credentials_at_) return credentials_.has_value();
    Result<std::optional<AwsCredentials>> polled = poll_sqs_credentials(target_);
    credentials_at_ = now.mono + (polled && !*polled ? kAwsPollInterval : kCredentialsRecheck);
    if (!polled) {
      credentials_.reset();
      note_outage(polled.error());
    } else if (*polled) {
      credentials_ = std::move(*polled);
    } else if (credentials_ && credentials_->expires_at.value_or(WallTime::max()) <= now.wall) {
      credentials_.reset();
    }
    return credentials_.has_value();
  }

  void settle(const SqsBatch& batch, const SqsReply& reply, Now now) {
    held_ -= batch.held;
    if (reply.timed_out && batch.may_time_out_for_size()) timeout_.expired(batch.sent_at, now.mono);
    const SqsBatchAnswer answer = read_sqs_batch_answer(reply, batch.tickets.size());
    const auto concerns_all = [](const std::optional<SqsFault>& fault) {
      return fault && fault->concerns_all();
    };
    const auto entry = std::ranges::find_if(answer.entries, concerns_all);
    const std::optional<SqsFault>& fault = entry == answer.entries.end() ? answer.fault : *entry;
    const bool is_question = batch.tickets.empty();
    if (is_question) batch.queue->asked = false;
    if (fault && fault->concerns_all()) {
      set_back(batch, *fault, now);
    } else {
      note_reply();
      if (is_question) {
        apply_probe(*batch.queue, fault, now);
      } else {
        pace_.succeed(batch.round);
      }
    }
    for (std::size_t index = 0; index < batch.tickets.size(); ++index) {
      outcomes_.push_back(outcome_of(batch, answer.entries[index], answer.fault.has_value(), now));
      outcomes_.back().ticket = batch.tickets[index];
    }
  }

  void set_back(const SqsBatch& batch, const SqsFault& fault, Now now) {
    pace_.set_back(batch.round, now.mono, fault.refuses_login());
    note_setback(explain_sqs_fault(fault, target_, batch.queue->url),
                 fault.kind == Kind::throttled);
    if (fault.refuses_login()) {
      renew_aws_credentials(target_.config.aws_profile);
      // Start fetching credentials now, so that they are ready when the backoff ends.
      static_cast<void>(poll_sqs_credentials(target_));
      credentials_at_ = now.mono;
    }
  }

  void apply_probe(SqsQueue& queue, const std::optional<SqsFault>& fault, Now now) const {
    if (fault && fault->bars_queue()) {
      blame(queue, explain_sqs_fault(*fault, target_, queue.url), now);
    } else {
      queue.usable = queue.was_usable = true;
    }
  }

  static void blame(SqsQueue& queue, const Rejection& error, Now now) {
    queue.usable = false;
    queue.fault = error;
    queue.fault_until = now.mono + kQueueFaultLifetime;
  }

  SendOutcome outcome_of(const SqsBatch& batch, const std::optional<SqsFault>& fault,
                         bool of_request, Now now) const {
    if (!fault) return {};
    SendOutcome outcome{0, SendOutcome::Kind::refused,
                        explain_sqs_fault(*fault, target_, batch.queue->url)};
    const bool sum_too_large =
        of_request && fault->kind == Kind::too_large && batch.tickets.size() > 1;
    if (sum_too_large) {
      batch.queue->batch_bytes_max = std::min(batch.queue->batch_bytes_max, batch.size / 2);
    }
    if (sum_too_large || fault->concerns_all() || fault->kind == Kind::entry_failed) {
      outcome.kind = SendOutcome::Kind::again;
      outcome.error.kind = ErrorKind::transient;
    } else if (outcome.error.kind == ErrorKind::configuration) {
      blame(*batch.queue, outcome.error, now);
    } else if (of_request && batch.tickets.size() > 1) {
      outcome.kind = SendOutcome::Kind::suspected;
    }
    return outcome;
  }

  SqsTarget target_;
  CaCertificates authorities_;
  HttpClient connections_;
  GrowingTimeout timeout_;

  /// The queue used to test the login. If all topics share one queue, messages go there too.
  SqsQueue login_;
  /// The queue of each topic: those that exist, and up to kQueuesBetweenSweeps others.
  std::map<std::string, SqsQueue, std::less<>> queues_;
  std::size_t topics_added_ = 0;
  std::deque<SqsBatch> waiting_;
  std::size_t waiting_entries_ = 0;
  std::map<std::uint64_t, SqsBatch> running_;
  std::uint64_t requests_ = 0;
  std::size_t held_ = 0;

  std::optional<AwsCredentials> credentials_;
  MonoTime credentials_at_{};  ///< When to poll the credentials again.
};

}  // namespace

Result<std::unique_ptr<Transport>> make_sqs_transport(EventLoop& loop, const SqsConfig& config) {
  OUTRIDER_TRY(SqsTarget target, SqsTarget::of(config));
  OUTRIDER_TRY(CaCertificates authorities, prepare_sqs_calls());
  return std::unique_ptr<Transport>(
      std::make_unique<SqsTransport>(loop, std::move(target), std::move(authorities)));
}

}  // namespace outrider
