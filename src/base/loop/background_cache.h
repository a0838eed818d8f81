// BackgroundCache is a key-value cache with expiry. It fetches values on a background thread, so
// that no caller blocks.
//
// Requesting a value that is missing or due for renewal starts a fetch, and the old value is
// returned until it expires. Entries are never evicted, so the keys must be few. Thread: any.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/loop/detached.h"
#include "base/result.h"

namespace outrider {

template <typename T>
class BackgroundCache {
 public:
  struct Lease {
    T value;
    std::chrono::milliseconds renew_after{};
    std::chrono::milliseconds expire_after{};
  };
  /// The callback for a fetch's result. Call it once, from any thread; it stays valid after the
  /// fetch function has returned.
  using Deliver = std::function<void(Result<Lease>)>;
  using Fetch = std::function<void(const std::string& key, const Deliver&)>;

  struct Options {
    Fetch fetch;
    std::chrono::milliseconds timeout{};
    Error timeout_error;
    /// How long an error is cached before the next fetch starts.
    std::chrono::milliseconds retry_after{};
  };

  explicit BackgroundCache(Options options) : shared_(std::make_shared<Shared>()) {
    shared_->options = std::move(options);
  }

  /// Returns the cached value, and starts a fetch if one is due. Returns nullopt while there is no
  /// value and a fetch is in flight.
  Result<std::optional<T>> poll(const std::string& key) const {
    const MonoTime now = std::chrono::steady_clock::now();
    std::unique_lock lock(shared_->mutex);
    Entry& entry = shared_->entries[key];
    if (entry.deadline && now >= *entry.deadline) {
      shared_->settle(entry, fail(shared_->options.timeout_error));
    }
    if (now >= entry.expire_at) entry.value.reset();
    const bool due = !entry.deadline && now >= entry.fetch_at;
    // Start no second fetch while one hangs; callers keep getting its timeout error.
    const bool starts = due && !entry.in_thread;
    if (starts) {
      entry.error.reset();
      entry.in_thread = true;
      entry.deadline = now + shared_->options.timeout;
      ++entry.attempt;
    }
    const Entry seen = entry;
    lock.unlock();
    if (starts) start(key, seen.attempt);
    if (!seen.value && seen.error) return fail(*seen.error);
    return seen.value;
  }

  /// Makes the next poll() refetch the value, unless an error is cached.
  void renew(const std::string& key) const {
    const std::lock_guard lock(shared_->mutex);
    if (Entry& entry = shared_->entries[key]; !entry.error) entry.fetch_at = {};
  }

 private:
  struct Entry {
    std::optional<T> value;
    std::optional<Error> error;
    MonoTime expire_at{};
    MonoTime fetch_at{};
    /// When the running fetch times out; unset if the cache is not waiting for a fetch.
    std::optional<MonoTime> deadline;
    std::uint64_t attempt = 0;
    bool in_thread = false;
  };

  struct Shared {
    void settle(Entry& entry, Result<Lease> lease) const {
      const MonoTime now = std::chrono::steady_clock::now();
      entry.deadline.reset();
      entry.fetch_at = now + (lease ? lease->renew_after : options.retry_after);
      if (!lease) {
        entry.error = std::move(lease).error();
        return;
      }
      entry.error.reset();
      entry.value = std::move(lease->value);
      entry.expire_at = now + lease->expire_after;
    }

    Options options;
    std::mutex mutex;
    std::map<std::string, Entry> entries;
  };

  void start(const std::string& key, std::uint64_t attempt) const {
    run_detached([shared = shared_, key, attempt] {
      shared->options.fetch(key, [shared, key, attempt](Result<Lease> lease) {
        const std::lock_guard lock(shared->mutex);
        Entry& entry = shared->entries[key];
        if (entry.attempt == attempt) shared->settle(entry, std::move(lease));
      });
      const std::lock_guard lock(shared->mutex);
      shared->entries[key].in_thread = false;
    });
  }

  std::shared_ptr<Shared> shared_;
};

}  // namespace outrider
