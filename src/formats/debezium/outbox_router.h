// OutboxRouter: Debezium's outbox event router. A change of the outbox table becomes a record of
// Kafka Connect, or is dropped, or fails as it does there.
//
// Owns the schemas of values made so far, which Debezium carries from row to row (the name of the
// first aggregate type seen stays in them), and the memory of the last record. Its RoutedRecord
// points into that memory and into the change, until the next call. Thread: loop. No I/O, no clock.
// Errors: create() `configuration`; route() `poison`, for what ends Debezium's task. Limits:
// kSchemasMax schemas and kFieldsMax fields in them; past that all are forgotten, as if restarted.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/result.h"
#include "core/route/topic_pattern.h"
#include "formats/debezium/connect/connect_check.h"
#include "formats/debezium/connect/connect_header.h"
#include "formats/debezium/connect_data.h"
#include "formats/debezium/router_options.h"
#include "formats/debezium/trace_context.h"

namespace outrider {

/// The envelope that the connector puts round a row.
struct OutboxChange {
  char operation = 'c';                    ///< c, r, u, d, t or m.
  const ConnectStruct* after = nullptr;    ///< The row, if there is one.
  std::optional<std::int64_t> ts_ms;       ///< When the connector saw the change.
  std::span<const ConnectHeader> headers;  ///< Stand before the router's own.
};

struct RoutedRecord {
  std::string_view topic;  ///< Also one that Kafka cannot have.
  std::optional<std::int32_t> partition;
  std::optional<std::int64_t> timestamp_ms;
  ConnectDatum key;
  ConnectDatum value;
  std::vector<ConnectHeader> headers;
};

class OutboxRouter {
 public:
  static constexpr std::size_t kSchemasMax = 10'000;
  static constexpr std::size_t kFieldsMax = 1'000'000;

  /// `fields`: how the connector has adjusted the names of the rows' columns.
  static Result<OutboxRouter> create(const DebeziumProperties& properties,
                                     NameAdjustment fields = NameAdjustment::none);

  /// False: the change is none of an event (an update, a delete).
  Result<bool> route(const OutboxChange& change, RoutedRecord& record);

  /// Those of the values made so far.
  void forget_schemas();

  /// Frees the memory of the last record.
  void release_record() { expanded_ = envelope_ = {}; }

  const RouterOptions& options() const { return options_; }

 private:
  using Place = std::optional<std::size_t>;

  /// Where the columns stand in the rows of one schema.
  struct Columns {
    ConnectSchemaPtr schema;
    Place id;
    Place key;
    Place payload;
    Place route;
    Place timestamp;
    Place version;
    Place trace;
    std::vector<Place> placed;
  };

  OutboxRouter(RouterOptions options, TopicPattern pattern, NameAdjustment fields);

  void find_columns(const ConnectSchemaPtr& schema);
  Result<std::optional<std::int64_t>> timestamp_of(const OutboxChange& change) const;
  Result<ConnectDatum> column(const ConnectStruct& row, Place place, const std::string& name) const;
  Result<std::string_view> topic_of(const ConnectStruct& row);
  Result<const std::string*> route_value(const ConnectStruct& row) const;
  Result<> expand_payload(ConnectDatum& payload);
  Result<> place_columns(const ConnectStruct& row, RoutedRecord& record);
  Result<> begin_envelope(const ConnectStruct& row, const ConnectDatum& payload);
  Result<ConnectSchemaPtr> envelope_schema(const ConnectStruct& row,
                                           const ConnectSchemaPtr& payload);
  Result<ConnectSchemaPtr> make_envelope_schema(const ConnectStruct& row,
                                                const ConnectSchemaPtr& payload,
                                                const std::string* routed,
                                                std::optional<std::int32_t> version);
  Result<> put_in_envelope(const std::string& name, const ConnectValue& value);

  RouterOptions options_;
  TopicPattern pattern_;
  NameAdjustment fields_;
  Columns columns_;

  std::unordered_map<ConnectSchemaPtr, ConnectSchemaPtr, SchemaHash, SchemaEqual> by_payload_;
  std::map<std::optional<std::int32_t>, ConnectSchemaPtr> by_version_;
  std::size_t remembered_fields_ = 0;

  TraceContext trace_;
  ConnectValue expanded_;
  ConnectValue envelope_;
};

}  // namespace outrider
