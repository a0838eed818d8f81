// KnownLetters: rows whose dead letter was stored before this stream began.
//
// After a crash between a letter and the position the row comes again. Its place is taken: were it
// sent because its fault is over by now, the letter, sent again, would be a second copy. So letters
// of rows that are still to come are read when a stream begins, a page at a time, and until the
// stream has passed them none of them is sent again. Owns at most one page, of some 50 bytes a
// letter. Thread: loop. Pure. The rule: docs/reference/delivery.md, "Dead letters".
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/lsn.h"
#include "core/ports/dead_letter_store.h"

namespace outrider {

class KnownLetters {
 public:
  static constexpr std::uint32_t kPage = 1'000;

  struct Letter {
    RowPlace row;
    WallTime commit_time{};
    bool mapped = false;      ///< `content` is of the event's id, else of the raw row.
    std::size_t content = 0;  ///< A digest, good in this process only.
  };
  static std::size_t digest(std::string_view text) { return std::hash<std::string_view>{}(text); }

  /// A stream begins at `from`; letters were stored of rows before `until`.
  void read(Lsn from, Lsn until);

  /// While the place has no other fetch under way.
  void drive(DeadLetterReader& place, Lsn flushed, Now now);

  /// False: what is known of this row is still being read. Rows are asked for in their order.
  bool reached(const RowPlace& row);

  /// After reached(): the letter at that place, which may be another row's if the outbox tables
  /// were changed since.
  const Letter* find(const RowPlace& row, WallTime commit_time) const;
  /// After reached(): all letters at that place. There are several after a restore.
  std::vector<Letter> all_at(const RowPlace& row) const;

  /// The stream has passed all of them.
  bool passed(Lsn flushed) const;

 private:
  std::deque<Letter> letters_;  ///< In the order of the rows.
  RowPlace next_;               ///< Where the next page begins.
  Lsn until_;
  bool more_ = false;
  bool fetching_ = false;
  bool outdated_ = false;  ///< What is being fetched was asked for before the last read().
};

}  // namespace outrider
