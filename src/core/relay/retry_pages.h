// RetryPages reads the dead letters of one run of retries, a page at a time.
//
// Letters that park no key come first, in the order of their numbers. Parked lanes follow, many in
// one page and each in the order of its rows. Lanes take turns, so one that keeps growing starves
// no other. A lane is freed when the table has no letter of it, and none is on its way there.
// Thread: loop. Pure. Limits: the names of the run's lanes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/ports/dead_letter_store.h"
#include "core/relay/letter_batch.h"
#include "core/relay/letter_book.h"

namespace outrider {

struct RetryRequest {
  DeadLetterFilter filter;
  std::string topic;         ///< Send there instead; empty: where the row belongs.
  bool release_key = false;  ///< All letters of filter.parked_key, then the key is free.
  bool ahead = false;        ///< Only the selected letters, although their key is parked.
};

/// The topics and routes that a run has found missing, each with the time of its next try.
using AbsentDestinations = std::map<Destination, MonoTime>;

class RetryPages {
 public:
  /// The letters of a command. One that parks a key brings its whole lane.
  RetryPages(LetterBook& book, const RetryRequest& request);
  /// The lanes that add() names, after the due letters that park no key if `with_loose`.
  RetryPages(LetterBook& book, bool with_loose);

  void add(const Lane& lane);
  bool wants(const Lane& lane) const { return wanted_.contains(lane); }
  /// The run leaves the lane, which stays parked.
  void drop(const Lane& lane) { wanted_.erase(lane); }
  /// A row of the lane has become a letter just now.
  void note_letter(const Lane& lane);

  bool reads_lanes() const { return stage_ == Stage::lanes; }
  /// True if a lane of the run has got a letter since the last page was asked for.
  bool has_grown() const { return !grown_.empty(); }
  bool is_done() const { return reads_lanes() && wanted_.empty(); }

  /// Begins to fetch the next page, or returns false if none is left. With `probes` it reads about
  /// one letter of each lane, since that will probably be refused again.
  bool ask(DeadLetterReader& place, const AbsentDestinations& absent, bool probes, Now now);
  /// Returns the letters of the answer that are to be sent.
  std::list<RetriedLetter> take(std::vector<StoredLetter> page);
  /// This letter and the later ones of its page were not sent, and are to be read again.
  void read_again_from(const RetriedLetter& letter);

 private:
  enum class Stage : std::uint8_t { loose, selection, lanes };

  void select(const StoredLetter& letter);
  void form_group(const AbsentDestinations& absent);
  DeadLetterFilter group_filter() const;
  std::list<RetriedLetter> take_lanes(std::vector<StoredLetter> page);

  LetterBook& book_;
  DeadLetterFilter filter_;
  Stage stage_ = Stage::loose;
  bool selects_lanes_ = false;
  std::int64_t after_ = 0;

  std::set<Lane> wanted_;
  std::deque<Lane> queue_;  ///< It may still name lanes that are no longer wanted.
  std::set<Lane> group_;    ///< The lanes of the next page.
  std::set<Lane> grown_;
  std::size_t group_max_ = 0;
  std::uint32_t page_max_ = 0;
  /// Set while the pages of this group have had only letters of other lanes.
  std::optional<RowPlace> rows_from_;
};

}  // namespace outrider
