// OutboxEvent and KafkaRecord: one outbox row or message, as the log names it and as Kafka gets it.
//
// Plain views into the change and the mapper's scratch memory; valid until the next row is mapped.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace outrider {

/// What a log line or a dead letter says about a row. Empty views where the row has no such value.
struct OutboxEvent {
  /// "schema.table" of the outbox table (the root, if partitioned); "message:PREFIX" for a message.
  std::string_view table;
  std::string_view event_id;
  std::string_view event_type;
  std::string_view aggregate_id;
};

struct RecordHeader {
  std::string_view name;
  std::optional<std::string_view> value;  ///< Nothing is a null header, "" a zero-length one.
  /// It is from a column that no option names, so it may be left out where it does not fit.
  bool yields = false;
};

/// What any sink takes.
struct Record {
  std::string_view topic;
  std::optional<std::string_view> key;    ///< Nothing is a null key.
  std::optional<std::string_view> value;  ///< Nothing is a tombstone.
  std::vector<RecordHeader> headers;      ///< In the order they are sent.
  std::int64_t timestamp_ms = 0;
  std::int64_t committed_ms = 0;          ///< By the database's clock; not sent, 0 if not known.
  std::optional<std::int32_t> partition;  ///< Set only where a column names it.
  /// The value is in the mapper's scratch memory and nothing else points there, so whoever accepts
  /// the record may move a large one away (base/large_buffers.h) instead of copying it.
  bool value_movable = false;
  /// The relay has added the type header unasked, so it may be left out where it does not fit.
  bool type_header_yields = false;
  /// The same for a baggage header that was taken from the row's trace context.
  bool baggage_yields = false;
};

using KafkaRecord = Record;

struct MappedRow {
  OutboxEvent event;
  Record record;
};

}  // namespace outrider
