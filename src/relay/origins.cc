#include "outrider/relay/origins.h"

#include <string>
#include <variant>

namespace outrider {
namespace {

using OriginPart = RecordOrigin::Part;

/// The timeline is omitted, because a promoted standby replays the same rows.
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

/// Rows are renumbered when the set of outbox tables changes, so a position alone is ambiguous.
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

// A restored copy, and a standby that lagged, write other transactions at the same positions.
void RowOrigin::describe(const Part& part) const {
  describe_slot(source_.identity(), part);
  if (const std::string in_table = source_.table_row(); !in_table.empty()) {
    part("table");
    part(in_table);
  } else if (transaction_.lone == OpenTransaction::Lone::no) {
    part("transaction");
    describe_place(place_, part);
    describe_time(transaction_.context.commit_time, part);
  } else {  // A non-transactional message has no time in the WAL.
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
