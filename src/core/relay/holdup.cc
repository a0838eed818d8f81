#include "core/relay/holdup.h"

#include <fmt/format.h>

#include "base/text.h"
#include "core/model/event_name.h"

namespace outrider {

bool Holdup::hold(std::uint64_t sequence, const OutboxEvent& event, std::string_view topic,
                  Error why, MonoTime now) {
  const bool is_new = !why_ || why.message != why_->message;
  if (!why_ || sequence != event_.sequence) {
    event_ = {sequence, std::string(event.event_id), std::string(topic), 0, now, {}};
  }
  if (!row_waits_ || event_.attempts == 0) ++event_.attempts;
  event_.error = why;
  row_waits_ = true;
  why.event = event_name(event);
  why_ = std::move(why);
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
  if (cause_) return;
  cause_ = prefixed(fmt::format("event {} was refused: ", quote_escaping(event_id, '"')), fault);
  cause_->summary = fault.headline();
}

Trouble LetterStreak::trouble(std::uint64_t acknowledged) const {
  if (acknowledged != acknowledged_ || letters_ < kLettersToReport || !cause_) return {};
  Error why = prefixed(
      fmt::format(
          "the last {} rows all became dead letters, and their keys are parked (nothing is lost); ",
          letters_),
      *cause_);
  why.summary = fmt::format("the last {} rows are dead letters: {}", letters_, cause_->summary);
  return why;
}

}  // namespace outrider
