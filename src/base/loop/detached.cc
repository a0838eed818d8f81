#include "base/loop/detached.h"

#include <atomic>
#include <future>
#include <memory>
#include <system_error>
#include <thread>
#include <utility>

#include "base/loop/plain_locale.h"

namespace outrider {
namespace {

std::atomic<int> detached_count{0};

}  // namespace

void run_detached(std::function<void()> work, std::chrono::milliseconds wait) {
  const auto task =
      std::make_shared<std::packaged_task<void()>>([work = std::move(work)]() mutable {
        const PlainLocale locale;
        // What the work owns may call libraries when it is destroyed, so that still counts as work.
        std::exchange(work, nullptr)();
        --detached_count;
      });
  const std::future<void> done = task->get_future();
  ++detached_count;
  try {
    std::thread([task] { (*task)(); }).detach();
  } catch (const std::system_error&) {
    (*task)();
  }
  done.wait_for(wait);
}

bool detached_work_running() { return detached_count > 0; }

}  // namespace outrider
