#include "formats/debezium/outbox_columns.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <string_view>

#include "formats/debezium/import/import_transforms.h"
#include "formats/debezium/router_options.h"

namespace outrider {
namespace {

/// The router's own, without "transforms.ALIAS.".
RouterOptions options_of(const KeyValues& properties) {
  const std::vector<std::string> aliases = router_aliases(properties);
  const std::string prefix =
      "transforms." + (aliases.empty() ? std::string("outbox") : aliases.front()) + ".";
  DebeziumProperties own;
  for (const auto& [key, value] : properties) {
    if (key.starts_with(prefix)) own.emplace(key.substr(prefix.size()), value);
    if (key == kTelemetryKey) own.emplace(key, value);
  }
  const Result<RouterOptions> options = RouterOptions::from(own);
  return options ? *options : RouterOptions{};
}

std::vector<RouterColumn> columns_of(const RouterOptions& options, bool filtered) {
  using Use = RouterColumn::Kind;
  using Where = ColumnPlacement::Where;
  std::vector<RouterColumn> columns = {
      {options.id, "table.field.event.id"},
      {options.route, "route.by.field", Use::text},
      {options.key, "table.field.event.key"},
      {options.type, "table.field.event.type", Use::text, !filtered},
      {options.payload, "table.field.event.payload"}};
  if (options.timestamp) {
    columns.push_back({*options.timestamp, "table.field.event.timestamp", Use::timestamp});
  }
  if (options.schema_version) {
    columns.push_back({*options.schema_version, "table.field.event.schema.version", Use::integer,
                       !options.has_envelope});
  }
  if (options.trace) {
    columns.push_back({*options.trace, "tracing.span.context.field", Use::text, true});
  }
  for (const ColumnPlacement& placement : options.placements) {
    columns.push_back({placement.column, "table.fields.additional.placement",
                       placement.where == Where::partition ? Use::integer : Use::any,
                       !options.missing_is_error});
  }
  return columns;
}

template <NameAdjustment kRule>
std::string field_of_column(std::string_view column) {
  return adjusted_field_name(column, kRule);
}

void adjust_names(const KeyValues& properties, std::vector<RouterColumn>& columns) {
  const NameAdjustment rule =
      read_name_adjustment(properties, kFieldNamesKey).value_or(NameAdjustment::none);
  if (rule == NameAdjustment::none) return;
  for (RouterColumn& column : columns) {
    column.field_of = rule == NameAdjustment::avro ? field_of_column<NameAdjustment::avro>
                                                   : field_of_column<NameAdjustment::avro_unicode>;
  }
}

}  // namespace

PipelineConfig with_native_columns(PipelineConfig pipeline) {
  if (auto& all = pipeline.cleanup.file_pipelines; all && pipeline.cleanup.retention_ms > 0) {
    auto native = std::make_shared<std::vector<PipelineConfig>>();
    std::ranges::transform(*all, std::back_inserter(*native), with_native_columns);
    all = std::move(native);
  }
  if (pipeline.route.router != RouterKind::debezium) {
    return pipeline;
  }
  const RouterOptions options = options_of(pipeline.debezium.properties);
  OutboxConfig& outbox = pipeline.outbox;
  outbox.router_columns = columns_of(options, !outbox.filter.empty());
  adjust_names(pipeline.debezium.properties, outbox.router_columns);
  if (decodes_messages(pipeline.debezium.properties)) {
    // The members of messages, and not of any table.
    for (RouterColumn& column : outbox.router_columns) column.may_miss = true;
  }
  outbox.columns.id = options.id;
  outbox.columns.aggregate_id = options.key;
  outbox.columns.payload = options.payload;
  RouteConfig& route = pipeline.route;
  route.by = options.route;
  // These two words mean a role, whose column may have any name.
  (route.by == "event_type" ? outbox.columns.event_type : outbox.columns.aggregate_type) = route.by;
  route.pattern = options.pattern;
  route.replacement = options.replacement;
  return pipeline;
}

}  // namespace outrider
