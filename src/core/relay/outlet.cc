#include "core/relay/outlet.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/murmur2.h"
#include "core/model/record_headers.h"
#include "core/relay/origins.h"

namespace outrider {

std::uint32_t in_flight_size(const Record& record) {
  std::uint64_t size =
      kRecordOverheadBytes + record.key.value_or("").size() + record.value.value_or("").size();
  for (const RecordHeader& header : record.headers) {
    size += header.name.size() + header.value.value_or("").size();
  }
  return static_cast<std::uint32_t>(
      std::min<std::uint64_t>(size, std::numeric_limits<std::uint32_t>::max()));
}

Outlet::Outlet(const RelayPorts& ports, const StreamHandshake& handshake, Traffic& traffic)
    : ports_(ports),
      transactions_(ports.sink.transactional()),
      handshake_(handshake),
      traffic_(traffic),
      trail_(ports.tracer, ports.source) {}

ProduceResult Outlet::produce(const Record& record, const OutgoingRow& row,
                              const RowDetails& details, bool divisible, Now now,
                              bool waits_for_topic) {
  const RowOrigin origin(ports_.source, row.transaction, row.source, row.place);
  ProduceOptions options = row.transaction.produce_options;
  options.origin = &origin;
  options.divisible = divisible;
  options.row = &details;
  options.waits_for_topic = waits_for_topic;
  ProduceResult produced = ports_.sink.produce(record, row.sequence, options, now);
  std::optional<Record> smaller;
  while (!produced && produced.error().reason == RejectReason::too_large) {
    smaller = without_yielding_headers(smaller ? *smaller : record);
    if (!smaller) break;
    produced = ports_.sink.produce(*smaller, row.sequence, options, now);
  }
  return produced;
}

AckTracker::HandOver Outlet::hand_over(const Record& record, Now now) {
  AckTracker::HandOver with{traffic_.topic_number(record.topic), now.mono};
  if (record.partition) {
    with.how = AckTracker::Partition::given;
    with.partition = static_cast<std::uint32_t>(*record.partition);
  } else if (record.key) {
    with.how = AckTracker::Partition::by_key;
    with.partition = murmur2(*record.key);
  }
  return with;
}

void Outlet::row_sent(const OutgoingRow& row, PoisonIsolator::Sent how, Now now) {
  producer_.has_unmarked_records = true;
  producer_.isolator.sent(row.sequence, how);
  trail_.row_taken(row, now);
  holdup_.release();
}

void Outlet::producer_lost() {
  producer_ = PerProducer{};
  trail_.producer_lost();
}

void Outlet::mark(const ResumePoint& point, bool whole, Now now) {
  if (transactions_ == nullptr || point.lsn < producer_.marked.lsn ||
      (point.lsn == producer_.marked.lsn && point.partial_rows <= producer_.marked.partial_rows)) {
    return;
  }
  producer_.marked = point;
  producer_.has_unmarked_records = false;
  ResumePoint written = handshake_.written(point);
  written.history = handshake_.mark_of(written);
  // Snapshot rows belong to no transaction, so the sink may commit after any of them.
  transactions_->mark(written, whole || !written.snapshot.empty(), now);
}

bool Outlet::hold(const OutgoingRow& row, MonoTime until, Error why, Now now) {
  held_until_ = until;
  // Forget the topic and route errors of later rows, so that those rows get another attempt: a
  // missing topic, for example, may be created while this row is blocked.
  refusals_.forget_destination_verdicts();
  const std::string_view topic = row.fault == nullptr ? row.mapped.record.topic : "";
  if (holdup_.hold(row.sequence, row.mapped.event, topic, std::move(why), now.mono)) {
    ports_.observer.on_rows_held(holdup_.trouble());
  }
  return false;
}

void Outlet::end_holdup() {
  holdup_.end();
  ports_.observer.on_rows_held({});
}

}  // namespace outrider
