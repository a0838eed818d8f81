// DetachedCall runs a blocking call on a detached thread; the event loop polls for the result.
//
// Unlike a BlockingCall it can be dropped at any time without a wait, so the call must own all that
// it touches. Thread: loop.
#pragma once

#include <algorithm>
#include <chrono>
#include <future>
#include <memory>
#include <optional>
#include <utility>

#include "outrider/base/clock.h"
#include "outrider/loop/detached.h"

namespace outrider {

template <typename T>
class DetachedCall {
 public:
  template <typename Call>
  DetachedCall(Call call, MonoTime now) : begun_at_(now), poll_at_(now) {
    const auto task = std::make_shared<std::packaged_task<T()>>(std::move(call));
    result_ = task->get_future();
    run_detached([task] { (*task)(); });
  }

  /// Returns nullopt while the call is running. The result can be taken only once.
  std::optional<T> poll(MonoTime now) {
    if (result_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
      return result_.get();
    }
    poll_at_ = std::min(now + std::chrono::microseconds(500) + (now - begun_at_) / 4,
                        now + MonoTime::duration(std::chrono::milliseconds(100)));
    return std::nullopt;
  }

  MonoTime begun_at() const { return begun_at_; }
  MonoTime deadline() const { return poll_at_; }

 private:
  MonoTime begun_at_;
  MonoTime poll_at_;
  std::future<T> result_;
};

}  // namespace outrider
