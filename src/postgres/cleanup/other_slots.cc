#include "postgres/cleanup/other_slots.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/parse_number.h"
#include "core/route/table_rule.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

bool may_share_tables(const OutboxConfig& one, const OutboxConfig& other) {
  const TableRule first = TableRule::create(one).value_or(TableRule());
  const TableRule second = TableRule::create(other).value_or(TableRule());
  const auto in_both = [&](const QualifiedName& name) {
    return first.matches(name) && second.matches(name);
  };
  return std::ranges::any_of(first.names(), in_both) ||
         std::ranges::any_of(second.names(), in_both) ||
         (first.has_patterns() && second.has_patterns());
}

CleanupObstacle slot_obstacle(const std::string& slot, std::string_view why, std::string hint) {
  return {
      CleanupObstacle::Reason::other_slot,
      fmt::format("no row is removed, because slot \"{}\" of cleanup.other_slots {}", slot, why),
      std::move(hint)};
}

}  // namespace

const PipelineConfig* pipeline_of_slot(const CleanupConfig& cleanup, const std::string& slot) {
  if (!cleanup.file_pipelines) return nullptr;
  for (const PipelineConfig& each : *cleanup.file_pipelines) {
    if (each.source.slot == slot && each.source.mode == SourceMode::wal) return &each;
  }
  return nullptr;
}

OtherSlots::OtherSlots(PipelineConfig config) : config_(std::move(config)) {
  for (const std::string& name : config_.cleanup.other_slots) {
    Slot& slot = slots_.emplace_back(Slot{name});
    if (const PipelineConfig* reader = pipeline_of_slot(config_.cleanup, name)) {
      slot.selection = selection_digest(reader->outbox);
      slot.has_relay = true;
    }
  }
}

// A slot that is still being created has no position yet.
std::string OtherSlots::statement() const {
  return fmt::format(
      R"(SELECT slot_name, confirmed_flush_lsn, wal_status, temporary,
  {notice} AS notice,
  {wal_end} AS wal_end
FROM pg_catalog.pg_replication_slots s
WHERE database = pg_catalog.current_database() AND confirmed_flush_lsn IS NOT NULL
ORDER BY 1)",
      fmt::arg("notice", empty() ? "NULL" : read_notice_sql()), fmt::arg("wal_end", kWalEndSql));
}

void OtherSlots::take(const QueryResult& rows) {
  unnamed_.clear();
  for (Slot& slot : slots_) {
    slot.fault = "does not exist in this database";
    slot.notice.reset();
  }
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    const std::string name = rows.text(row, "slot_name");
    wal_end_ = Lsn::parse(rows.text(row, "wal_end")).value_or(Lsn());
    if (const auto slot = std::ranges::find(slots_, name, &Slot::name); slot != slots_.end()) {
      slot->fault = rows.text(row, "wal_status") == "lost" ? "was invalidated" : nullptr;
      slot->confirmed = Lsn::parse(rows.text(row, "confirmed_flush_lsn")).value_or(Lsn());
      slot->notice = take_notice(rows.text(row, "notice"));
    } else if (name != config_.source.slot && !rows.is_true(row, "temporary")) {
      unnamed_.push_back(name);
    }
  }
}

// The text is the position since which all slots are whole, or 0, and then their names. The name of
// a slot that has had a notice ends in "!".
bool OtherSlots::follow(std::string& noted, Lsn empty_at) {
  const std::vector<std::string_view> known = split_at(noted, ',');
  const bool begins_empty = noted.empty() && empty_at.is_valid();
  Lsn since = begins_empty ? empty_at : Lsn();
  if (!noted.empty()) since = Lsn::from_wire(parse_number<std::uint64_t>(known[0]).value_or(0));
  bool anew = !since.is_valid();
  Lsn now = wal_end_;
  std::string names;
  for (Slot& slot : slots_) {
    const bool had_relay = std::ranges::count(known, slot.name + '!') > 0;
    const Lsn whole_since = slot.notice ? slot.notice->since : Lsn();
    anew |= whole_since > since ||
            !(begins_empty || had_relay || std::ranges::count(known, slot.name) > 0);
    now = std::max(now, whole_since);
    slot.has_relay |= had_relay || slot.notice.has_value();
    names += fmt::format(",{}{}", slot.name, slot.has_relay ? "!" : "");
  }
  const bool usable = !empty() && !missing();
  noted = empty() ? "" : std::to_string(usable ? (anew ? now : since).to_wire() : 0) + names;
  return usable && anew;
}

std::optional<CleanupObstacle> OtherSlots::missing() const {
  for (const Slot& slot : slots_) {
    if (slot.fault == nullptr) continue;
    return slot_obstacle(slot.name, slot.fault,
                         "set up its pipeline, or take the slot out of the list; once it is back, "
                         "the rows from before stay, since its reader may have missed them");
  }
  return std::nullopt;
}

std::optional<CleanupObstacle> OtherSlots::behind(Lsn mark) const {
  for (const Slot& slot : slots_) {
    if (slot.fault != nullptr) return missing();
    if (slot.has_relay && !slot.notice) {
      return slot_obstacle(slot.name, "has no relay that vouches for it",
                           "start its pipeline with this release, or solve the problem that its "
                           "status names");
    }
    if (slot.selection && slot.notice && slot.notice->selection != *slot.selection) {
      return slot_obstacle(slot.name,
                           "is read with another filter or other tables than this file's",
                           "give all relays the same file, and reload them");
    }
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
  const CleanupConfig& cleanup = config_.cleanup;
  std::vector<std::string> readers;
  for (const std::string& slot : unnamed_) {
    const PipelineConfig* reader = pipeline_of_slot(cleanup, slot);
    if (reader != nullptr ? may_share_tables(config_.outbox, reader->outbox)
                          : !cleanup.names_other_slots) {
      readers.push_back(fmt::format("slot \"{}\"", slot));
    }
  }
  for (std::size_t i = 0; cleanup.file_pipelines && i < cleanup.file_pipelines->size(); ++i) {
    const PipelineConfig& each = (*cleanup.file_pipelines)[i];
    if (each.source.mode == SourceMode::polling && each.source.dsn == config_.source.dsn &&
        may_share_tables(config_.outbox, each.outbox)) {
      readers.push_back(fmt::format("polling pipeline \"{}\"", each.name));
    }
  }
  if (readers.empty()) return std::nullopt;
  return Error{ErrorKind::configuration,
               fmt::format("the clean-up does not wait for {}, which may still need the rows",
                           join(readers, ", ")),
               "list the slots that read the outbox in cleanup.other_slots, or write [] if none "
               "does; where a pipeline polls the outbox, let that one clean up",
               ""};
}

}  // namespace outrider
