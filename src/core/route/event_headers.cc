#include "core/route/event_headers.h"

#include <algorithm>

#include "base/timestamp_text.h"
#include "core/model/record_headers.h"

namespace outrider {

Result<> EventHeaders::add(const OutboxEvent& event, const RowContext& context, bool has_type,
                           KafkaRecord& record) {
  record.type_header_yields = false;
  if (!cloudevents_.source.empty()) {
    OUTRIDER_TRY(add_cloudevent(event, record));
  } else if (!has_type && needs_type_header(event.event_type, record)) {
    record.headers.push_back({kEventTypeHeader, event.event_type});
    record.type_header_yields = !by_aggregate_;
  }
  if (with_position_) {
    add_position(context, record);
  }
  keep_last_headers(record.headers);
  return {};
}

bool EventHeaders::needs_type_header(std::string_view type, const KafkaRecord& record) const {
  if (type.empty()) return false;
  if (by_aggregate_) return true;
  // Only the default topic gives the type to a consumer that does not know the configuration.
  constexpr std::string_view kPrefix = "outbox.event.";
  if (record.topic.starts_with(kPrefix) && record.topic.substr(kPrefix.size()) == type) {
    return false;
  }
  return !sink_sends_type_ &&
         std::ranges::count(record.headers, kEventTypeHeader, &RecordHeader::name) == 0;
}

void EventHeaders::add_trace(std::string_view context_text, KafkaRecord& record) {
  trace_.read(context_text);
  if (trace_.parent.empty()) {
    return;
  }
  // A tracestate belongs to its traceparent, and must not be attached to another.
  keep_last_headers(record.headers);
  const auto is_replaced = [this](const RecordHeader& own) {
    return own.name == "traceparent" && own.value != trace_.parent;
  };
  if (std::ranges::any_of(record.headers, is_replaced)) {
    remove_header(record.headers, "tracestate");
  }
  record.headers.push_back({"traceparent", trace_.parent});
  if (!trace_.state.empty()) {
    record.headers.push_back({"tracestate", trace_.state});
  }
  if (with_baggage_ && !trace_.baggage.empty() &&
      std::ranges::count(record.headers, kBaggageHeader, &RecordHeader::name) == 0) {
    record.headers.push_back({kBaggageHeader, trace_.baggage});
    record.baggage_yields = true;
  }
}

Result<> EventHeaders::add_cloudevent(const OutboxEvent& event, KafkaRecord& record) {
  if (event.event_id.empty() || event.event_type.empty()) {
    return fail(ErrorKind::poison,
                std::string("the event has no ") + (event.event_id.empty() ? "id" : "event type") +
                    ", and a CloudEvent needs one",
                "write it into the row, or remove outbox.cloudevents.source");
  }
  // What the event says itself counts more, but a NULL says nothing.
  const auto put = [&headers = record.headers](std::string_view name, std::string_view value) {
    const auto own = std::ranges::find(headers.rbegin(), headers.rend(), name, &RecordHeader::name);
    if (own == headers.rend() || !own->value) {
      headers.push_back({name, value});
    }
  };
  time_ = rfc3339_text(record.timestamp_ms);
  put("ce_specversion", "1.0");
  put("ce_id", event.event_id);
  put("ce_type", event.event_type);
  put("ce_source", cloudevents_.source);
  if (time_) {
    put("ce_time", *time_);
  }
  if (!event.aggregate_id.empty()) {
    put("ce_subject", event.aggregate_id);
  }
  // A tombstone has no data, and its type would be a claim about nothing.
  if (record.value) {
    put("content-type", cloudevents_.content_type);
  }
  return {};
}

void EventHeaders::add_position(const RowContext& context, KafkaRecord& record) {
  // A dead letter that is mapped anew no longer knows its transaction's number.
  if (context.xid != 0) {
    xid_ = std::to_string(context.xid);
    record.headers.push_back({"outrider.xid", xid_});
  }
  commit_lsn_ = context.commit_lsn.to_string();
  index_ = std::to_string(context.index_in_transaction);
  record.headers.push_back({"outrider.commit_lsn", commit_lsn_});
  record.headers.push_back({"outrider.index", index_});
}

}  // namespace outrider
