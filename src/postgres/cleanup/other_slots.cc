#include "postgres/cleanup/other_slots.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "postgres/peers/slot_inquiry.h"

namespace outrider {
namespace {

CleanupObstacle slot_obstacle(const std::string& slot, std::string_view why, std::string hint) {
  return {
      CleanupObstacle::Reason::other_slot,
      fmt::format("no row is removed, because slot \"{}\" of cleanup.other_slots {}", slot, why),
      std::move(hint)};
}

}  // namespace

OtherSlots::OtherSlots(PipelineConfig config) : config_(std::move(config)) {
  for (const std::string& name : config_.cleanup.other_slots) {
    slots_.push_back({name, is_in_file(name)});
  }
}

bool OtherSlots::is_in_file(const std::string& slot) const {
  const auto& file = config_.cleanup.file_pipelines;
  return file && std::ranges::any_of(*file, [&slot](const PipelineConfig& each) {
           return each.source.slot == slot && each.source.mode == SourceMode::wal;
         });
}

bool OtherSlots::is_in_database(const std::string& slot) const {
  return std::ranges::count(unnamed_, slot) > 0;
}

// A slot that is still being created has no position yet.
std::string OtherSlots::statement() const {
  return fmt::format(
      R"(SELECT slot_name, confirmed_flush_lsn, wal_status, temporary, {announced} AS announced
FROM pg_catalog.pg_replication_slots other
WHERE database = pg_catalog.current_database() AND confirmed_flush_lsn IS NOT NULL
ORDER BY 1)",
      fmt::arg("announced", slots_.empty() ? "NULL" : announced_sql("other.slot_name")));
}

void OtherSlots::take(const QueryResult& rows) {
  unnamed_.clear();
  for (Slot& slot : slots_) slot.fault = "does not exist in this database";
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const std::string name = rows.text(row, "slot_name");
    if (const auto slot = std::ranges::find(slots_, name, &Slot::name); slot != slots_.end()) {
      slot->fault = rows.text(row, "wal_status") == "lost" ? "was invalidated" : nullptr;
      slot->confirmed = Lsn::parse(rows.text(row, "confirmed_flush_lsn")).value_or(Lsn());
      slot->has_relay |= !rows.text(row, "announced").empty();
    } else if (name != config_.source.slot && !rows.is_true(row, "temporary")) {
      unnamed_.push_back(name);
    }
  }
}

std::optional<CleanupObstacle> OtherSlots::missing() const {
  for (const Slot& slot : slots_) {
    if (slot.fault == nullptr) continue;
    return slot_obstacle(slot.name, slot.fault,
                         "set up its reader, or take the slot out of the list; if another program "
                         "reads it, first let that program catch up from the table");
  }
  return std::nullopt;
}

std::optional<CleanupObstacle> OtherSlots::behind(Lsn mark) const {
  for (const Slot& slot : slots_) {
    if (slot.fault != nullptr) return missing();
    if (slot.confirmed < mark) {
      return slot_obstacle(slot.name, fmt::format("has not reached {}", mark.to_string()),
                           "the clean-up goes on by itself when its reader has caught up");
    }
  }
  return std::nullopt;
}

// PostgreSQL does not record what a slot reads. Whoever has written the list has thought of the
// slots outside the file.
std::optional<Error> OtherSlots::unheeded() const {
  if (config_.cleanup.names_other_slots) return std::nullopt;
  std::vector<std::string> readers;
  for (const std::string& slot : unnamed_) {
    if (!is_in_file(slot)) readers.push_back(fmt::format("slot \"{}\"", slot));
  }
  if (readers.empty()) return std::nullopt;
  return Error{ErrorKind::configuration,
               fmt::format("the clean-up does not wait for {}, unless that is an Outrider with "
                           "receipts, and it may still need the rows",
                           join(readers, ", ")),
               "list the slots that read the outbox in cleanup.other_slots, or write [] if none "
               "does",
               ""};
}

}  // namespace outrider
