#include "config/options.h"

#include <algorithm>

#include "config/sink_options.h"

namespace outrider {

Field Option::default_field() const {
  static Config config;
  static PipelineConfig pipeline;
  return field({&config, &pipeline});
}

bool Option::is_excluded(Scope scope) const {
  return !rule.excluded_by.empty() &&
         !std::get<std::string*>(find_option(rule.excluded_by)->field(scope))->empty();
}

std::string_view Option::section() const {
  std::size_t dot = path.rfind('.');
  return dot == std::string_view::npos ? std::string_view{} : path.substr(0, dot);
}

std::string_view Option::key() const {
  std::size_t dot = path.rfind('.');
  return dot == std::string_view::npos ? path : path.substr(dot + 1);
}

std::optional<SinkKind> Option::sink() const {
  for (const SinkKind kind : kSinkKinds) {
    if (path.starts_with(std::string("pipelines[].") + words_of(kind).section + ".")) {
      return kind;
    }
  }
  return std::nullopt;
}

bool Option::applies_to(SinkKind kind) const {
  const SinkCapabilities can = capabilities_of(kind);
  const bool excluded = (rule.needs != nullptr && !(can.*rule.needs)) ||
                        (rule.checkpoint_table && can.position_topic);
  return !excluded && sink().value_or(kind) == kind;
}

std::string Option::concrete_path(std::size_t pipeline) const {
  if (!in_pipeline()) {
    return std::string(path);
  }
  return "pipelines[" + std::to_string(pipeline) + "]" +
         std::string(path.substr(std::string_view("pipelines[]").size()));
}

const Option* find_option(std::string_view path) {
  const auto found = std::ranges::find(options(), path, &Option::path);
  return found == options().end() ? nullptr : &*found;
}

const std::vector<Section>& sections() {
  static const std::string pipelines =
      "Each pipeline has exactly one of the sections " + sink_section_names() + ".";
  static const std::vector<Section> rows = with_sink_sections({
      {"", ""},
      {"log", "The log goes to standard error, and never has payloads, headers or secrets."},
      {"http", "See [Health checks](commands.md#health-checks)."},
      {"control", "See [Commands](commands.md#controlling-a-running-relay)."},
      {"spans", "See [Spans](../guides/spans.md)."},
      {"pipelines[]", pipelines},
      {"pipelines[].source", ""},
      {"pipelines[].source.polling", "Only for [polling](../guides/polling.md)."},
      {"pipelines[].outbox", "See [Record format](records.md)."},
      {"pipelines[].outbox.columns",
       "Each names the [column](records.md#columns) that holds a value."},
      {"pipelines[].outbox.messages", "Events written as [logical messages](records.md#messages)."},
      {"pipelines[].outbox.cloudevents", ""},
      {"pipelines[].filter", "See [Several destinations](../guides/filters.md)."},
      {"pipelines[].route", "How an event gets its [topic](../guides/sinks/overview.md#topics)."},
      {"pipelines[].debezium", "See [Debezium compatibility](debezium.md)."},
      {"pipelines[].schema_registry", "See [Schema registry](../guides/schema-registry.md)."},
      {"pipelines[].delivery", "See [Delivery guarantees](delivery.md)."},
      {"pipelines[].dead_letters", "See [Dead letters](../manual/dead-letters.md)."},
      {"pipelines[].cleanup", "See [Clean-up](../manual/running.md#clean-up)."},
      {"pipelines[].limits", ""},
  });
  return rows;
}

bool is_list(const Field& field) {
  return std::holds_alternative<std::vector<std::string>*>(field) ||
         std::holds_alternative<std::vector<HeaderColumn>*>(field);
}

bool is_map(const Field& field) {
  return std::holds_alternative<std::map<std::string, std::string>*>(field) ||
         std::holds_alternative<std::map<std::string, SecretText>*>(field);
}

}  // namespace outrider
