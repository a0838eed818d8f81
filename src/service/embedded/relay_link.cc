#include "service/embedded/relay_link.h"

#include <chrono>
#include <utility>

namespace outrider {
namespace {

constexpr std::chrono::seconds kReportTimeout{1};

RelayReport unready(std::string reason) { return {{false, false, std::move(reason)}}; }

}  // namespace

void RelayLink::request_stop() noexcept {
  wants_stop_ = true;
  doorbell_.ring();
}

RelayReport RelayLink::ask_for_report(bool with_metrics) {
  std::unique_lock lock(mutex_);
  const std::uint64_t question = ++last_asked_;
  if (with_metrics) last_asked_for_metrics_ = question;
  if (std::this_thread::get_id() != relay_thread_) {
    doorbell_.ring();
    changed_.wait_for(lock, kReportTimeout, [&] { return end_ || last_answered_ >= question; });
  }
  if (end_) return unready("the relay has ended: " + end_->reason);
  if (last_answered_ < question) {
    return unready("the relay's thread does not answer; check that the log callback returns");
  }
  return {report_.status, with_metrics ? report_.metrics : ""};
}

RelayEnd RelayLink::await_end() {
  std::unique_lock lock(mutex_);
  while (!end_) changed_.wait(lock);
  return *end_;
}

void RelayLink::begin() {
  const std::lock_guard lock(mutex_);
  relay_thread_ = std::this_thread::get_id();
}

std::optional<RelayLink::Question> RelayLink::open_question() const {
  const std::lock_guard lock(mutex_);
  if (last_answered_ == last_asked_) return std::nullopt;
  return Question{last_asked_, last_asked_for_metrics_ > last_answered_};
}

void RelayLink::answer(const Question& question, RelayReport report) {
  const std::lock_guard lock(mutex_);
  last_answered_ = question.number;
  report_.status = std::move(report.status);
  if (question.with_metrics) report_.metrics = std::move(report.metrics);
  changed_.notify_all();
}

void RelayLink::end(RelayEnd how) {
  const std::lock_guard lock(mutex_);
  end_ = std::move(how);
  changed_.notify_all();
}

}  // namespace outrider
