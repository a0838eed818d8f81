// OtherSlots knows the database's other logical slots, and whether those in cleanup.other_slots
// have passed the clean-up's mark.
//
// Of another program's slot only the position is known. An Outrider shows itself by its
// announcement (slot_inquiry.h), and must then have receipts (table_readers.h). Pure: the caller
// runs statement() and passes its rows to take().
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/config.h"
#include "postgres/cleanup/cleanup_obstacles.h"
#include "postgres/client/query_result.h"

namespace outrider {

class OtherSlots {
 public:
  struct Slot {
    std::string name;
    bool is_in_file = false;
    bool has_relay = false;  ///< This process has seen an Outrider read it.
    const char* fault = nullptr;
    Lsn confirmed = {};
  };

  explicit OtherSlots(PipelineConfig config);

  std::string statement() const;
  void take(const QueryResult& rows);

  /// Whether our own pipeline has this slot name, and polls.
  bool is_polled_as(const std::string& slot) const {
    return config_.source.mode == SourceMode::polling && slot == config_.source.slot;
  }
  const std::vector<Slot>& listed() const { return slots_; }
  /// Whether the database has this slot, which is not listed.
  bool is_in_database(const std::string& slot) const;
  /// Names a listed slot that cannot deliver any row.
  std::optional<CleanupObstacle> missing() const;
  /// Names a listed slot that is not known to have delivered everything before `mark`.
  std::optional<CleanupObstacle> behind(Lsn mark) const;
  /// A warning about slots that may read the outbox, and that neither the file nor the list has.
  std::optional<Error> unheeded() const;

 private:
  bool is_in_file(const std::string& slot) const;

  PipelineConfig config_;
  std::vector<Slot> slots_;
  std::vector<std::string> unnamed_;  ///< The other logical slots of this database.
};

}  // namespace outrider
