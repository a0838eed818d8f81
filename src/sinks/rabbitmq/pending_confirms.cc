#include "sinks/rabbitmq/pending_confirms.h"

#include <functional>
#include <utility>

#include "base/parse_number.h"
#include "sinks/rabbitmq/amqp_frames.h"

namespace outrider {

std::uint64_t PendingConfirms::add(std::uint64_t ticket, std::string_view message_id) {
  const std::uint64_t tag = oldest_tag_ + entries_.size();
  const std::size_t hash = std::hash<std::string_view>()(message_id);
  const bool tagged = !untagged_.try_emplace(hash, tag).second;
  entries_.push_back({ticket, hash, tagged, false, nullptr});
  return tagged ? tag : 0;
}

Result<> PendingConfirms::returned(std::string_view message_id, std::string_view tag,
                                   Rejection why) {
  const std::size_t hash = std::hash<std::string_view>()(message_id);
  std::uint64_t number = parse_number<std::uint64_t>(tag).value_or(0);
  if (const auto found = untagged_.find(hash); tag.empty() && found != untagged_.end()) {
    number = found->second;
  }
  const bool known = number >= oldest_tag_ && number - oldest_tag_ < entries_.size();
  Entry* const entry = known ? &entries_[number - oldest_tag_] : nullptr;
  if (entry == nullptr || entry->settled || entry->id_hash != hash) {
    return amqp_violation("back a message that is not in flight");
  }
  entry->returned = std::make_unique<Rejection>(std::move(why));
  return {};
}

void PendingConfirms::finish(Entry& entry, const SendOutcome& outcome, Outcomes& out) {
  if (std::exchange(entry.settled, true)) return;
  if (!entry.tagged) untagged_.erase(entry.id_hash);
  if (entry.returned) {
    out.push_back({entry.ticket, SendOutcome::Kind::refused, std::move(*entry.returned)});
  } else {
    out.push_back({entry.ticket, outcome.kind, outcome.error});
  }
}

Result<> PendingConfirms::settle(std::uint64_t tag, bool multiple, const SendOutcome& outcome,
                                 Outcomes& out) {
  if (tag < oldest_tag_) return {};
  const std::uint64_t last = tag - oldest_tag_;
  if (last >= entries_.size()) return amqp_violation("a confirm for a message that was not sent");
  for (std::uint64_t at = multiple ? 0 : last; at <= last; ++at) finish(entries_[at], outcome, out);
  for (; !entries_.empty() && entries_.front().settled; ++oldest_tag_) entries_.pop_front();
  return {};
}

void PendingConfirms::abandon(const SendOutcome& outcome, Outcomes& out) {
  for (Entry& entry : entries_) finish(entry, outcome, out);
  entries_.clear();
  oldest_tag_ = 1;
}

}  // namespace outrider
