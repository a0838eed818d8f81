#include "core/relay/known_letters.h"

#include <algorithm>

namespace outrider {

void KnownLetters::read(Lsn from, Lsn until) {
  letters_.clear();
  next_ = RowPlace{from, 0};
  until_ = until;
  more_ = true;
  outdated_ = fetching_;
}

void KnownLetters::drive(DeadLetterReader& place, Lsn flushed, Now now) {
  if (fetching_) {
    const auto page = place.take_fetched();
    if (!page) {
      return;
    }
    fetching_ = false;
    if (!outdated_) {
      more_ = !page->empty();
      for (const StoredLetter& letter : *page) {
        letters_.push_back({letter.row, letter.commit_time, letter.mapped,
                            digest(letter.mapped ? letter.event_id : letter.raw_row)});
        next_ = RowPlace{letter.row.commit_lsn, letter.row.index + 1};
      }
    }
    outdated_ = false;
  }
  while (!letters_.empty() && letters_.front().row.commit_lsn < flushed) {
    letters_.pop_front();
  }
  if (more_ && letters_.empty()) {
    DeadLetterFilter ahead;
    ahead.rows_from = next_;
    ahead.rows_before = until_;
    ahead.with_discarded = true;
    place.fetch(ahead, 0, kPage, now);
    fetching_ = true;
  }
}

bool KnownLetters::reached(const RowPlace& row) {
  while (!letters_.empty() && letters_.front().row < row) {
    letters_.pop_front();
  }
  return !letters_.empty() || !more_;
}

const KnownLetters::Letter* KnownLetters::find(const RowPlace& row, WallTime commit_time) const {
  for (const Letter& letter : letters_) {
    if (letter.row != row) {
      break;
    }
    if (letter.commit_time == commit_time) {
      return &letter;
    }
  }
  return nullptr;
}

std::vector<KnownLetters::Letter> KnownLetters::all_at(const RowPlace& row) const {
  const auto elsewhere = [&row](const Letter& letter) { return letter.row != row; };
  return {letters_.begin(), std::ranges::find_if(letters_, elsewhere)};
}

bool KnownLetters::passed(Lsn flushed) const {
  return !more_ && (letters_.empty() || letters_.back().row.commit_lsn < flushed);
}

}  // namespace outrider
