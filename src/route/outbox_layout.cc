#include "outrider/route/outbox_layout.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <string_view>

#include "route/column_plan.h"
#include "route/role_names.h"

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
  return std::nullopt;
}

std::string joined(std::span<const Column> columns) {
  std::string list;
  for (const Column& column : columns) {
    list += (list.empty() ? "\"" : ", \"") + column.name + "\"";
  }
  return list.empty() ? "none" : list;
}

/// Collects what is missing, so that one start names it all.
class Missing {
 public:
  void add_column(const std::string& option, const std::string& column) {
    add("no column \"" + column + "\" (" + option + ")");
  }

  void add_role(const std::string& option, const std::string& mapped,
                std::span<const std::string_view> names) {
    if (!mapped.empty()) {
      return add_column(option, mapped);
    }
    std::string tried;
    for (std::string_view name : names) {
      tried += (tried.empty() ? "\"" : " or \"") + std::string(name) + "\"";
    }
    add("no column " + tried + " (" + option + ")");
  }

  const std::string& text() const { return text_; }

 private:
  void add(const std::string& what) { text_ += (text_.empty() ? "" : "; ") + what; }

  std::string text_;
};

std::vector<std::optional<std::size_t>> find_extra(std::span<const Column> columns,
                                                   const std::vector<HeaderColumn>& wanted,
                                                   const std::string& option,
                                                   const OutboxConfig& outbox, Missing& missing) {
  std::vector<std::optional<std::size_t>> found;
  for (const HeaderColumn& each : wanted) {
    found.push_back(find_column(columns, each.column));
    if (!found.back() && outbox.missing_columns == MissingColumn::refuse) {
      missing.add_column(option, each.column);
    }
  }
  return found;
}

/// The columns that exist only where the configuration names them.
void find_mapped(std::span<const Column> columns, const OutboxConfig& outbox, OutboxLayout& layout,
                 Missing& missing) {
  const auto find = [&](const std::string& name, const char* option) {
    const std::optional<std::size_t> found =
        name.empty() ? std::nullopt : find_column(columns, name);
    if (!name.empty() && !found) {
      missing.add_column(option, name);
    }
    return found;
  };
  layout.timestamp = find(outbox.columns.timestamp, "outbox.columns.timestamp");
  layout.partition = find(outbox.columns.partition, "outbox.columns.partition");
  layout.trace_context = find(outbox.columns.trace_context, "outbox.columns.trace_context");
}

/// A domain's type says nothing of what is in it; its values are judged one by one.
bool is_one_of(const Column& column, std::initializer_list<std::uint32_t> types) {
  return column.type_oid == 0 || column.type_oid >= kFirstUserOid ||
         std::find(types.begin(), types.end(), column.type_oid) != types.end();
}

Result<> check_types(std::span<const Column> columns, const OutboxConfig& outbox,
                     const OutboxLayout& layout) {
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

std::optional<std::size_t> find_route_column(std::span<const Column> columns,
                                             const NamedColumns& named, const std::string& by) {
  if (by == "event_type") {
    return named.event_type;
  }
  if (by == "aggregate_type") {
    return named.aggregate_type;
  }
  return find_column(columns, by);
}

}  // namespace

std::optional<std::size_t> find_column(std::span<const Column> columns, std::string_view name) {
  for (std::size_t i = 0; i < columns.size(); ++i) {
    if (columns[i].name == name) {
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
  NamedColumns named = find_named_columns(columns, mapping);
  Missing missing;
  if (!named.id) {
    missing.add_role("outbox.columns.id", mapping.id, kIdNames);
  }
  if (!named.aggregate_id) {
    missing.add_role("outbox.columns.aggregate_id", mapping.aggregate_id, kAggregateIdNames);
  }
  if (!named.payload) {
    missing.add_role("outbox.columns.payload", mapping.payload, kPayloadNames);
  }
  // These two may be absent, unless somebody asked for them.
  bool routed = route.topic.empty();
  if (!named.event_type && (!mapping.event_type.empty() || (routed && route.by == "event_type"))) {
    missing.add_role("outbox.columns.event_type", mapping.event_type, kEventTypeNames);
  }
  if (!named.aggregate_type &&
      (!mapping.aggregate_type.empty() || (routed && route.by == "aggregate_type"))) {
    missing.add_role("outbox.columns.aggregate_type", mapping.aggregate_type, kAggregateTypeNames);
  }
  OutboxLayout layout;
  if (routed) {
    layout.route_by = find_route_column(columns, named, route.by);
    if (!layout.route_by && route.by != "event_type" && route.by != "aggregate_type") {
      missing.add_column("route.by", route.by);
    }
  }
  layout.headers = find_extra(columns, outbox.headers, "outbox.headers", outbox, missing);
  layout.envelope = find_extra(columns, outbox.envelope, "outbox.envelope", outbox, missing);
  find_mapped(columns, outbox, layout, missing);
  if (!missing.text().empty()) {
    return fail(ErrorKind::configuration, missing.text() + "; the columns are " + joined(columns),
                "give these options the names of columns that the table has, or add the columns");
  }
  layout.id = *named.id;
  layout.aggregate_id = *named.aggregate_id;
  layout.payload = *named.payload;
  layout.event_type = named.event_type;
  layout.aggregate_type = named.aggregate_type;
  OUTRIDER_TRY(check_types(columns, outbox, layout));
  return layout;
}

Result<std::vector<Column>> find_router_columns(std::span<const Column> columns,
                                                const OutboxConfig& outbox) {
  std::vector<Column> found;
  Missing missing;
  for (const RouterColumn& wanted : outbox.router_columns) {
    const std::optional<std::size_t> index = find_column(columns, wanted.column);
    if (wanted.may_miss) {
      continue;
    }
    if (!index) {
      missing.add_column(wanted.property, wanted.column);
    } else if (const char* type = unfit_for(wanted.kind, columns[*index])) {
      return fail(ErrorKind::configuration,
                  "column \"" + wanted.column + "\" (" + wanted.property + ") is no " + type,
                  "name a column of that type, or change the column");
    } else {
      found.push_back(columns[*index]);
    }
  }
  if (!missing.text().empty()) {
    return fail(ErrorKind::configuration, missing.text() + "; the columns are " + joined(columns),
                "name columns that the table has, or add the columns; where rows can do without a "
                "placed one, table.field.additional.missing: ignore");
  }
  return found;
}

std::vector<std::size_t> OutboxLayout::used() const {
  std::vector<std::size_t> indexes = {id, aggregate_id, payload};
  const auto add = [&indexes](const std::optional<std::size_t>& index) {
    if (index) {
      indexes.push_back(*index);
    }
  };
  for (const auto& index :
       {event_type, aggregate_type, route_by, timestamp, partition, trace_context}) {
    add(index);
  }
  std::for_each(headers.begin(), headers.end(), add);
  std::for_each(envelope.begin(), envelope.end(), add);
  std::sort(indexes.begin(), indexes.end());
  indexes.erase(std::unique(indexes.begin(), indexes.end()), indexes.end());
  return indexes;
}

}  // namespace outrider
