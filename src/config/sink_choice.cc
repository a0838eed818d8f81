#include "config/sink_choice.h"

#include <optional>
#include <utility>

#include "base/text.h"
#include "config/options.h"

namespace outrider {
namespace {

struct NamedSink {
  SinkKind sink;
  std::string path;  ///< The path of the first configured option that belongs to this sink.
};

std::string sink_section(std::size_t pipeline, SinkKind sink) {
  return "pipelines[" + std::to_string(pipeline) + "]." + words_of(sink).section;
}

std::string sinks_that_read(const Option& option) {
  if (option.rule.checkpoint_table) return "sinks with a checkpoint table";
  std::vector<std::string> names;
  for (const SinkKind sink : kSinkKinds) {
    if (option.applies_to(sink)) names.emplace_back(words_of(sink).name);
  }
  return join(names, " and ");
}

std::vector<NamedSink> named_sinks(const LoadedConfig& loaded, std::size_t pipeline,
                                   const Problems& problems) {
  std::vector<NamedSink> named;
  for (const Option& option : options()) {
    const std::optional<SinkKind> sink = option.sink();
    if (!sink || (!named.empty() && named.back().sink == *sink)) {
      continue;
    }
    std::string path = option.concrete_path(pipeline);
    // An entry of a map option is recorded as "<path>.<key>", so search for that prefix too.
    const auto entry = loaded.origins.lower_bound(path + ".");
    if (loaded.origins.contains(path) || problems.has(path)) {
      named.push_back({*sink, std::move(path)});
    } else if (entry != loaded.origins.end() && entry->first.starts_with(path + ".")) {
      named.push_back({*sink, entry->first});
    }
  }
  // A section that is empty, or holds only misspelt keys, still tells which sink was meant.
  for (const SinkKind sink : kSinkKinds) {
    if (named.empty() && loaded.origins.contains(sink_section(pipeline, sink))) {
      named.push_back({sink, sink_section(pipeline, sink)});
    }
  }
  return named;
}

/// Reports options that the sink does not support; ignoring them would suggest that they have an
/// effect.
void refuse_what_sink_lacks(const LoadedConfig& loaded, std::size_t pipeline, SinkChoice& choice) {
  const std::string name = words_of(choice.sink).name;
  if (!capabilities_of(choice.sink).transactions &&
      loaded.config.pipelines[pipeline].delivery.guarantee == Delivery::exactly_once) {
    choice.faults.push_back(
        {find_option("pipelines[].delivery.guarantee")->concrete_path(pipeline),
         "exactly_once commits records and their position in one Kafka transaction; " + name +
             " has none that holds both, so a crash may repeat records: set at_least_once, and let "
             "consumers skip the event ids that they have seen"});
  }
  for (const Option& option : options()) {
    std::string path = option.concrete_path(pipeline);
    if (!option.sink() && !option.applies_to(choice.sink) && loaded.origins.contains(path)) {
      choice.faults.push_back({std::move(path), "has no effect with " + name + ", it is for " +
                                                    sinks_that_read(option) + "; remove it"});
    }
  }
}

}  // namespace

SinkChoice choose_sink(const LoadedConfig& loaded, std::size_t pipeline, const Problems& problems) {
  const std::vector<NamedSink> named = named_sinks(loaded, pipeline, problems);
  if (named.empty()) {
    return {};
  }
  const NamedSink& first = named.front();
  SinkChoice choice{first.sink, true, {}};
  for (std::size_t i = 1; i < named.size(); ++i) {
    choice.faults.push_back(
        {named[i].path, std::string("names a second sink beside ") + words_of(first.sink).section +
                            " (" + loaded.origin_of(first.path).place() +
                            "); a pipeline has one: remove one of them, or give each its own "
                            "pipeline and slot"});
  }
  refuse_what_sink_lacks(loaded, pipeline, choice);
  return choice;
}

}  // namespace outrider
