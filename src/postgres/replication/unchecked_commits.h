// UncheckedCommits queues transactions that appear to have no events, but cannot be confirmed yet.
//
// An outdated table filter may have hidden their rows. Each waits for a catalog check that sees its
// commit; then only its LSN is passed to the relay core. Pure. Thread: loop. Limits: kMax
// transactions; beyond that the caller waits for the catalog check.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "base/lsn.h"

namespace outrider {

class UncheckedCommits {
 public:
  static constexpr std::size_t kMax = 100'000;

  struct Entry {
    std::uint32_t xid = 0;
    Lsn commit_lsn;
    /// The LSN to confirm once a catalog check shows that the table filter hid no outbox rows of
    /// this or an earlier transaction.
    Lsn end;
  };

  bool empty() const { return entries_.empty(); }
  bool full() const { return entries_.size() >= kMax; }
  std::uint32_t oldest_xid() const { return entries_.front().xid; }
  void add(const Entry& entry) { entries_.push_back(entry); }

  /// Returns `position` if it may be confirmed now, because no transaction awaits a catalog check.
  /// Otherwise returns an invalid Lsn, and release() yields the position after the check.
  Lsn hold_back(Lsn position) {
    if (entries_.empty()) return position;
    entries_.back().end = std::max(entries_.back().end, position);
    return {};
  }

  /// Removes transactions in commit order while `is_checked(xid)`, and returns the last of them.
  template <typename IsChecked>
  std::optional<Entry> release(IsChecked is_checked) {
    std::optional<Entry> last;
    for (; !entries_.empty() && is_checked(entries_.front().xid); entries_.pop_front()) {
      last = entries_.front();
    }
    return last;
  }

 private:
  std::deque<Entry> entries_;
};

}  // namespace outrider
