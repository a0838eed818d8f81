#include "outrider/relay/holdup.h"

#include <fmt/format.h>

#include "outrider/base/text.h"

namespace outrider {

bool Holdup::hold(std::uint64_t sequence, const MappedRow& row, const std::string& why) {
  const bool is_new = why != why_;
  sequence_ = sequence;
  row_waits_ = true;
  why_ = why;
  const OutboxEvent& event = row.event;
  // Leave out the event's key, which must not be exposed: this text appears on the status page.
  event_ = event.event_id.empty() ? std::string()
                                  : fmt::format("; the first event that waits is {} (type {})",
                                                quote_escaping(event.event_id, '"'),
                                                quote_escaping(event.event_type, '"'));
  return is_new;
}

void LetterStreak::update(std::uint64_t acknowledged) {
  if (acknowledged == acknowledged_) return;
  end();
  acknowledged_ = acknowledged;
}

void LetterStreak::add_letter(std::uint64_t acknowledged) {
  update(acknowledged);
  ++letters_;
}

void LetterStreak::blame(const Error& fault, std::string_view event_id,
                         std::uint64_t acknowledged) {
  update(acknowledged);
  if (!cause_.empty()) return;
  cause_ = fmt::format("event {} was refused: {}", quote_escaping(event_id, '"'),
                       outrider::describe(fault));
}

std::string LetterStreak::describe(std::uint64_t acknowledged) const {
  if (acknowledged != acknowledged_ || letters_ < kLettersToReport || cause_.empty()) return {};
  return fmt::format(
      "the last {} rows all became dead letters, and their keys are parked (nothing is lost); {}",
      letters_, cause_);
}

}  // namespace outrider
