#include "sinks/handler/handler_transport.h"

#include <algorithm>
#include <deque>
#include <limits>
#include <set>
#include <utility>
#include <vector>

#include "sinks/handler/handler_outcome.h"

namespace outrider {
namespace {

/// So many events may wait for a thread. More would save no wake-ups, and make batches smaller.
constexpr std::size_t kWaitingEventsMax = 256;
constexpr std::size_t kWaitingBatchesMin = 2;

class HandlerTransport final : public Transport {
 public:
  using Logger = std::function<void(LogLevel, std::string_view)>;

  HandlerTransport(EventLoop& loop, HandlerQueue& queue, std::shared_ptr<HandlerSender> sender,
                   const HandlerConfig& config, Logger log)
      : queue_(queue),
        sender_(std::move(sender)),
        watch_(loop.watch(sender_->doorbell().fd(), true, false)),
        log_(std::move(log)),
        batch_events_max_(static_cast<std::size_t>(config.batch_events_max)),
        batches_max_(static_cast<std::size_t>(config.batches_max)),
        patience_(config.patience_ms),
        timeout_(config.timeout_ms),
        rejected_ids_(config.reject_ids.begin(), config.reject_ids.end()) {}

  ~HandlerTransport() override { queue_.withdraw(*sender_, last_ticket_); }

  ProduceResult admit(const Record& /*record*/, Now /*now*/) override {
    return ProduceStatus::accepted;
  }

  bool has_room() const override {
    return unanswered_ < batches_max_ &&
           waiting_ < std::max(kWaitingEventsMax / batch_events_max_, kWaitingBatchesMin);
  }
  std::size_t risky_sends_max() const override { return (batches_max_ + 1) / 2; }

  void send(std::uint64_t ticket, MessagePtr message, Now now) override {
    send_batch(ticket, {std::move(message)}, now);
  }

  void send_batch(std::uint64_t ticket, const std::vector<MessagePtr>& messages,
                  Now /*now*/) override {
    last_ticket_ = ticket;
    // The sink halves a refused batch until the listed event is alone.
    const auto is_listed = [this](const MessagePtr& message) {
      return rejected_ids_.contains(message->row.event.event_id);
    };
    if (std::ranges::any_of(messages, is_listed)) {
      outcomes_.push_back(listed_event_outcome(ticket));
      return;
    }
    auto batch = std::make_shared<HandlerBatch>(HandlerBatch{sender_, ticket, messages});
    batch->sends.reserve(messages.size());
    for (const MessagePtr& message : messages) batch->sends.push_back(++message->sends);
    unoffered_.push_back(std::move(batch));
    ++unanswered_;
    ++waiting_;
  }

  void flush(Now now) override {
    if (unoffered_.empty()) return;
    queue_.offer(std::exchange(unoffered_, {}));
    check_at_ = check_at_.value_or(now.mono + timeout_);
  }

  Result<> drive(Now now) override {
    const bool has_news = watch_->readable();
    if (has_news) {
      watch_->clear();
      sender_->doorbell().clear();
      take_news();
    }
    if ((has_news && trouble_) || (check_at_ && now.mono >= *check_at_)) check_service(now.mono);
    return {};
  }

  std::optional<MonoTime> deadline() const override {
    return outcomes_.empty() ? check_at_ : MonoTime{};
  }

  bool next_outcome(SendOutcome& outcome) override {
    if (outcomes_.empty()) return false;
    outcome = std::move(outcomes_.front());
    outcomes_.pop_front();
    return true;
  }

  void restart(Now /*now*/) override {
    queue_.withdraw(*sender_, last_ticket_);
    unoffered_.clear();
    outcomes_.clear();
    unanswered_ = 0;
    waiting_ = 0;
  }

  void set_unsent_from(Lsn lsn) override { sender_->set_unsent_from(lsn); }

  Trouble trouble() const override { return trouble_; }
  Trouble stall_reason() const override {
    return trouble_ ? trouble_ : service_trouble(std::chrono::steady_clock::now() - kStallCause);
  }

  /// One handler serves all topics, so a key keeps its order across them.
  Grouping grouping() const override { return Grouping::by_key; }
  BatchLimits batch_limits() const override {
    return {batch_events_max_, std::numeric_limits<std::size_t>::max(), true};
  }
  std::chrono::milliseconds patience() const override { return patience_; }

 private:
  /// A wait of this length is named as the cause of a stall, even before the timeout.
  static constexpr std::chrono::seconds kStallCause{1};
  static constexpr std::chrono::seconds kRecheckInterval{1};

  void take_news() {
    const HandlerQueue::News news = queue_.collect(*sender_);
    waiting_ = news.waiting;
    unanswered_ -= news.answers.size();
    for (const auto& [ticket, answer] : news.answers) {
      outcomes_.push_back(handler_outcome(ticket, answer));
    }
  }

  /// Returns what has been wrong with the service's threads since before `limit`.
  Trouble service_trouble(MonoTime limit) const {
    const auto loan = queue_.oldest_loan(sender_->pipeline());
    if (loan && loan->since <= limit) return hung_handler_error(loan->batch->messages);
    const std::optional<MonoTime> unattended = queue_.unattended_since();
    if (unattended && *unattended <= limit) return missing_handler_error();
    return {};
  }

  void check_service(MonoTime now) {
    const Trouble before = std::exchange(trouble_, service_trouble(now - timeout_));
    if (trouble_ && (!before || before->message != trouble_->message)) {
      log_(LogLevel::warn, describe(*trouble_));
    }
    const auto loan = queue_.oldest_loan(sender_->pipeline());
    if (trouble_) {
      check_at_ = now + kRecheckInterval;
    } else if (loan || unanswered_ > 0) {
      check_at_ = (loan ? loan->since : queue_.unattended_since().value_or(now)) + timeout_;
    } else {
      check_at_.reset();
    }
  }

  HandlerQueue& queue_;
  const std::shared_ptr<HandlerSender> sender_;
  const std::unique_ptr<FdWatch> watch_;
  const Logger log_;
  const std::size_t batch_events_max_;
  const std::size_t batches_max_;
  const std::chrono::milliseconds patience_;
  const std::chrono::milliseconds timeout_;
  const std::set<std::string, std::less<>> rejected_ids_;
  std::vector<HandlerBatchPtr> unoffered_;
  std::deque<SendOutcome> outcomes_;
  std::uint64_t last_ticket_ = 0;
  std::size_t unanswered_ = 0;
  std::size_t waiting_ = 0;  ///< Those of them that no thread had taken at the last news.
  /// The first check finds a batch that an earlier sink of the pipeline has left with the service.
  std::optional<MonoTime> check_at_ = MonoTime{};
  Trouble trouble_;
};

}  // namespace

Result<std::unique_ptr<Transport>> make_handler_transport(
    EventLoop& loop, HandlerQueue& queue, const std::string& pipeline, const HandlerConfig& config,
    std::function<void(LogLevel, std::string_view)> log) {
  auto sender = std::make_shared<HandlerSender>(pipeline);
  OUTRIDER_TRY(sender->doorbell().check());
  return std::unique_ptr<Transport>(
      std::make_unique<HandlerTransport>(loop, queue, std::move(sender), config, std::move(log)));
}

}  // namespace outrider
