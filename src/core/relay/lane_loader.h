// LaneLoader parks the lanes of the letters that are in the table when a relay takes the slot.
//
// A letter that holds only its raw row goes where the present configuration routes it. So those
// letters are read and routed first, and no row may be sent until that is done. Thread: loop. Pure.
// Limits: one page of letters.
#pragma once

#include <cstdint>
#include <vector>

#include "core/ports/dead_letter_store.h"
#include "core/relay/letter_records.h"
#include "core/relay/parked_lanes.h"

namespace outrider {

class LaneLoader {
 public:
  LaneLoader(ParkedLanes& lanes, LetterRecords& records) : lanes_(lanes), records_(records) {}

  /// Letters outside the positions [from, until) are older than every row that is still to come.
  void load(const std::vector<ParkedKey>& stored, Lsn from, Lsn until);
  bool is_loading() const { return is_loading_; }
  /// Call it while is_loading(), and let nobody else fetch meanwhile.
  void drive(DeadLetterReader& place, Now now);

 private:
  void park(const Lane& lane, const RowPlace& row, bool mapped);

  ParkedLanes& lanes_;
  LetterRecords& records_;
  Lsn from_;
  Lsn until_;
  std::int64_t after_ = 0;
  bool is_loading_ = false;
  bool is_fetching_ = false;
};

}  // namespace outrider
