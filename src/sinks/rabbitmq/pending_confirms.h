// PendingConfirms tracks the unconfirmed messages of one channel by delivery tag.
//
// Publisher confirms may cover several messages and arrive out of order. An unroutable message gets
// a basic.return as well as a confirm. The return has no delivery tag, so it is matched by message
// id; if two messages in flight share an id, the later one carries its tag in a header. The class
// does no I/O. A reply that matches no message is a `transient` error.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string_view>
#include <unordered_map>

#include "sinks/keyed/transport.h"

namespace outrider {

class PendingConfirms {
 public:
  using Outcomes = std::deque<SendOutcome>;

  /// Registers the channel's next message. Returns the delivery tag to put in its outrider.tag
  /// header, or 0 if the message id is enough to identify it.
  std::uint64_t add(std::uint64_t ticket, std::string_view message_id);

  /// Records that the broker returned a message as unroutable (basic.return), so that its later ack
  /// is reported as a rejection. `tag` is the value of its outrider.tag header, if any.
  Result<> returned(std::string_view message_id, std::string_view tag, Rejection why);

  /// Handles an ack or nack by appending `outcome` to `out` for each message that it covers.
  Result<> settle(std::uint64_t tag, bool multiple, const SendOutcome& outcome, Outcomes& out);

  /// Reports `outcome` for the unconfirmed messages of a closed channel, and restarts the delivery
  /// tags at 1 for the next channel.
  void abandon(const SendOutcome& outcome, Outcomes& out);

  bool empty() const { return entries_.empty(); }
  /// Returns the number of delivery tags from the oldest unconfirmed message to the newest message.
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
  /// Maps message id hashes to delivery tags, for messages sent without an outrider.tag header. A
  /// hash collision is harmless: the later message merely gets that header.
  std::unordered_map<std::size_t, std::uint64_t> untagged_;
};

}  // namespace outrider
