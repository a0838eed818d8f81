#include "service/pipeline/letter_desk.h"

#include <utility>

namespace outrider {

LetterDesk::LetterDesk(DeadLetterReader& place) : place_(place) {}

void LetterDesk::drive(Now now) {
  now_ = now;
  serve();
}

void LetterDesk::serve() {
  if (reading_ != nullptr) {
    auto letters = place_.take_fetched();
    if (!letters) {
      return;
    }
    // A seat that has asked again has a new user, who must not get its predecessor's answer.
    Seat* const seat = std::exchange(reading_, nullptr);
    if (!seat->wish_) seat->fetched_ = std::move(letters);
  }
  // The core first: its rows wait, operators can.
  for (Seat* seat : {&core_, &commands_}) {
    if (seat->wish_) {
      const Seat::Wish wish = *std::exchange(seat->wish_, std::nullopt);
      reading_ = seat;
      place_.fetch(wish.filter, wish.after, wish.count, now_);
      return;
    }
  }
}

bool LetterDesk::Seat::ready() const { return desk_.place_.ready(); }

bool LetterDesk::Seat::names_rows() const { return desk_.place_.names_rows(); }

void LetterDesk::Seat::fetch(const DeadLetterFilter& filter, std::int64_t after,
                             std::uint32_t count, Now now) {
  desk_.now_ = now;
  fetched_.reset();
  wish_ = Wish{filter, after, count};
  desk_.serve();
}

std::optional<std::vector<StoredLetter>> LetterDesk::Seat::take_fetched() {
  desk_.serve();
  return std::exchange(fetched_, std::nullopt);
}

void LetterDesk::Seat::resolve(const RetryOutcome& outcome, Now now) {
  desk_.place_.resolve(outcome, now);
}

void LetterDesk::Seat::discard(std::int64_t number, Now now) { desk_.place_.discard(number, now); }

std::size_t LetterDesk::Seat::unresolved() const { return desk_.place_.unresolved(); }

Trouble LetterDesk::Seat::trouble() const { return desk_.place_.trouble(); }

}  // namespace outrider
