// Mailbox: a queue between threads, whose descriptor is readable while it holds items or is closed.
//
// A C library may call back after the receiver is gone, so it gets an address instead of a pointer.
// Thread: any. Limits: the senders bound what they post.
#pragma once

#include <sys/eventfd.h>

#include <cstdint>
#include <map>
#include <mutex>
#include <utility>
#include <vector>

#include "base/unique_fd.h"

namespace outrider {

template <typename T>
class Mailbox {
 public:
  Mailbox() {
    const std::lock_guard lock(office().mutex);
    address_ = reinterpret_cast<void*>(++office().last_address);
    office().open[address_] = this;
  }
  ~Mailbox() { close(); }

  /// Drops the item if that mailbox is closed or gone.
  static void post(void* address, T item) {
    const std::lock_guard lock(office().mutex);
    const auto found = office().open.find(address);
    if (found == office().open.end()) return;
    if (found->second->items_.empty()) eventfd_write(found->second->fd(), 1);
    found->second->items_.push_back(std::move(item));
  }

  std::vector<T> take() {
    const std::lock_guard lock(office().mutex);
    if (eventfd_t count = 0; !items_.empty()) eventfd_read(fd(), &count);
    return std::exchange(items_, {});
  }

  void close() {
    const std::lock_guard lock(office().mutex);
    office().open.erase(address_);
    items_.clear();
    eventfd_write(fd(), 1);
  }

  bool is_open() const {
    const std::lock_guard lock(office().mutex);
    return office().open.contains(address_);
  }

  void* address() const { return address_; }
  /// Negative if no descriptor was left.
  int fd() const { return wake_.get(); }

 private:
  struct Office {
    std::mutex mutex;
    std::map<void*, Mailbox*> open;
    std::uintptr_t last_address = 0;
  };
  static Office& office() {
    static auto* const only = new Office;  // A library's threads outlive static objects.
    return *only;
  }

  const UniqueFd wake_{eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
  void* address_ = nullptr;
  std::vector<T> items_;
};

}  // namespace outrider
