#include "base/loop/detached.h"

#include <gtest/gtest.h>

#include <chrono>
#include <future>
#include <memory>

namespace outrider {
namespace {

TEST(Detached, WorkRunsUntilWhatItOwnsIsDestroyed) {
  std::promise<bool> ran_at_destruction;
  std::shared_ptr<void> owned(nullptr, [&ran_at_destruction](void* /*nothing*/) {
    ran_at_destruction.set_value(detached_work_running());
  });
  run_detached([owned = std::move(owned)] {}, std::chrono::minutes(1));
  EXPECT_TRUE(ran_at_destruction.get_future().get());
}

}  // namespace
}  // namespace outrider
