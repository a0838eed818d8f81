#include "service/embedded/relay_link.h"

#include <algorithm>
#include <utility>

namespace outrider {
namespace {

/// No turn of the loop takes nearly so long, even on an overloaded machine.
constexpr std::chrono::seconds kHungAfter{10};

}  // namespace

MonoTime time_after(std::chrono::milliseconds wait) {
  using std::chrono::milliseconds;
  return std::chrono::steady_clock::now() +
         std::clamp<milliseconds>(wait, milliseconds(0), std::chrono::years(1));
}

void RelayLink::request_stop() noexcept {
  wants_stop_ = true;
  doorbell_.ring();
}

RelayLink::Reply RelayLink::ask(Question question, std::chrono::milliseconds timeout) {
  if (is_relay_thread()) return {};
  auto call = std::make_shared<Call>(Call{std::move(question)});
  std::unique_lock lock(mutex_);
  std::erase_if(calls_, [](const std::weak_ptr<Call>& each) { return each.expired(); });
  calls_.push_back(call);
  if (!untaken_since_) untaken_since_ = std::chrono::steady_clock::now();
  doorbell_.ring();
  changed_.wait_until(lock, time_after(timeout), [&] { return end_ || call->reply.is_finished; });
  Reply reply = std::move(call->reply);
  call.reset();
  if (!reply.is_finished) doorbell_.ring();
  return reply;
}

bool RelayLink::is_hung() const {
  const std::lock_guard lock(mutex_);
  return !end_ && untaken_since_ &&
         std::chrono::steady_clock::now() - *untaken_since_ >= kHungAfter;
}

bool RelayLink::is_relay_thread() const {
  const std::lock_guard lock(mutex_);
  return !end_ && std::this_thread::get_id() == relay_thread_;
}

std::optional<RelayEnd> RelayLink::known_end() const {
  const std::lock_guard lock(mutex_);
  return end_;
}

RelayEnd RelayLink::await_end() {
  std::unique_lock lock(mutex_);
  while (!end_) changed_.wait(lock);
  return *end_;
}

void RelayLink::set_config_text(std::string text) {
  const std::lock_guard lock(mutex_);
  config_text_ = std::move(text);
}

std::optional<std::string> RelayLink::config_text() const {
  const std::lock_guard lock(mutex_);
  return config_text_;
}

void RelayLink::begin() {
  const std::lock_guard lock(mutex_);
  relay_thread_ = std::this_thread::get_id();
}

std::vector<std::weak_ptr<RelayLink::Call>> RelayLink::take_calls() {
  const std::lock_guard lock(mutex_);
  untaken_since_.reset();
  return std::exchange(calls_, {});
}

void RelayLink::answer(Call& call, Reply reply) {
  const std::lock_guard lock(mutex_);
  call.reply = std::move(reply);
  changed_.notify_all();
}

void RelayLink::end(RelayEnd how) {
  const std::lock_guard lock(mutex_);
  end_ = std::move(how);
  changed_.notify_all();
}

}  // namespace outrider
