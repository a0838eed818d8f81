// ConfirmBook: the messages of one channel that have no confirm yet, by delivery tag.
//
// Confirms come grouped and out of order. A returned message is confirmed too, and its return names
// no tag: so a message whose id another in flight has carries its tag in a header, and every other
// is found by its id. Pure. Errors: `transient`, for an answer that fits no message.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string_view>
#include <unordered_map>

#include "sinks/keyed/transport.h"

namespace outrider {

class ConfirmBook {
 public:
  using Outcomes = std::deque<SendOutcome>;

  /// For the channel's next message. Returns the tag that it has to carry, or 0.
  std::uint64_t add(std::uint64_t ticket, std::string_view message_id);

  /// `tag` is the text of the message's header, if it has one. Its confirm will be a refusal.
  Result<> returned(std::string_view message_id, std::string_view tag, Rejection why);

  /// An ack or a nack, as `outcome` says.
  Result<> settle(std::uint64_t tag, bool multiple, const SendOutcome& outcome, Outcomes& out);

  /// The channel is gone: that is the outcome of all, and tags begin anew.
  void abandon(const SendOutcome& outcome, Outcomes& out);

  bool empty() const { return entries_.empty(); }
  /// From the oldest unconfirmed message to the newest.
  std::size_t span() const { return entries_.size(); }
  std::uint64_t oldest_tag() const { return oldest_tag_; }

 private:
  struct Entry {
    std::uint64_t ticket = 0;
    std::size_t id_hash = 0;
    bool tagged = false;
    bool settled = false;
    std::unique_ptr<Rejection> returned;
  };
  void finish(Entry& entry, const SendOutcome& outcome, Outcomes& out);

  std::deque<Entry> entries_;
  std::uint64_t oldest_tag_ = 1;
  /// By the hash of the id. Two ids of one hash are treated as one id, which is still exact.
  std::unordered_map<std::size_t, std::uint64_t> untagged_;
};

}  // namespace outrider
