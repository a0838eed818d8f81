#include "service/admin/fate_words.h"

#include <cstddef>
#include <utility>

#include "service/admin/event_answer.h"

namespace outrider {
namespace {

using event_state::kDeadLetter;
using event_state::kDelivered;
using event_state::kDiscarded;
using event_state::kFiltered;
using event_state::kInFlight;
using event_state::kUnknown;
using event_state::kWaiting;

constexpr std::pair<Fate, FateWords> kFateWords[] = {
    {Fate::in_kafka, {kDelivered, "", "kafka", "Its record is in Kafka."}},
    {Fate::acknowledged, {kDelivered, "", "relay", "{broker} acknowledged it."}},
    {Fate::republished,
     {kDelivered, "republished", "dead_letters",
      "It was set aside at first. Its row was then republished, and {broker} acknowledged it."}},
    {Fate::receipted,
     {kDelivered, "receipt", "table",
      "It was acknowledged: its row has a receipt, and it is neither a dead letter nor "
      "discarded."}},
    {Fate::unacknowledged,
     {kInFlight, "unacknowledged", "relay",
      "The relay is sending it, and {broker} has not acknowledged it yet."}},
    {Fate::uncommitted,
     {kInFlight, "uncommitted", "relay",
      "Kafka has it in a transaction that is not yet known to be committed."}},
    {Fate::held, {kWaiting, "held", "relay", "The relay has read it and cannot send it yet."}},
    {Fate::queued,
     {kWaiting, "queued", "relay",
      "The relay has read it, and sends it once the earlier events of its key are through."}},
    {Fate::interrupted,
     {kWaiting, "interrupted", "relay",
      "An attempt to send it was not acknowledged. The relay will try again."}},
    {Fate::topic_fails,
     {kWaiting, "topic_fails", "relay",
      "Its topic takes no records. It is safe, and is sent when the topic works again."}},
    {Fate::refused,
     {kWaiting, "refused", "relay",
      "It cannot be sent, and is about to be stored as a dead letter."}},
    {Fate::dead_letter,
     {kDeadLetter, "", "dead_letters", "It could not be sent ({why}), and is kept {kept}."}},
    {Fate::key_parked,
     {kWaiting, "key_parked", "dead_letters",
      "An earlier event of its key was refused. This one is kept {kept}, and is sent when the key "
      "is released."}},
    {Fate::postponed,
     {kWaiting, "postponed", "dead_letters",
      "Its receiver does not take it yet. It is kept {kept}, and is tried again."}},
    {Fate::discarded,
     {kDiscarded, "", "dead_letters",
      "It was set aside, and an operator has discarded it. The relay will not send it."}},
    {Fate::filtered, {kFiltered, "", "table", "The pipeline's filter does not select its type."}},
    {Fate::backlog,
     {kWaiting, "backlog", "table",
      "It is safe in PostgreSQL, and the relay has not published it yet."}},
    {Fate::snapshot,
     {kWaiting, "snapshot", "table",
      "It is safe in the outbox table. The snapshot of older rows is not finished."}},
    {Fate::accepted,
     {kUnknown, "accepted", "table", "It was not sent, and an operator has accepted that."}},
    {Fate::missed,
     {kUnknown, "missing", "table",
      "It was not sent: the relay has passed its row, which has no receipt. The row is safe in the "
      "outbox table, and outrider repair --apply sends all such rows."}},
    {Fate::perhaps_discarded,
     {kUnknown, "perhaps_discarded", "dead_letters",
      "An event with this id was discarded, but that may have been one of another table, or an "
      "older one."}},
    {Fate::receipt_alone,
     {kUnknown, "receipt", "table",
      "Its row has a receipt, so it was either delivered or set aside. The dead letters or the "
      "discards could not be searched to tell which."}},
    {Fate::letter_gone,
     {kUnknown, "letter_gone", "relay",
      "It was set aside, and is not among the dead letters now. It may have been sent by another "
      "relay, or be about to be sent again."}},
    {Fate::letter_unread,
     {kUnknown, "letters_unread", "relay",
      "It was set aside. The dead letters could not be searched, so it may have been retried or "
      "discarded since."}},
    {Fate::unconfirmed,
     {kUnknown, "unconfirmed", "table",
      "It is safe in PostgreSQL. The relay has not confirmed its row yet, and may or may not have "
      "sent it."}},
    {Fate::in_gap,
     {kUnknown, "gap", "table",
      "It may be missing: the pipeline has a gap, and nothing shows that this event was "
      "acknowledged. Its row is safe in the outbox table."}},
    {Fate::passed,
     {kUnknown, "passed", "table",
      "The relay has passed its row, and nothing shows whether it was acknowledged. Usually it "
      "was, unless the row is older than the pipeline."}},
    {Fate::no_slot,
     {kUnknown, "no_slot", "table",
      "Its row is in the outbox table. There is no usable replication slot that could deliver "
      "it."}},
    {Fate::absent,
     {kUnknown, "missing", "table",
      "The relay has passed its row, but its topic has no record of it. It was never sent, unless "
      "the route has changed since or Kafka has lost the record."}},
    {Fate::unmappable,
     {kUnknown, "unmappable", "table",
      "Its row is in the outbox table. This configuration cannot send it, and it has no dead "
      "letter."}},
    {Fate::retention,
     {kUnknown, "retention", "table",
      "Its row is in the outbox table. It is not in its topic, where retention may have removed "
      "it."}},
    {Fate::compaction,
     {kUnknown, "compaction", "table",
      "Its row is in the outbox table. It is not in its topic, where compaction may have removed "
      "it."}},
    {Fate::open_transaction,
     {kUnknown, "open_transaction", "table",
      "Its row is in the outbox table. An open Kafka transaction hides the end of its topic."}},
};

constexpr bool is_in_order_of_fates() {
  std::size_t index = 0;
  for (const auto& each : kFateWords) {
    if (static_cast<std::size_t>(each.first) != index++) return false;
  }
  return index == static_cast<std::size_t>(Fate::open_transaction) + 1;
}
static_assert(is_in_order_of_fates());

}  // namespace

FateWords words_of(Fate fate) { return kFateWords[static_cast<std::size_t>(fate)].second; }

}  // namespace outrider
