#include "commands/shared/terminal/activity.h"

#include <algorithm>
#include <utility>

namespace outrider::verify {
namespace {

constexpr std::chrono::seconds kProgressInterval{2};
constexpr std::chrono::milliseconds kLongestWait{100};
constexpr std::uint64_t kCallsPerCheck = 4096;

}  // namespace

Activity::Activity(EventLoop& loop, std::string pipeline, bool quiet)
    : loop_(loop), pipeline_(std::move(pipeline)), quiet_(quiet), printed_at_(now().mono) {}

void Activity::begin(std::string step, std::uint64_t total) {
  total_ = total;
  done_ = 0;
  if (holds_step_) return;
  step_ = std::move(step);
  print(step_, true);
}

Result<> Activity::advance(std::uint64_t items) {
  done_ += items;
  return ++calls_ % kCallsPerCheck == 0 ? check() : Result<>();
}

Result<> Activity::wait(std::optional<MonoTime> deadline) {
  if (companion) deadline = earliest(deadline, companion_due_);
  loop_.wait(std::min(deadline.value_or(MonoTime::max()), now().mono + kLongestWait));
  return check();
}

Result<> Activity::check() {
  if (loop_.take_signals().stop > 0) {
    return fail(ErrorKind::transient, "interrupted while " + step_, "run the command again",
                kInterruptedCode);
  }
  if (companion) {
    OUTRIDER_TRY(companion_due_, companion());
  }
  if (now().mono - printed_at_ >= kProgressInterval) {
    const std::string of = total_ < done_ ? "" : " of " + std::to_string(total_);
    print(done_ == 0 ? step_ : step_ + ": " + std::to_string(done_) + of, false);
  }
  return {};
}

void Activity::print(const std::string& text, bool is_new_step) {
  printed_at_ = now().mono;
  if (!quiet_) line_.show(pipeline_ + ": " + text, is_new_step);
}

}  // namespace outrider::verify
