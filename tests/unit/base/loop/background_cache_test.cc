#include "base/loop/background_cache.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>
#include <thread>

namespace outrider {
namespace {

using NumberCache = BackgroundCache<int>;

NumberCache cache_of(NumberCache::Fetch fetch,
                     std::chrono::milliseconds timeout = std::chrono::hours(1)) {
  return NumberCache({std::move(fetch), timeout, {ErrorKind::transient, "timeout", "", ""}, {}});
}

template <typename Condition>
bool comes_true(const Condition& condition) {
  const MonoTime end = std::chrono::steady_clock::now() + std::chrono::seconds(30);
  while (!condition()) {
    if (std::chrono::steady_clock::now() > end) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  return true;
}

TEST(BackgroundCache, ServesTheOldValueWhileRenewalsFail) {
  const auto fetches = std::make_shared<std::atomic<int>>(0);
  const NumberCache cache = cache_of([fetches](const auto&, const NumberCache::Deliver& deliver) {
    if (++*fetches == 1) {
      deliver(NumberCache::Lease{7, {}, std::chrono::hours(1)});
    } else {
      deliver(fail(ErrorKind::transient, "down"));
    }
  });
  ASSERT_TRUE(comes_true([&] { return cache.poll("k").value_or(std::nullopt) == 7; }));
  EXPECT_TRUE(comes_true([&] {
    EXPECT_EQ(cache.poll("k").value_or(std::nullopt), 7);
    return *fetches > 3;
  }));
  EXPECT_TRUE(comes_true([] { return !detached_work_running(); }));
}

TEST(BackgroundCache, AValueCanBeRenewedBeforeItsTime) {
  const auto fetches = std::make_shared<std::atomic<int>>(0);
  const NumberCache cache = cache_of([fetches](const auto&, const NumberCache::Deliver& deliver) {
    deliver(NumberCache::Lease{++*fetches, std::chrono::hours(1), std::chrono::hours(1)});
  });
  ASSERT_TRUE(comes_true([&] { return cache.poll("k").value_or(std::nullopt) == 1; }));
  cache.renew("k");
  EXPECT_TRUE(comes_true([&] { return cache.poll("k").value_or(std::nullopt) == 2; }));
  EXPECT_TRUE(comes_true([] { return !detached_work_running(); }));
}

TEST(BackgroundCache, AFetchThatHangsTimesOutAndHoldsOneThread) {
  std::promise<void> release;
  const auto fetches = std::make_shared<std::atomic<int>>(0);
  const NumberCache cache = cache_of(
      [fetches, released = release.get_future().share()](const auto&, const auto& deliver) {
        ++*fetches;
        released.wait();
        deliver(NumberCache::Lease{7, std::chrono::hours(1), std::chrono::hours(1)});
      },
      std::chrono::milliseconds(5));
  ASSERT_TRUE(comes_true([&] { return !cache.poll("k") && *fetches > 0; }));
  EXPECT_EQ(cache.poll("k").error().message, "timeout");
  EXPECT_TRUE(detached_work_running());

  release.set_value();
  EXPECT_TRUE(comes_true([&] { return cache.poll("k").value_or(std::nullopt) == 7; }));
  EXPECT_EQ(*fetches, 1);
  EXPECT_TRUE(comes_true([] { return !detached_work_running(); }));
}

}  // namespace
}  // namespace outrider
