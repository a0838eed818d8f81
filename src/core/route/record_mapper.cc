#include "core/route/record_mapper.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/base64.h"
#include "base/check.h"
#include "base/large_buffers.h"
#include "core/route/column_plan.h"
#include "core/route/envelope.h"
#include "core/route/event_filter.h"
#include "core/route/event_headers.h"
#include "core/route/field_bytes.h"
#include "core/route/field_number.h"
#include "core/route/json_headers.h"
#include "core/route/json_members.h"
#include "core/route/message_reader.h"
#include "core/route/table_rule.h"
#include "core/route/topic_router.h"

namespace outrider {
namespace {

constexpr std::string_view kIdHeader = "id";

/// Layout ids are never used twice, so each reconnect brings new ones; past this all are forgotten.
constexpr std::size_t kPlansMax = 4096;

/// What Java's String.trim() leaves empty.
bool is_blank(std::string_view text) {
  return std::all_of(text.begin(), text.end(),
                     [](char c) { return static_cast<unsigned char>(c) <= ' '; });
}

constexpr char kNoRouteHint[] =
    "give each event this value (outrider.emit() takes aggregate_type => '...'), or change "
    "route.by or set route.topic, and then retry the dead letters";

/// Whether outbox.headers or outbox.envelope sends the event type's column.
bool sends_event_type(const OutboxLayout& layout) {
  return std::ranges::count(layout.headers, layout.event_type) > 0 ||
         std::ranges::count(layout.envelope, layout.event_type) > 0;
}

/// The record is of its transaction's time, and its key decides about the partition.
void stamp(const RowContext& context, KafkaRecord& record) {
  record.committed_ms =
      std::chrono::floor<std::chrono::milliseconds>(context.commit_time).time_since_epoch().count();
  record.timestamp_ms = record.committed_ms;
  record.partition.reset();
}

class OutboxRecordMapper final : public RecordMapper {
 public:
  OutboxRecordMapper(OutboxConfig outbox, RouteConfig route, TableRule tables,
                     TopicRouter router, Envelope envelope)
      : outbox_(std::move(outbox)),
        route_(std::move(route)),
        tables_(std::move(tables)),
        router_(std::move(router)),
        header_scratch_(outbox_.headers.size()),
        envelope_(std::move(envelope)),
        event_headers_(outbox_, route_),
        message_(route_.by) {
    for (const std::string& prefix : outbox_.messages.prefixes) {
      message_names_.push_back("message:" + prefix);
    }
  }

  Result<MapOutcome> map(const Insert& insert, const RowContext& context, MappedRow& row) override;
  Result<MapOutcome> map_message(const LogicalMessage& message, const RowContext& context,
                                 MappedRow& row) override;
  void release_row() override;
  Result<> count_topic(std::string_view topic) override { return router_.topics().add(topic); }
  void discount_topic(std::string_view topic) override { router_.topics().remove(topic); }

 private:
  const ColumnPlan& plan_of(const Insert& insert);
  ColumnPlan make_plan(const QualifiedName& name, const Relation& relation) const;

  Result<> fill_record(const ColumnPlan& plan, const Insert& insert, const RowContext& context,
                       MappedRow& row);
  Result<MapOutcome> map_members(const ColumnPlan& plan, const Insert& insert,
                                 const RowContext& context, MappedRow& row);
  Result<std::optional<std::string_view>> payload_of(const Field& field);
  Result<std::optional<std::string_view>> value_of(const ColumnPlan& plan, const Insert& insert);
  Result<> fill_headers(const ColumnPlan& plan, const Insert& insert, KafkaRecord& record);
  Result<std::string_view> topic_of(const ColumnPlan& plan, const Insert& insert);

  Result<> fill_from_message(const EventSource& source, const RowContext& context, MappedRow& row);
  Result<std::string_view> topic_of_message(const EventSource& source);

  OutboxConfig outbox_;
  RouteConfig route_;
  TableRule tables_;
  TopicRouter router_;

  std::unordered_map<std::uint64_t, ColumnPlan> plans_;
  std::uint64_t last_layout_id_ = 0;
  const ColumnPlan* last_plan_ = nullptr;

  std::string key_scratch_;
  std::string value_scratch_;
  std::vector<std::string> header_scratch_;
  Envelope envelope_;
  EventHeaders event_headers_;
  JsonMembers members_;
  JsonHeaders json_headers_;

  std::vector<std::string> message_names_;  ///< OutboxEvent::table, for each prefix.
  MessageReader message_;
};

void OutboxRecordMapper::release_row() {
  release_if_large(key_scratch_);
  release_if_large(value_scratch_);
  std::ranges::for_each(header_scratch_, release_if_large);
  envelope_.release();
  members_.release();
  json_headers_.release();
  message_.release();
}

ColumnPlan OutboxRecordMapper::make_plan(const QualifiedName& name,
                                         const Relation& relation) const {
  if (!tables_.matches(name)) {
    ColumnPlan plan;
    plan.name = name;
    return plan;
  }
  return make_column_plan(name, relation.columns, outbox_, route_);
}

// A plan is for a layout and a name: a leaf keeps its layout when it becomes the partition of an
// outbox table, and only the name says whose row it is.
const ColumnPlan& OutboxRecordMapper::plan_of(const Insert& insert) {
  const Relation& relation = *insert.relation;
  const QualifiedName& name = insert.root != nullptr ? *insert.root : relation.name;
  if (last_plan_ != nullptr && last_layout_id_ == relation.layout_id && last_plan_->name == name) {
    return *last_plan_;
  }
  auto found = plans_.find(relation.layout_id);
  if (found == plans_.end()) {
    if (plans_.size() >= kPlansMax) {
      plans_.clear();
    }
    found = plans_.emplace(relation.layout_id, make_plan(name, relation)).first;
  } else if (found->second.name != name) {
    found->second = make_plan(name, relation);
  }
  last_layout_id_ = relation.layout_id;
  last_plan_ = &found->second;
  return *last_plan_;
}

Result<MapOutcome> OutboxRecordMapper::map(const Insert& insert, const RowContext& context,
                                           MappedRow& row) {
  OUTRIDER_CHECK(insert.relation != nullptr, "a decoder gives each insert its relation");
  const ColumnPlan& plan = plan_of(insert);
  if (!plan.is_outbox) {
    return MapOutcome::not_outbox;
  }
  row.event = OutboxEvent{};
  row.event.table = plan.table;
  if (insert.values.size() != insert.relation->columns.size()) {
    return fail(ErrorKind::poison,
                "row of table " + plan.table + " has " + std::to_string(insert.values.size()) +
                    " values for " + std::to_string(insert.relation->columns.size()) + " columns",
                "publish all columns of the outbox table");
  }
  row.event.event_id = insert.text_or_empty(plan.named.id);
  row.event.event_type = insert.text_or_empty(plan.named.event_type);
  row.event.aggregate_id = insert.text_or_empty(plan.named.aggregate_id);
  if (plan.named.event_type && !selects(outbox_.filter, row.event.event_type)) {
    return MapOutcome::filtered;
  }
  if (!plan.layout) {
    return fail(plan.fault);
  }
  if (!plan.layout->members.empty()) return map_members(plan, insert, context, row);
  OUTRIDER_TRY(fill_record(plan, insert, context, row));
  return MapOutcome::event;
}

Result<MapOutcome> OutboxRecordMapper::map_members(const ColumnPlan& plan, const Insert& insert,
                                                   const RowContext& context, MappedRow& row) {
  Result<> read = members_.read(*plan.layout, insert, plan.table);
  const Insert wide = members_.row();
  row.event.event_type = wide.text_or_empty(plan.layout->event_type);
  row.event.aggregate_id = wide.text_or_empty(plan.layout->aggregate_id);
  if (!read) return fail(std::move(read).error());
  if (!selects(outbox_.filter, row.event.event_type)) return MapOutcome::filtered;
  OUTRIDER_TRY(fill_record(plan, wide, context, row));
  return MapOutcome::event;
}

Result<> OutboxRecordMapper::fill_record(const ColumnPlan& plan, const Insert& insert,
                                         const RowContext& context, MappedRow& row) {
  const OutboxLayout& layout = *plan.layout;
  KafkaRecord& record = row.record;
  auto field = [&](std::size_t column) {
    return Field{insert.relation->columns[column], insert.values[column], plan.table};
  };
  // The headers come first, so that a row with another fault still shows its trace context.
  Result<> has_headers = fill_headers(plan, insert, record);
  OUTRIDER_TRY(router_.topics().assign(topic_of(plan, insert), record.topic));
  record.key.reset();
  if (layout.aggregate_id) {
    OUTRIDER_TRY(record.key, field_bytes(field(*layout.aggregate_id), key_scratch_));
  }
  OUTRIDER_TRY(record.value, value_of(plan, insert));
  record.value_movable =
      record.value && (envelope_.is_used() || record.value->data() == value_scratch_.data());
  stamp(context, record);
  if (layout.timestamp) {
    OUTRIDER_TRY(const std::optional<std::int64_t> time,
                 field_epoch_ms(field(*layout.timestamp), outbox_.timestamp_is_utc));
    record.timestamp_ms = time.value_or(record.committed_ms);
  }
  if (layout.partition) {
    OUTRIDER_TRY(record.partition, field_partition(field(*layout.partition)));
  }
  if (!has_headers) return has_headers;
  return event_headers_.add(row.event, context, sends_event_type(layout), record);
}

Result<std::optional<std::string_view>> OutboxRecordMapper::payload_of(const Field& field) {
  if (outbox_.payload_encoding == PayloadEncoding::none ||
      field.value.state != ColumnValue::State::text) {
    return field_bytes(field, value_scratch_);
  }
  OUTRIDER_TRY(const std::optional<std::string_view> text, field_bytes(field, value_scratch_));
  std::optional<std::string> bytes = decode_base64(text.value_or(""), Base64::standard);
  if (!bytes) {
    return refuse_field(field, "is no base64",
                        "write base64 into it, or remove outbox.payload_encoding");
  }
  value_scratch_ = std::move(*bytes);
  return std::optional<std::string_view>(value_scratch_);
}

Result<std::optional<std::string_view>> OutboxRecordMapper::value_of(const ColumnPlan& plan,
                                                                     const Insert& insert) {
  const OutboxLayout& layout = *plan.layout;
  auto field = [&](std::size_t column) {
    return Field{insert.relation->columns[column], insert.values[column], plan.table};
  };
  OUTRIDER_TRY(const std::optional<std::string_view> payload, payload_of(field(layout.payload)));
  if (outbox_.empty_payload == EmptyPayload::tombstone && is_blank(payload.value_or(""))) {
    return std::optional<std::string_view>();
  }
  if (!envelope_.is_used()) {
    return payload;
  }
  release_if_large(value_scratch_);  // An envelope takes bytea as text.
  OUTRIDER_TRY(envelope_.begin(field(layout.payload)));
  for (std::size_t i = 0; i < layout.envelope.size(); ++i) {
    if (layout.envelope[i]) {
      OUTRIDER_TRY(envelope_.add(i, field(*layout.envelope[i])));
    }
  }
  return std::optional(envelope_.end());
}

Result<> OutboxRecordMapper::fill_headers(const ColumnPlan& plan, const Insert& insert,
                                          KafkaRecord& record) {
  auto field = [&](std::size_t column) {
    return Field{insert.relation->columns[column], insert.values[column], plan.table};
  };
  record.headers.clear();
  record.baggage_yields = false;
  OUTRIDER_TRY(std::optional<std::string_view> id, field_text(field(plan.layout->id)));
  if (!id) {
    return refuse_field(field(plan.layout->id),
                        "is NULL, but consumers need it to identify the event",
                        "declare the column NOT NULL");
  }
  record.headers.push_back(RecordHeader{kIdHeader, id});
  for (std::size_t i = 0; i < outbox_.headers.size(); ++i) {
    const std::optional<std::size_t>& column = plan.layout->headers[i];
    if (column) {
      OUTRIDER_TRY(std::optional<std::string_view> value,
                   field_header(field(*column), header_scratch_[i]));
      record.headers.push_back(RecordHeader{outbox_.headers[i].header, value});
    }
  }
  if (plan.layout->header_object) {
    OUTRIDER_TRY(json_headers_.add(field(*plan.layout->header_object), record.headers));
  } else if (plan.layout->default_header_object) {
    json_headers_.add_yielding(field(*plan.layout->default_header_object), record.headers);
  }
  if (const std::string_view trace = insert.text_or_empty(plan.layout->trace_context);
      !trace.empty()) {
    event_headers_.add_trace(trace, record);
  }
  return {};
}

Result<std::string_view> OutboxRecordMapper::topic_of(const ColumnPlan& plan,
                                                      const Insert& insert) {
  const EventSource source = EventSource::of(insert);
  if (!router_.needs_value()) {
    return router_.route(source);
  }
  OUTRIDER_CHECK(plan.layout->route_by.has_value(), "a layout without fixed topic has a route");
  std::size_t column = *plan.layout->route_by;
  Field field{insert.relation->columns[column], insert.values[column], plan.table};
  OUTRIDER_TRY(std::optional<std::string_view> value, field_text(field));
  if (is_blank(value.value_or(""))) {
    return refuse_field(
        field, std::string(value ? "is empty" : "is NULL") + ", and the topic is made from it",
        kNoRouteHint);
  }
  Result<std::string_view> topic = router_.route(source, *value);
  if (!topic) {
    return fail(prefixed(
        "column \"" + field.column.name + "\" of table " + plan.table + " gives no topic: ",
        topic.error()));
  }
  return topic;
}

// ---- messages ----------------------------------------------------------------------------------

Result<MapOutcome> OutboxRecordMapper::map_message(const LogicalMessage& message,
                                                   const RowContext& context, MappedRow& row) {
  const std::vector<std::string>& prefixes = outbox_.messages.prefixes;
  const auto prefix = std::find(prefixes.begin(), prefixes.end(), message.prefix);
  if (prefix == prefixes.end() || (!message.transactional && !outbox_.messages.non_transactional)) {
    return MapOutcome::not_outbox;
  }
  row.event = OutboxEvent{};
  row.event.table = message_names_[static_cast<std::size_t>(prefix - prefixes.begin())];
  const MessageReader::Parts& parts = message_.parts();
  Result<> filled = message_.read(message.content);
  if (filled) {
    row.event.event_id = parts.id.text.value_or("");
    row.event.event_type = parts.event_type.text.value_or("");
    if (outbox_.key == RecordKey::aggregate_id) {
      row.event.aggregate_id = parts.aggregate_id.text.value_or("");
    }
    if (!parts.annotates && !selects(outbox_.filter, row.event.event_type)) {
      return MapOutcome::filtered;
    }
    filled = fill_from_message(EventSource::of(message), context, row);
  }
  if (!filled) {
    return fail(prefixed("logical message of prefix \"" + *prefix + "\" ", filled.error()));
  }
  return parts.annotates ? MapOutcome::annotation : MapOutcome::event;
}

Result<> OutboxRecordMapper::fill_from_message(const EventSource& source, const RowContext& context,
                                               MappedRow& row) {
  const MessageReader::Parts& parts = message_.parts();
  KafkaRecord& record = row.record;
  record.headers.clear();
  record.baggage_yields = false;
  if (!parts.annotates && parts.id.text) record.headers.push_back({kIdHeader, parts.id.text});
  // The headers come first, so that a message with another fault still shows its trace context.
  record.headers.insert(record.headers.end(), parts.headers.begin(), parts.headers.end());
  if (!parts.annotates) {
    if (!parts.id.text) {
      return fail(ErrorKind::poison, "has no \"id\", but consumers need it to identify the event",
                  "send events with outrider.emit_message(), which makes an id");
    }
    const bool keyed = outbox_.key == RecordKey::aggregate_id;
    if ((keyed && !parts.aggregate_id.present) || !parts.payload.present) {
      return fail(
          ErrorKind::poison,
          std::string("has no \"") + (parts.payload.present ? "aggregate_id" : "payload") + "\"",
          "write null if there is none");
    }
    OUTRIDER_TRY(router_.topics().assign(topic_of_message(source), record.topic));
    record.key = keyed ? parts.aggregate_id.text : std::nullopt;
    record.value = parts.payload.text;
    record.value_movable = record.value && message_.owns(*record.value);
  }
  for (const RecordHeader& header : parts.headers) {
    if (header.name == kIdHeader) {
      return fail(ErrorKind::poison, "has a header \"id\", which carries the event's id",
                  "give the header another name");
    }
    if (header.name.find('\0') != std::string_view::npos) {  // Clients in C would cut it there.
      return fail(ErrorKind::poison, "has a header with a zero byte in its name",
                  "give the header another name");
    }
  }
  stamp(context, record);
  return parts.annotates ? Result<>() : event_headers_.add(row.event, context, false, record);
}

Result<std::string_view> OutboxRecordMapper::topic_of_message(const EventSource& source) {
  if (!router_.needs_value()) {
    return router_.route(source);
  }
  const MessageReader::Parts& parts = message_.parts();
  const MessageReader::Member& member = route_.by == "event_type"       ? parts.event_type
                                        : route_.by == "aggregate_type" ? parts.aggregate_type
                                                                        : parts.routed;
  if (is_blank(member.text.value_or(""))) {
    return fail(ErrorKind::poison, "has no \"" + route_.by + "\", and the topic is made from it",
                kNoRouteHint);
  }
  Result<std::string_view> topic = router_.route(source, *member.text);
  if (!topic) {
    return fail(prefixed("has an \"" + route_.by + "\" that gives no topic: ", topic.error()));
  }
  return topic;
}

// ---- what the configuration has to be ----------------------------------------------------------

Result<TableRule> parse_tables(const OutboxConfig& outbox) {
  OUTRIDER_TRY(TableRule tables, TableRule::create(outbox));
  if (tables.empty() && outbox.messages.prefixes.empty()) {
    return fail(ErrorKind::configuration, "outbox.tables is empty",
                "name at least one outbox table, or a prefix in outbox.messages.prefixes");
  }
  return tables;
}

Result<> check_headers(OutboxConfig& outbox) {
  for (HeaderColumn& header : outbox.headers) {
    if (header.column.empty()) {
      return fail(ErrorKind::configuration, "outbox.headers has an entry without a column",
                  "name the column that the header is made from");
    }
    header.header = sent_name(header);
    // Consumers take the last header of a name: a second one would break their deduplication.
    if (header.header == kIdHeader) {
      return fail(ErrorKind::configuration,
                  "outbox.headers uses the name \"id\", which carries the event's id",
                  "give the header of column \"" + header.column + "\" another name");
    }
  }
  return {};
}

Result<> check_key_and_payload(const OutboxConfig& outbox) {
  if (outbox.key == RecordKey::none && !outbox.columns.aggregate_id.empty()) {
    return fail(ErrorKind::configuration,
                "outbox.columns.aggregate_id has no effect with outbox.key: none",
                "remove one of the two");
  }
  if (outbox.payload_encoding != PayloadEncoding::none && !outbox.envelope.empty()) {
    return fail(ErrorKind::configuration,
                "outbox.payload_encoding gives bytes, which have no form in outbox.envelope",
                "remove one of the two");
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<RecordMapper>> make_record_mapper(const OutboxConfig& outbox,
                                                         const RouteConfig& route) {
  OutboxConfig checked = outbox;
  OUTRIDER_TRY(check_headers(checked));
  OUTRIDER_TRY(check_key_and_payload(checked));
  OUTRIDER_TRY(TableRule tables, parse_tables(checked));
  OUTRIDER_TRY(Envelope envelope, Envelope::create(checked.envelope));
  OUTRIDER_TRY(TopicRouter router, TopicRouter::create(route));
  return std::unique_ptr<RecordMapper>(std::make_unique<OutboxRecordMapper>(
      std::move(checked), route, std::move(tables), std::move(router), std::move(envelope)));
}

}  // namespace outrider
