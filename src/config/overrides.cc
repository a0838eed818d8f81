#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/parse_number.h"
#include "base/text.h"
#include "config/layers.h"
#include "config/secrets.h"
#include "config/suggest.h"
#include "config/values.h"
#include "config/yaml.h"

namespace outrider {
namespace {

constexpr std::string_view kPrefix = "OUTRIDER_";

struct Override {
  Origin origin;
  std::vector<std::string> segments;
  std::string value;
  bool referenced = false;  ///< A variable that some ${env:NAME} stands for.
  bool is_short = false;    ///< Was written without its pipeline, so there must be only one.

  bool from_environment() const { return origin.kind == OriginKind::environment; }
};

struct Target {
  const Option* option = nullptr;
  std::size_t pipeline = 0;
  std::string map_key;  ///< One entry of a map.
};

std::vector<std::string> split(std::string_view path) {
  const std::vector<std::string_view> parts = split_at(path, '.');
  return {parts.begin(), parts.end()};
}

bool is_number(std::string_view text) {
  return !text.empty() && text.size() <= 6 && std::all_of(text.begin(), text.end(), is_digit);
}

std::size_t number_of(std::string_view text) { return parse_number<std::size_t>(text).value_or(0); }

// pipelines[0].source.slot, as errors write it, is understood too.
std::vector<std::string> segments_of(std::string_view path) {
  return split(replace_all(replace_all(std::string(path), "[", "."), "]", ""));
}

bool names_pipeline(const std::vector<std::string>& segments) {
  return segments.size() >= 2 && segments[0] == "pipelines";
}

/// Turns "source.slot" into "pipelines.0.source.slot", and returns whether it did.
bool add_pipeline(std::vector<std::string>& segments) {
  const std::string first = "pipelines[]." + segments.front() + ".";
  const bool is_short = std::ranges::any_of(options(), [&first](const Option& option) {
    return (std::string(option.path) + ".").starts_with(first);
  });
  if (is_short) segments.insert(segments.begin(), {"pipelines", "0"});
  return is_short;
}

/// As the table of options has it: "pipelines[].source.slot".
std::string table_path(std::vector<std::string> segments) {
  if (names_pipeline(segments)) {
    segments.erase(segments.begin());
    segments[0] = "pipelines[]";
  }
  return join(segments, ".");
}

// Any map counts, since its keys are somebody else's: Debezium's converters have passwords too.
bool holds_secrets(const Option& option) {
  const Field field = option.default_field();
  return std::holds_alternative<SecretText*>(field) || is_map(field);
}

bool names_pipeline_by_number(const Override& each) {
  return names_pipeline(each.segments) && is_number(each.segments[1]);
}

// Kubernetes gives every pod variables for the services beside it; a service named "outrider" or
// "outrider-…" would otherwise keep the relay from starting. Names as in the Kubernetes manual,
// "Discovering services".
bool is_service_link(std::string_view name, std::string_view value) {
  auto has = [&](std::string_view part) { return name.find(part) != std::string_view::npos; };
  bool is_address =
      value.starts_with("tcp://") || value.starts_with("udp://") || value.starts_with("sctp://");
  return !has("__") &&
         (name.ends_with("_SERVICE_HOST") || has("_SERVICE_PORT") || (is_address && has("_PORT")) ||
          (has("_PORT_") && (has("_TCP_") || has("_UDP_") || has("_SCTP_"))));
}

// The value as a Node. Lists and maps are written as in the file, in brackets. A broker
// that begins with one and ends otherwise is an IPv6 address.
tl::expected<Node, std::string> node_of(const Option& option, const Field& field,
                                        const std::string& value) {
  const bool may_be_list = is_list(field) || (option.rule.commas && value.ends_with(']'));
  if ((may_be_list && value.starts_with('[')) || (is_map(field) && value.starts_with('{'))) {
    tl::expected<Node, YamlFault> parsed = parse_yaml(value);
    if (!parsed) {
      return tl::unexpected(parsed.error().message);
    }
    return *parsed;
  }
  return Node::scalar(value);
}

class OverrideLayer {
 public:
  OverrideLayer(LoadedConfig& loaded, Problems& problems) : loaded_(loaded), problems_(problems) {}

  void apply(const std::vector<Override>& overrides) {
    make_pipelines(overrides);
    for (const Override& each : overrides) {
      if (std::optional<Target> target = resolve(each)) {
        write(each, *target);
      }
    }
  }

 private:
  void problem(const Override& each, const std::string& path, const std::string& what) {
    problems_.add(each.origin.place(), path, what);
  }

  // A number one past the last pipeline makes a new one: a run without any file.
  void make_pipelines(const std::vector<Override>& overrides) {
    std::vector<const Override*> numbered;
    for (const Override& each : overrides) {
      if (names_pipeline_by_number(each)) {
        numbered.push_back(&each);
      }
    }
    std::stable_sort(numbered.begin(), numbered.end(), [](const Override* a, const Override* b) {
      return number_of(a->segments[1]) < number_of(b->segments[1]);
    });
    auto& pipelines = loaded_.config.pipelines;
    for (const Override* each : numbered) {
      if (number_of(each->segments[1]) == pipelines.size()) {
        loaded_.origins["pipelines[" + std::to_string(pipelines.size()) + "]"] = each->origin;
        pipelines.emplace_back();
      }
    }
  }

  std::optional<std::size_t> pipeline_of(const Override& each) {
    const std::string& wanted = each.segments[1];
    const auto& pipelines = loaded_.config.pipelines;
    if (is_number(wanted)) {
      if (number_of(wanted) < pipelines.size()) {
        return number_of(wanted);
      }
      problem(each, "",
              "there is no pipeline " + wanted + "; " + std::to_string(pipelines.size()) +
                  " are defined, counted from 0");
      return {};
    }
    std::vector<std::string> names;
    for (std::size_t i = 0; i < pipelines.size(); ++i) {
      const std::string& name = pipelines[i].name;
      names.push_back(each.from_environment() ? replace_all(name, "-", "_") : name);
      if (names.back() == wanted) {
        return i;
      }
    }
    std::string near = nearest(wanted, names);
    problem(each, "",
            "there is no pipeline named \"" + wanted + "\"" +
                (near.empty() ? "" : "; did you mean \"" + near + "\"?"));
    return {};
  }

  std::optional<Target> resolve(const Override& each) {
    if (each.is_short && loaded_.config.pipelines.size() > 1) {
      const std::string form = each.from_environment() ? "OUTRIDER_PIPELINES__NAME__" +
                                                             each.origin.name.substr(kPrefix.size())
                                                       : "--set pipelines.NAME." + each.origin.name;
      problem(each, "",
              "does not say which pipeline; write " + form + "=…, where NAME is one of " +
                  join(loaded_.config.pipelines, ", ", &PipelineConfig::name));
      return {};
    }
    const bool in_pipeline = names_pipeline(each.segments);
    const std::string path = table_path(each.segments);
    Target target;
    for (const Option& option : options()) {
      if (option.path == path) {
        target.option = &option;
      } else if (path.starts_with(std::string(option.path) + ".") &&
                 is_map(option.default_field())) {
        target.option = &option;
        std::string key = path.substr(option.path.size() + 1);
        // A variable's name has no dots: SASL_PASSWORD stands for sasl.password.
        target.map_key = each.from_environment() ? replace_all(key, "_", ".") : key;
      }
    }
    if (target.option == nullptr || (target.option->path != path && target.map_key.empty())) {
      if (!each.referenced) {
        unknown(each);
      }
      return {};
    }
    if (target.option->rule.file_only) {
      problem(each, path, "can be written in the file only");
      return {};
    }
    if (in_pipeline) {
      std::optional<std::size_t> pipeline = pipeline_of(each);
      if (!pipeline) {
        return {};
      }
      target.pipeline = *pipeline;
    }
    return target;
  }

  void write(const Override& each, const Target& target) {
    auto& config = loaded_.config;
    PipelineConfig* pipeline =
        target.option->in_pipeline() ? &config.pipelines[target.pipeline] : nullptr;
    Field field = target.option->field({&config, pipeline});
    std::string path = target.option->concrete_path(target.pipeline);
    std::optional<ValueFault> fault;
    Node node = Node::scalar(each.value);
    if (!target.map_key.empty()) {
      path += "." + target.map_key;
      fault = assign_entry(*target.option, field, target.map_key, node);
    } else {
      tl::expected<Node, std::string> read = node_of(*target.option, field, each.value);
      if (!read) {
        problem(each, path, read.error());
        return;
      }
      node = std::move(*read);
      fault = assign(*target.option, field, node);
    }
    if (fault) {
      problem(each, path, fault->what);
      return;
    }
    if (is_map(field) && target.map_key.empty()) {
      const std::string prefix = path + ".";
      std::erase_if(loaded_.origins,
                    [&](const auto& entry) { return entry.first.starts_with(prefix); });
      for (const Node& key : node.keys) {
        loaded_.origins[path + "." + key.text] = each.origin;
      }
    }
    loaded_.origins[path] = each.origin;
  }

  void unknown(const Override& each) {
    // Candidates carry the pipeline that was written, so that only the rest is compared.
    std::string pipeline = names_pipeline(each.segments) ? each.segments[1] : "0";
    std::vector<std::string> candidates;
    for (const Option& option : options()) {
      if (option.rule.file_only) {
        continue;
      }
      std::vector<std::string> parts = split(option.path);
      if (option.in_pipeline()) {
        parts[0] = pipeline;
        parts.insert(parts.begin(), "pipelines");
      }
      candidates.push_back(each.from_environment()
                               ? std::string(kPrefix) + to_upper(join(parts, "__"))
                               : join(parts, "."));
    }
    std::string near =
        nearest(each.from_environment() ? to_upper(each.origin.name) : join(each.segments, "."),
                candidates);
    problem(each, "",
            std::string("names no option") +
                (near.empty() ? "; every option is in docs/reference/configuration.md"
                              : "; did you mean \"" + near + "\"?"));
  }

  LoadedConfig& loaded_;
  Problems& problems_;
};

// By the text, since a connector's references are resolved before any option has a value.
bool is_referenced(const std::string& name, const LoadRequest& request,
                   std::string_view file_text) {
  const auto refers = [reference = "${env:" + name + "}"](std::string_view text) {
    return text.find(reference) != std::string_view::npos;
  };
  return refers(file_text) || std::ranges::any_of(request.sets, refers) ||
         std::ranges::any_of(request.environment, [&refers](const auto& variable) {
           return variable.first.starts_with(kPrefix) && refers(variable.second);
         });
}

std::vector<Override> environment_overrides(const LoadRequest& request,
                                            std::string_view file_text) {
  std::vector<Override> overrides;
  for (const auto& [name, value] : request.environment) {
    if (!name.starts_with(kPrefix) || name == kConfigVariable || name == kOptionalConfigVariable ||
        is_service_link(name, value)) {
      continue;
    }
    std::string_view rest = std::string_view(name).substr(kPrefix.size());
    // Lower case in a variable's name is a mistake; it then matches nothing and is told so.
    bool is_upper = to_upper(rest) == rest;
    Override& added = overrides.emplace_back();
    added.origin = {OriginKind::environment, name, 0, 0};
    if (is_upper) {
      added.segments = split(replace_all(to_lower(rest), "__", "."));
    }
    added.value = value;
    added.referenced = is_referenced(name, request, file_text);
    added.is_short = is_upper && !added.referenced && add_pipeline(added.segments);
  }
  // Numbered pipelines first: they may give the names that others go by.
  std::stable_partition(overrides.begin(), overrides.end(), names_pipeline_by_number);
  return overrides;
}

std::vector<Override> set_overrides(const LoadRequest& request, Problems& problems) {
  std::vector<Override> overrides;
  for (std::size_t i = 0; i < request.sets.size(); ++i) {
    const std::string& text = request.sets[i];
    std::size_t equals = text.find('=');
    if (equals == std::string::npos || equals == 0) {
      // The text itself may be a secret that lost its name.
      problems.add("--set number " + std::to_string(i + 1), "",
                   "has no \"path=value\" in it; write --set source.slot=name");
      continue;
    }
    std::string path = text.substr(0, equals);
    Override& added = overrides.emplace_back();
    added.segments = segments_of(path);
    added.is_short = add_pipeline(added.segments);
    added.origin = {OriginKind::set, std::move(path), 0, 0};
    added.value = text.substr(equals + 1);
  }
  return overrides;
}

}  // namespace

bool override_may_be_secret(std::string_view path) {
  std::vector<std::string> segments = segments_of(path);
  add_pipeline(segments);
  const Option* option = find_option(table_path(segments));
  return option == nullptr || holds_secrets(*option);
}

std::string shown_override(std::string_view text) {
  const std::string_view path = text.substr(0, text.find('='));
  const std::string_view value = text.substr(std::min(path.size() + 1, text.size()));
  if (!override_may_be_secret(path) || only_references(value)) return std::string(text);
  std::vector<std::string> segments = segments_of(path);
  add_pipeline(segments);
  std::string map_key;
  const Option* option = find_option(table_path(segments));
  for (; option == nullptr && segments.size() > 1; option = find_option(table_path(segments))) {
    map_key = segments.back() + (map_key.empty() ? "" : ".") + map_key;
    segments.pop_back();
  }
  const std::string head = std::string(path) + '=';
  if (option != nullptr && option->rule.conninfo) return head + mask_conninfo(value);
  const bool is_secret = option == nullptr || option->rule.hidden || is_secret_property(map_key) ||
                         (map_key.empty() && is_map(option->default_field()));
  return is_secret ? head + std::string(kMask) : std::string(text);
}

bool is_secret_key(std::string_view key) {
  return std::ranges::any_of(options(), [key](const Option& option) {
    return option.key() == key && std::holds_alternative<SecretText*>(option.default_field());
  });
}

void apply_overrides(const LoadRequest& request, std::string_view file_text, LoadedConfig& loaded,
                     Problems& problems) {
  OverrideLayer layer(loaded, problems);
  layer.apply(environment_overrides(request, file_text));
  layer.apply(set_overrides(request, problems));
}

}  // namespace outrider
