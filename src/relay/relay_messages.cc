// Logical messages as rows: events without a table, and annotations of their transaction.
#include <optional>
#include <utility>

#include "outrider/base/murmur2.h"
#include "outrider/relay/relay.h"

namespace outrider {
namespace {

/// The position that names a message's own transaction. Its `lsn` is the end of its record, where
/// the commit record of another transaction may begin; the byte before belongs to nobody else.
Lsn name_of(const LogicalMessage& message) {
  return message.lsn.is_valid() ? Lsn::from_wire(message.lsn.to_wire() - 1) : message.lsn;
}

}  // namespace

/// A transactional message stands where it was sent between the rows of its transaction.
bool Relay::handle_message(const LogicalMessage& message, Now now) {
  if (!tracker_.in_transaction() || open_.lone != OpenTransaction::Lone::no) {
    return handle_lone_message(message, now);
  }
  if (open_.settled_before) {
    const Result<MapOutcome> mapped = map_message(message);
    return skip_settled(!mapped || *mapped == MapOutcome::event, now);
  }
  open_.context.index_in_transaction = open_.rows;
  return settle_message(map_message(message), now);
}

/// A non-transactional one comes as soon as it is in the log, before the transaction that sent it
/// and also when that one rolls back. If it is an event it is a transaction of its own: it is
/// confirmed like one, and its position passes no row that is not acknowledged.
bool Relay::handle_lone_message(const LogicalMessage& message, Now now) {
  std::optional<Result<MapOutcome>> mapped;
  if (!tracker_.in_transaction()) {
    const Begin begin{0, name_of(message), now.wall};
    open_.context = RowContext{begin.xid, begin.commit_lsn, begin.commit_time, 0};
    mapped = map_message(message);
    if (*mapped && **mapped != MapOutcome::event) {
      ++counters_.messages;
      return true;
    }
    handle_begin(begin, Begin{murmur2(message.content), begin.commit_lsn, WallTime{}}, now);
    open_.lone =
        open_.settled_before ? OpenTransaction::Lone::settled : OpenTransaction::Lone::begun;
    if (open_.settled_before && tracker_.in_transaction()) {
      skip_settled(true, now);
    }
  }
  if (open_.lone == OpenTransaction::Lone::begun && tracker_.in_transaction()) {
    // One that waited is mapped anew: a dead letter may have been sent again meanwhile.
    if (!settle_message(mapped ? std::move(*mapped) : map_message(message), now)) {
      return false;
    }
    open_.lone = OpenTransaction::Lone::settled;
  }
  if (shutdown_.error() || !tracker_.in_transaction()) {
    return true;
  }
  return handle_commit(Commit{name_of(message), message.lsn}, now);
}

/// Into `row_`.
Result<MapOutcome> Relay::map_message(const LogicalMessage& message) {
  row_.event = OutboxEvent{};
  row_bytes_ = message.content.size();
  return mapper_.map_message(message, open_.context, row_);
}

bool Relay::settle_message(const Result<MapOutcome>& mapped, Now now) {
  if (mapped && *mapped == MapOutcome::not_outbox) {
    ++counters_.messages;
    return true;
  }
  if (mapped && *mapped == MapOutcome::annotation) {
    if (auto added = open_.annotations.add(row_.record.headers); !added) {
      return handle_row(&added.error(), now);
    }
    return true;
  }
  return handle_row(mapped ? nullptr : &mapped.error(), now);
}

}  // namespace outrider
