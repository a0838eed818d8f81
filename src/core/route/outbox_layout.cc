#include "core/route/outbox_layout.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <string_view>

#include "base/identifier_limit.h"
#include "base/text.h"
#include "core/route/column_plan.h"
#include "core/route/default_headers.h"
#include "core/route/role_names.h"
#include "core/route/field_number.h"

namespace outrider {
namespace {

/// FirstNormalObjectId in the server: types with a smaller one are PostgreSQL's own.
constexpr std::uint32_t kFirstUserOid = 16'384;

std::optional<std::size_t> find_role(std::span<const Column> columns, const std::string& mapped,
                                     std::span<const std::string_view> names) {
  if (!mapped.empty()) {
    return find_column(columns, mapped);
  }
  for (std::string_view name : names) {
    if (std::optional<std::size_t> found = find_column(columns, name)) {
      return found;
    }
  }
  // As an ORM may spell them: "aggregateId", "AggregateID".
  for (std::string_view name : names) {
    for (std::size_t i = 0; i < columns.size(); ++i) {
      if (to_lower(columns[i].name) == name) {
        return i;
      }
    }
  }
  return std::nullopt;
}

std::string joined(std::span<const Column> columns) {
  const auto in_quotes = [](const Column& column) { return "\"" + column.name + "\""; };
  return columns.empty() ? "none" : join(columns, ", ", in_quotes);
}

std::string no_column(const std::string& option, const std::string& column) {
  return "no column \"" + column + "\" (" + option + ")";
}

/// Finds what the configuration names, and adds the members of JSON columns to the layout.
class ColumnFinder {
 public:
  ColumnFinder(std::span<const Column> columns, OutboxLayout& layout)
      : columns_(columns), layout_(layout) {
    layout_.column_count = columns.size();
  }

  /// A column of exactly that name comes before a path.
  std::optional<std::size_t> find(const std::string& text) {
    std::optional<std::size_t> found = find_column(columns_, text);
    const std::optional<ColumnPath> path = found ? std::nullopt : parse_column_path(text);
    if (!path || !(found = find_column(columns_, path->column))) {
      return found;
    }
    if (path->members.empty()) {
      return member(*found, std::nullopt, text);
    }
    for (const std::string& name : path->members) {
      found = member(*found, name, text);
    }
    return found;
  }

  /// What exists only where the configuration names it.
  std::optional<std::size_t> mapped(const std::string& option, const std::string& text) {
    const std::optional<std::size_t> found = text.empty() ? std::nullopt : find(text);
    if (!text.empty() && !found) {
      missing.push_back(no_column(option, text));
    }
    return found;
  }

  /// What is recognised by `names` unless it is mapped.
  std::optional<std::size_t> role(const std::string& option, const std::string& text,
                                  std::span<const std::string_view> names, bool needed) {
    if (!text.empty()) {
      return mapped(option, text);
    }
    const std::optional<std::size_t> found = find_role(columns_, text, names);
    if (!found && needed) {
      missing.push_back(no_column(option, join(names, "\" or \"")));
    }
    return found;
  }

  std::vector<std::optional<std::size_t>> extra(const std::string& option,
                                                const std::vector<HeaderColumn>& wanted,
                                                MissingColumn policy) {
    std::vector<std::optional<std::size_t>> found;
    for (const HeaderColumn& each : wanted) {
      found.push_back(find(each.column));
      if (!found.back() && policy == MissingColumn::refuse) {
        missing.push_back(no_column(option, each.column));
      }
    }
    return found;
  }

  std::vector<std::string> missing;  ///< Collected, so that one start names it all.

 private:
  std::size_t member(std::size_t source, const std::optional<std::string>& name,
                     const std::string& label) {
    std::vector<JsonMember>& members = layout_.members;
    for (std::size_t i = 0; i < members.size(); ++i) {
      if (members[i].source == source && members[i].name == name) {
        return columns_.size() + i;
      }
    }
    members.push_back({source, name, label});
    return columns_.size() + members.size() - 1;
  }

  std::span<const Column> columns_;
  OutboxLayout& layout_;
};

/// A domain's type says nothing of what is in it; its values are judged one by one.
bool is_one_of(const Column& column, std::initializer_list<std::uint32_t> types) {
  return column.type_oid == 0 || column.type_oid >= kFirstUserOid ||
         std::find(types.begin(), types.end(), column.type_oid) != types.end();
}

Result<> check_json_types(std::span<const Column> columns, const OutboxLayout& layout) {
  std::vector<std::size_t> sources;
  for (const JsonMember& member : layout.members) {
    sources.push_back(layout.column_of(member.source));
  }
  if (layout.header_object) {
    sources.push_back(layout.column_of(*layout.header_object));
  }
  for (const std::size_t source : sources) {
    if (!is_one_of(columns[source],
                   {kJsonOid, kJsonbOid, kTextOid, kVarcharOid, kBpcharOid, kByteaOid})) {
      return fail(ErrorKind::configuration,
                  "column \"" + columns[source].name + "\" is of a type that holds no JSON object",
                  "name a column of type json, jsonb, text, varchar or bytea");
    }
  }
  return {};
}

Result<> check_types(std::span<const Column> of_table, const OutboxConfig& outbox,
                     const OutboxLayout& layout) {
  OUTRIDER_TRY(check_json_types(of_table, layout));
  std::vector<Column> columns(of_table.begin(), of_table.end());
  columns.resize(columns.size() + layout.members.size());  // A member's type is its row's.
  const auto wrong = [](const Column& column, const char* option, const char* what) {
    return fail(ErrorKind::configuration,
                "column \"" + column.name + "\" (" + option + ") is no " + what,
                std::string("give ") + option + " a column of another type, or change the column");
  };
  if (layout.timestamp &&
      !is_one_of(columns[*layout.timestamp], {kTimestamptzOid, kTimestampOid, kInt8Oid})) {
    return wrong(columns[*layout.timestamp], "outbox.columns.timestamp",
                 "timestamptz, timestamp or bigint");
  }
  if (layout.timestamp && !outbox.timestamp_is_utc &&
      columns[*layout.timestamp].type_oid == kTimestampOid) {
    return fail(ErrorKind::configuration,
                "column \"" + columns[*layout.timestamp].name +
                    "\" (outbox.columns.timestamp) has no time zone, so records could be dated "
                    "hours off",
                kTimestampZoneHint);
  }
  if (layout.partition && !is_one_of(columns[*layout.partition], {kInt2Oid, kInt4Oid, kInt8Oid})) {
    return wrong(columns[*layout.partition], "outbox.columns.partition",
                 "smallint, integer or bigint");
  }
  if (outbox.envelope.empty()) {
    return {};
  }
  std::vector<std::optional<std::size_t>> members = layout.envelope;
  members.emplace_back(layout.payload);
  for (const std::optional<std::size_t>& member : members) {
    if (member && columns[*member].type_oid == kByteaOid) {
      return wrong(columns[*member], "outbox.envelope", "text, and bytea has no form in JSON");
    }
  }
  return {};
}

/// Columns of which Debezium's router makes nothing at all, in the words of its error.
const char* unfit_for(RouterColumn::Kind kind, const Column& column) {
  using Kind = RouterColumn::Kind;
  const auto is = [&column](std::initializer_list<std::uint32_t> types) {
    return std::find(types.begin(), types.end(), column.type_oid) != types.end();
  };
  if (kind == Kind::text && is({kBoolOid, kInt2Oid, kInt4Oid, kInt8Oid, kFloat4Oid, kFloat8Oid})) {
    return "text";
  }
  if (kind == Kind::integer &&
      is({kBoolOid, kInt2Oid, kInt8Oid, kTextOid, kVarcharOid, kUuidOid})) {
    return "integer (int4)";
  }
  // A NULL in a column of another type is let through.
  if (kind == Kind::timestamp && is({kTimestamptzOid, kTextOid, kVarcharOid})) {
    return "timestamp without time zone";
  }
  return nullptr;
}

/// Returns whether a key is wanted and missing.
bool find_roles(const OutboxConfig& outbox, const RouteConfig& route, ColumnFinder& finder,
                OutboxLayout& layout) {
  const ColumnMapping& mapping = outbox.columns;
  const bool keyed = outbox.key == RecordKey::aggregate_id;
  layout.id = finder.role("outbox.columns.id", mapping.id, kIdNames, true).value_or(0);
  if (keyed) {
    layout.aggregate_id =
        finder.role("outbox.columns.aggregate_id", mapping.aggregate_id, kAggregateIdNames, true);
  }
  layout.payload =
      finder.role("outbox.columns.payload", mapping.payload, kPayloadNames, true).value_or(0);
  // These two may be absent, unless somebody asked for them.
  const bool by_event = route.topic.empty() && route.by == "event_type";
  const bool by_aggregate = route.topic.empty() && route.by == "aggregate_type";
  const bool filtered = !outbox.filter.empty() && route.router == RouterKind::native;
  layout.event_type = finder.role("outbox.columns.event_type", mapping.event_type, kEventTypeNames,
                                  by_event || filtered);
  layout.aggregate_type = finder.role("outbox.columns.aggregate_type", mapping.aggregate_type,
                                      kAggregateTypeNames, by_aggregate);
  if (by_event || by_aggregate) {
    layout.route_by = by_event ? layout.event_type : layout.aggregate_type;
  } else if (route.topic.empty()) {
    layout.route_by = finder.mapped("route.by", route.by);
  }
  return keyed && !layout.aggregate_id;
}

}  // namespace

std::optional<std::size_t> find_column(std::span<const Column> columns, std::string_view name) {
  for (std::size_t i = 0; i < columns.size(); ++i) {
    if (is_stored_as(name, columns[i].name)) {
      return i;
    }
  }
  return std::nullopt;
}

WantedMessages wanted_messages(const OutboxConfig& outbox, const RouteConfig& route) {
  if (route.router == RouterKind::debezium) {
    return {true, {}};
  }
  return {!outbox.messages.prefixes.empty(), outbox.messages.prefixes};
}

NamedColumns find_named_columns(std::span<const Column> columns, const ColumnMapping& mapping) {
  return NamedColumns{find_role(columns, mapping.id, kIdNames),
                      find_role(columns, mapping.event_type, kEventTypeNames),
                      find_role(columns, mapping.aggregate_type, kAggregateTypeNames),
                      find_role(columns, mapping.aggregate_id, kAggregateIdNames),
                      find_role(columns, mapping.payload, kPayloadNames)};
}

Result<OutboxLayout> find_outbox_layout(std::span<const Column> columns, const OutboxConfig& outbox,
                                        const RouteConfig& route) {
  const ColumnMapping& mapping = outbox.columns;
  OutboxLayout layout;
  ColumnFinder finder(columns, layout);
  const bool lacks_key = find_roles(outbox, route, finder, layout);
  layout.headers = finder.extra("outbox.headers", outbox.headers, outbox.missing_columns);
  layout.envelope = finder.extra("outbox.envelope", outbox.envelope, outbox.missing_columns);
  layout.timestamp = finder.mapped("outbox.columns.timestamp", mapping.timestamp);
  layout.partition = finder.mapped("outbox.columns.partition", mapping.partition);
  layout.trace_context = finder.mapped("outbox.columns.trace_context", mapping.trace_context);
  layout.header_object = finder.mapped("outbox.columns.headers", mapping.headers);
  if (leaves_headers_to_default(outbox, route)) {
    layout.default_header_object = find_own_headers_column(columns);
  }
  if (!finder.missing.empty()) {
    std::string hint =
        "give these options the names of columns that the table has, or add the columns";
    if (lacks_key) {
      hint += "; outbox.key: none sends records without a key, and so without order";
    }
    const std::string message = join(finder.missing, "; ") + "; the columns are " + joined(columns);
    return fail(
        caused_by(ErrorCause::missing_column, {ErrorKind::configuration, message, hint, {}}));
  }
  if (layout.id >= columns.size()) {
    return fail(ErrorKind::configuration,
                "outbox.columns.id is a member of a JSON column, but rows are found by their id",
                "name a column of its own, and send the member by outbox.headers");
  }
  OUTRIDER_TRY(check_types(columns, outbox, layout));
  return layout;
}

std::optional<std::size_t> find_router_column(std::span<const Column> columns,
                                              const RouterColumn& wanted) {
  std::optional<std::size_t> found = find_column(columns, wanted.column);
  for (std::size_t i = 0; !found && wanted.field_of != nullptr && i < columns.size(); ++i) {
    if (wanted.field_of(columns[i].name) == wanted.column) found = i;
  }
  return found;
}

Result<std::vector<Column>> find_router_columns(std::span<const Column> columns,
                                                const OutboxConfig& outbox) {
  std::vector<Column> found;
  std::vector<std::string> missing;
  for (const RouterColumn& wanted : outbox.router_columns) {
    const std::optional<std::size_t> index = find_router_column(columns, wanted);
    if (wanted.may_miss) {
      continue;
    }
    if (!index) {
      missing.push_back(no_column(wanted.property, wanted.column));
    } else if (const char* type = unfit_for(wanted.kind, columns[*index])) {
      return fail(ErrorKind::configuration,
                  "column \"" + wanted.column + "\" (" + wanted.property + ") is no " + type,
                  "name a column of that type, or change the column");
    } else {
      found.push_back(columns[*index]);
    }
  }
  if (!missing.empty()) {
    return fail(ErrorKind::configuration,
                join(missing, "; ") + "; the columns are " + joined(columns),
                "name columns that the table has, or add the columns; where rows can do without a "
                "placed one, table.field.additional.missing: ignore");
  }
  return found;
}

std::vector<std::size_t> OutboxLayout::used() const {
  std::vector<std::size_t> indexes = {id, column_of(payload)};
  const auto add = [this, &indexes](const std::optional<std::size_t>& index) {
    if (index) {
      indexes.push_back(column_of(*index));
    }
  };
  for (const auto& index : {aggregate_id, event_type, aggregate_type, route_by, timestamp,
                            partition, trace_context, header_object}) {
    add(index);
  }
  std::for_each(headers.begin(), headers.end(), add);
  std::for_each(envelope.begin(), envelope.end(), add);
  std::sort(indexes.begin(), indexes.end());
  indexes.erase(std::unique(indexes.begin(), indexes.end()), indexes.end());
  return indexes;
}

std::size_t OutboxLayout::column_of(std::size_t index) const {
  while (index >= column_count) {
    index = members[index - column_count].source;
  }
  return index;
}

std::vector<std::string> OutboxLayout::members_to(std::size_t index) const {
  std::vector<std::string> names;
  while (index >= column_count) {
    const JsonMember& member = members[index - column_count];
    if (member.name) {
      names.insert(names.begin(), *member.name);
    }
    index = member.source;
  }
  return names;
}

}  // namespace outrider
