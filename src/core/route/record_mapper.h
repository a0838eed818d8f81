// RecordMapper: one inserted row or logical message becomes one Kafka record, or is none of ours,
// or is poison.
//
// Owns the outbox tables' column plans (one per layout, found by layout id) and scratch memory for
// decoded values; the MappedRow it fills holds views into the row and into that scratch, valid
// until the next call. It refuses a row for one topic more than RouteConfig::topics_max, before a
// schema is registered for it, and counts the topics that the caller reports. Thread: loop. Pure:
// no I/O, no clock.
// Errors: `poison` for a row that cannot be routed, with a reason an operator understands and never
// any payload text; `transient` for one that waits for a schema's id (schema_ids.h).
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "base/result.h"
#include "config/config.h"
#include "core/model/change.h"
#include "core/model/kafka_record.h"

namespace outrider {

/// What a row's transaction adds to its record. A non-transactional message is a transaction of its
/// own: no xid, its own position, and the time at which it was received.
struct RowContext {
  std::uint32_t xid = 0;
  Lsn commit_lsn;
  WallTime commit_time{};
  std::uint64_t index_in_transaction = 0;  ///< Of the outbox rows, from 0.
};

enum class MapOutcome : std::uint8_t {
  event,       ///< `row` is filled.
  not_outbox,  ///< The row belongs to a table that is not ours, the message to somebody else.
  annotation,  ///< A message whose `row.record.headers` go onto the later events of its
               ///< transaction.
  filtered,    ///< An event that the filter does not select; only `row.event` is filled.
};

class RecordMapper {
 public:
  virtual ~RecordMapper() = default;

  /// After an error, only the record's headers are valid, and they may be incomplete. Its topic is
  /// set too if the row has one, and is otherwise left as it was.
  virtual Result<MapOutcome> map(const Insert& insert, const RowContext& context,
                                 MappedRow& row) = 0;

  /// The same message must have the same outcome each time it comes. A foreign one costs next to
  /// nothing, however large it is.
  virtual Result<MapOutcome> map_message(const LogicalMessage& message, const RowContext& context,
                                         MappedRow& row) = 0;

  /// The last row's views are no longer needed: frees the scratch memory of a large one.
  virtual void release_row() {}

  /// Counts a topic that records go to; fails for one more than RouteConfig::topics_max.
  virtual Result<> count_topic(std::string_view /*topic*/) { return {}; }
  /// Frees the place of a topic that turned out to be missing or forbidden.
  virtual void discount_topic(std::string_view /*topic*/) {}
};

/// Errors are `configuration`: a bad table name, pattern, replacement, topic or header.
Result<std::unique_ptr<RecordMapper>> make_record_mapper(const OutboxConfig& outbox,
                                                         const RouteConfig& route);

}  // namespace outrider
