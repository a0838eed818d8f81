#include "core/relay/origins.h"

#include <string>
#include <variant>

namespace outrider {
namespace {

using OriginPart = RecordOrigin::Part;

/// Adds the slot's identity to the deduplication id. The timeline is left out, so that rows keep
/// their ids when a promoted standby replays them.
void describe_slot(const SlotIdentity& slot, const OriginPart& part) {
  part(slot.system_id);
  part(slot.database);
  part(slot.slot);
}

void describe_place(const RowPlace& place, const OriginPart& part) {
  part(place.commit_lsn.to_string());
  part(std::to_string(place.index));
}

void describe_time(WallTime time, const OriginPart& part) {
  part(std::to_string(time.time_since_epoch().count()));
}

/// Adds the row's content to the deduplication id. Commit LSN and row index alone are ambiguous,
/// because the indexes within a transaction shift when the set of outbox tables changes.
void describe_content(const PendingChange& row, const OriginPart& part) {
  if (row.undecodable) {
    part("undecodable");
    part(row.undecodable->bytes);
    return;
  }
  if (const auto* message = std::get_if<LogicalMessage>(&row.change)) {
    part("message");
    part(message->prefix);
    part(message->content);
    return;
  }
  const auto& insert = std::get<Insert>(row.change);
  part("row");
  part(insert.relation->name.schema);
  part(insert.relation->name.table);
  for (const ColumnValue& value : insert.values) {
    part(value.state == ColumnValue::State::text ? "text" : "none");
    part(value.text);
  }
}

}  // namespace

// The deduplication id needs more than the LSN, because a restored server or a promoted standby
// that lagged writes different transactions at the same LSNs.
void RowOrigin::describe(const Part& part) const {
  describe_slot(source_.identity(), part);
  if (const std::string in_table = source_.table_row(); !in_table.empty()) {
    part("table");
    part(in_table);
  } else if (transaction_.lone == OpenTransaction::Lone::no) {
    part("transaction");
    describe_place(place_, part);
    describe_time(transaction_.context.commit_time, part);
  } else {
    // A non-transactional message has no commit time, so its deduplication id uses the server's
    // start time and timeline to tell copies of a server apart.
    part("lone");
    describe_place(place_, part);
    part(source_.server_run());
    part(std::to_string(source_.identity().timeline));
  }
  describe_content(row_, part);
}

void LetterOrigin::describe(const Part& part) const {
  describe_slot(slot_, part);
  part("letter");
  part(std::to_string(letter_.number));
  describe_place(letter_.row, part);
  describe_time(letter_.commit_time, part);
  describe_time(letter_.failed_at.value_or(WallTime{}), part);
  part(std::to_string(letter_.attempts));
  part(letter_.event_id);
}

}  // namespace outrider
