// OtherSlots decides whether the slots in cleanup.other_slots let the clean-up remove a row.
//
// Each must have passed the row, and must have existed without a gap since before the row was
// written. A slot that an Outrider reads counts only beside that relay's notice (slot_notice.h); of
// any other slot only the position is known. What has to survive a restart is kept in
// Coverage::other_slots. Pure: the caller runs statement() and passes its rows to take().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "config/config.h"
#include "postgres/catalog/slot_notice.h"
#include "postgres/cleanup/cleanup_obstacles.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// The pipeline of the same file that reads this slot, or null.
const PipelineConfig* pipeline_of_slot(const CleanupConfig& cleanup, const std::string& slot);

class OtherSlots {
 public:
  explicit OtherSlots(PipelineConfig config);

  bool empty() const { return slots_.empty(); }
  std::string statement() const;
  void take(const QueryResult& rows);

  /// Updates `noted`. Returns true if a slot may have missed the rows that are there now, so that
  /// the coverage has to begin anew. `empty_at`: the tables were empty there; invalid if unknown.
  bool follow(std::string& noted, Lsn empty_at);

  /// Names a slot that cannot deliver any row.
  std::optional<CleanupObstacle> missing() const;
  /// Names a slot that is not known to have delivered everything before `mark`.
  std::optional<CleanupObstacle> behind(Lsn mark) const;
  /// A warning about readers of the outbox that the clean-up does not wait for.
  std::optional<Error> unheeded() const;

 private:
  struct Slot {
    std::string name;
    std::optional<std::uint32_t> selection = {};  ///< By the file, if its pipeline is there.
    bool has_relay = false;                       ///< An Outrider is known to read it.
    const char* fault = nullptr;
    Lsn confirmed = {};
    std::optional<SlotNotice> notice = {};
  };

  PipelineConfig config_;
  std::vector<Slot> slots_;
  std::vector<std::string> unnamed_;  ///< The other logical slots of this database.
  Lsn wal_end_;
};

}  // namespace outrider
