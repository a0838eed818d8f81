// EventHeaders: what a record says about its event beside the columns: trace, CloudEvents,
// position.
//
// Adds to the headers of a record whose topic, key and timestamp are known. Owns the texts, which
// are valid until the next record. Names: docs/reference/records.md. Sources: W3C Trace Context;
// CloudEvents 1.0, Kafka protocol binding, 3.2 (binary content mode).
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "config/config.h"
#include "core/model/kafka_record.h"
#include "core/route/record_mapper.h"
#include "core/route/trace_headers.h"

namespace outrider {

class EventHeaders {
 public:
  EventHeaders(const OutboxConfig& outbox, const RouteConfig& route)
      : cloudevents_(outbox.cloudevents),
        by_aggregate_(route.topic.empty() && route.by == "aggregate_type"),
        sink_sends_type_(route.sink == SinkKind::webhook),
        with_position_(outbox.position_headers),
        with_baggage_(outbox.baggage) {}

  /// Completes the headers, and leaves one of each name. `has_type`: the record already carries
  /// the event's type. Errors: `poison`, an event without what a CloudEvent needs.
  Result<> add(const OutboxEvent& event, const RowContext& context, bool has_type,
               KafkaRecord& record);
  void add_trace(std::string_view context_text, KafkaRecord& record);

 private:
  bool needs_type_header(std::string_view type, const KafkaRecord& record) const;
  Result<> add_cloudevent(const OutboxEvent& event, KafkaRecord& record);
  void add_position(const RowContext& context, KafkaRecord& record);

  CloudEventsConfig cloudevents_;
  bool by_aggregate_;     ///< The type header is always sent, and replaces a row's own.
  bool sink_sends_type_;  ///< Its messages have a field of their own for the type.
  bool with_position_;
  bool with_baggage_;
  TraceHeaders trace_;
  std::optional<std::string> time_;
  std::string xid_;
  std::string commit_lsn_;
  std::string index_;
};

}  // namespace outrider
