// PolledCall: a blocking library call that runs on its own thread, while the event loop polls for
// the result. Its two kinds differ in what their destruction does. Thread: loop.
#pragma once

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "base/loop/detached.h"
#include "base/loop/plain_locale.h"

namespace outrider {

template <typename T>
class PolledCall {
 public:
  /// Returns nullopt while the call is running. The result can be taken only once.
  std::optional<T> poll(MonoTime now) {
    if (result_.wait_for(std::chrono::seconds(0)) != std::future_status::timeout) {
      return result_.get();
    }
    poll_at_ = std::min(now + std::chrono::microseconds(500) + (now - begun_at_) / 4,
                        now + MonoTime::duration(std::chrono::milliseconds(100)));
    return std::nullopt;
  }

  /// Blocks until the call finishes or `end` passes. Use it only when the event loop has no other
  /// work.
  void wait_until(MonoTime end) const { result_.wait_until(end); }

  MonoTime begun_at() const { return begun_at_; }
  MonoTime deadline() const { return poll_at_; }

 protected:
  PolledCall(std::future<T> result, MonoTime now)
      : begun_at_(now), poll_at_(now), result_(std::move(result)) {}

 private:
  MonoTime begun_at_;
  MonoTime poll_at_;
  std::future<T> result_;
};

/// Destruction waits for the call, which must end by a timeout of its own and touch nothing that
/// the loop changes. If no thread can be created, poll() runs the call instead.
template <typename T>
class BlockingCall : public PolledCall<T> {
 public:
  template <typename Call>
  BlockingCall(Call call, MonoTime now)
      : PolledCall<T>(std::async(std::launch::async | std::launch::deferred,
                                 [call = std::move(call)]() mutable {
                                   const PlainLocale locale;
                                   return call();
                                 }),
                      now) {}
};

/// This kind can be dropped at any time without a wait, so the call must own all that it touches.
template <typename T>
class DetachedCall : public PolledCall<T> {
 public:
  template <typename Call>
  DetachedCall(Call call, MonoTime now) : PolledCall<T>(start(std::move(call)), now) {}

 private:
  template <typename Call>
  static std::future<T> start(Call call) {
    const auto task = std::make_shared<std::packaged_task<T()>>(std::move(call));
    std::future<T> result = task->get_future();
    run_detached([task] { (*task)(); });
    return result;
  }
};

}  // namespace outrider
