// Errand: a blocking look-up that a helper thread makes while events go on.
//
// One is under way at a time. Thread: the owner's. The destructor waits for the look-up, so it must
// come before that of whatever the look-up uses.
#pragma once

#include <chrono>
#include <future>
#include <optional>
#include <system_error>
#include <utility>

namespace outrider::client_detail {

template <typename Answer>
class Errand {
 public:
  bool is_out() const { return answer_.valid(); }

  template <typename LookUp>
  void send(LookUp look_up) {
    try {
      answer_ = std::async(std::launch::async, std::move(look_up));
    } catch (const std::system_error&) {
      // Without a thread there is no answer, and the owner asks again in its time.
    }
  }

  std::optional<Answer> take(std::chrono::milliseconds wait = {}) {
    if (!is_out() || answer_.wait_for(wait) != std::future_status::ready) return std::nullopt;
    return answer_.get();
  }

  void finish() { answer_ = {}; }

 private:
  std::future<Answer> answer_;
};

}  // namespace outrider::client_detail
