#include "config/sink_options.h"

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace outrider {
namespace {

template <typename Row>
void insert_before_delivery(std::vector<Row>& rows, std::span<const Row> more) {
  const auto delivery = std::ranges::find_if(
      rows, [](const Row& row) { return row.path.starts_with("pipelines[].delivery"); });
  rows.insert(delivery, more.begin(), more.end());
}

std::string prose_list(std::vector<std::string> items, const char* conjunction) {
  if (items.size() < 2) return join(items, "");
  const std::string last = std::move(items.back());
  items.pop_back();
  return join(items, ", ") + conjunction + last;
}

}  // namespace

SinkOptions options_of(SinkKind sink) {
#define OUTRIDER_SINK(name, Settings) name##_options,
  constexpr SinkOptions (*kOfSinks[])() = {OUTRIDER_SINKS(OUTRIDER_SINK)};
#undef OUTRIDER_SINK
  return kOfSinks[static_cast<std::uint8_t>(sink)]();
}

std::vector<Option> with_sink_options(std::vector<Option> rows) {
  for (const SinkKind sink : kSinkKinds) insert_before_delivery(rows, options_of(sink).rows);
  return rows;
}

std::vector<Section> with_sink_sections(std::vector<Section> rows) {
  for (const SinkKind sink : kSinkKinds) insert_before_delivery(rows, options_of(sink).sections);
  return rows;
}

std::string sink_section_names() {
  std::vector<std::string> names;
  for (const SinkKind sink : kSinkKinds) {
    names.push_back(std::string("`") + words_of(sink).section + "`");
  }
  return prose_list(std::move(names), " and ");
}

std::string required_sink_options(std::span<const SinkKind> sinks) {
  std::vector<std::string> paths;
  for (const SinkKind sink : sinks) {
    for (const Option& option : options_of(sink).rows) {
      if (option.rule.required) paths.emplace_back(option.path.substr(option.path.find('.') + 1));
    }
  }
  return prose_list(std::move(paths), " or ");
}

}  // namespace outrider
