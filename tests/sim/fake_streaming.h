// FakeStreaming: a walsender that streams open transactions into the relay's StreamedTransactions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/check.h"
#include "core/decode/streamed_transactions.h"
#include "support/cpp/stream_messages.h"

namespace outrider::sim {

class FakeStreaming {
 public:
  bool has(std::uint32_t xid) const { return sent_.contains(xid); }
  StreamedTransactions& held() { return held_; }

  /// Sends a block with the changes before `until` that are still unsent. `undone`, unless it is
  /// empty, follows in a savepoint that is rolled back. False: the relay has given up.
  bool stream(std::uint32_t xid, const std::vector<std::string>& changes, std::size_t until,
              const std::string& undone) {
    if (!send(test::stream_start(xid, !has(xid)))) return false;
    for (std::size_t& next = sent_[xid]; next < until; ++next) {
      if (!send(test::streamed(xid, changes[next]))) return false;
    }
    if (undone.empty()) return send(test::kStreamStop);
    return send(test::streamed(xid + 1, undone)) && send(test::kStreamStop) &&
           send(test::stream_abort(xid, xid + 1));
  }

  /// False: the relay has given up.
  bool commit(std::uint32_t xid, const std::string& commit_message) {
    sent_.erase(xid);
    const Outcome outcome = held_.take({}, test::stream_commit(xid, commit_message));
    OUTRIDER_CHECK(outcome == Outcome::committed || outcome == Outcome::rolled_back,
                   "a streamed transaction commits or is read again");
    return outcome == Outcome::committed;
  }

 private:
  using Outcome = StreamedTransactions::Outcome;
  static constexpr std::size_t kBytesMax = 6'000;

  bool send(const std::string& message) { return held_.take({}, message) == Outcome::taken; }

  StreamedTransactions held_{kBytesMax};
  std::map<std::uint32_t, std::size_t> sent_;
};

}  // namespace outrider::sim
