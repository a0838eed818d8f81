#include "config/load.h"

#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "config/layers.h"
#include "config/options.h"
#include "config/text_file.h"
#include "config/yaml.h"

namespace outrider {
namespace {

constexpr char kNoFile[] = "flags and environment";
constexpr char kConfigNamePlaceholder[] = "${config_name}";

Result<std::string> read_config_file(const std::string& path, bool may_wait) {
  const auto cannot_read = [&path] {
    return fail(ErrorKind::configuration,
                "cannot read the configuration \"" + path + "\": " + std::strerror(errno),
                "give the file's path with -c, or see that the user of this process may read it");
  };
  struct stat info {};
  if (!may_wait && ::stat(path.c_str(), &info) == 0 && !S_ISREG(info.st_mode)) {
    return fail(ErrorKind::configuration,
                "cannot read the configuration \"" + path + "\" again: it is not a regular file",
                "restart the relay to change its configuration");
  }
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"),
                                                             std::fclose);
  if (!file) return cannot_read();
  std::string text(kConfigBytesMax + 1, '\0');
  text.resize(std::fread(text.data(), 1, text.size(), file.get()));
  if (std::ferror(file.get()) != 0) return cannot_read();
  if (text.size() > kConfigBytesMax) return text;  // It may end within a character.
  return utf8_file_text(path, text);
}

// The place of a fault that may lie past the last line, or nowhere.
std::string place_of(const std::string& name, const YamlFault& fault) {
  return fault.line <= 0 ? name : Origin{OriginKind::file, name, fault.line, fault.column}.place();
}

ConfigReport to_report(LoadedConfig loaded, const Problems& problems) {
  return {std::move(loaded), problems.lines(), problems.count()};
}

/// An empty variable counts as not set.
std::optional<std::string> variable_of(const LoadRequest& request, std::string_view wanted) {
  for (const auto& [name, value] : request.environment) {
    if (name == wanted && !value.empty()) {
      return value;
    }
  }
  return std::nullopt;
}

/// A file that is there and cannot be read, or a dangling link, is not absent: it is an error.
bool is_absent(const std::string& path) {
  struct stat info {};
  return ::lstat(path.c_str(), &info) != 0 && errno == ENOENT;
}

void expand_config_name(LoadedConfig& loaded, Problems& problems) {
  std::string& socket = loaded.config.control.socket;
  if (socket.find(kConfigNamePlaceholder) == std::string::npos) {
    return;
  }
  if (loaded.config_name.empty()) {
    problems.add(loaded.origin_of("control.socket").place(), "control.socket",
                 "has ${config_name} in it, but no file is read; write the path out");
    return;
  }
  socket = replace_all(socket, kConfigNamePlaceholder, loaded.config_name);
}

void note_written_options(LoadedConfig& loaded) {
  for (const Option& option : options()) {
    const OptionRule& rule = option.rule;
    if (rule.written == nullptr && rule.imply == nullptr) continue;
    for (std::size_t i = 0; i < loaded.config.pipelines.size(); ++i) {
      const bool is_written = loaded.origins.contains(option.concrete_path(i));
      if (rule.written != nullptr) rule.written(loaded.config.pipelines[i]) = is_written;
      if (rule.imply != nullptr && !is_written) rule.imply(loaded.config.pipelines[i]);
    }
  }
}

/// A service's ports are its own, and so is half of the 30 s that Kubernetes gives it to stop. The
/// commands know of the service only by its sink.
void apply_service_defaults(const LoadRequest& request, LoadedConfig& loaded) {
  const auto needs_service = [](const PipelineConfig& pipeline) {
    return capabilities_of(pipeline.sink()).only_in_service;
  };
  Config& config = loaded.config;
  if (!request.is_for_service && std::ranges::none_of(config.pipelines, needs_service)) return;
  if (!loaded.origins.contains("http.listen")) config.http.listen.clear();
  constexpr std::int64_t kShutdownTimeoutMs = 15'000;
  for (std::size_t i = 0; i < config.pipelines.size(); ++i) {
    const std::string path = "pipelines[" + std::to_string(i) + "].limits.shutdown_timeout_ms";
    if (loaded.origins.contains(path)) continue;
    config.pipelines[i].limits.shutdown_timeout_ms = kShutdownTimeoutMs;
  }
}

ConfigReport finish(const std::string& source, LoadedConfig loaded, Problems& problems,
                    const LoadRequest& request, std::string_view written) {
  loaded.config_name = std::filesystem::path(request.path.value_or("")).stem().string();
  apply_overrides(request, written, loaded, problems);
  expand_config_name(loaded, problems);
  note_written_options(loaded);
  validate(source, request.complete, loaded, problems);
  apply_service_defaults(request, loaded);
  return to_report(std::move(loaded), problems);
}

/// `written`: the file itself, of which `text` may be a translation.
ConfigReport report_text(const std::string& name, const std::string& text,
                         const LoadRequest& request, std::string_view written) {
  LoadedConfig loaded;
  Problems problems;
  if (text.size() > kConfigBytesMax) {
    problems.add(name, "", "is larger than " + std::to_string(kConfigBytesMax) + " bytes");
    return to_report(std::move(loaded), problems);
  }
  tl::expected<Node, YamlFault> root = parse_yaml(text);
  if (!root) {
    problems.add(place_of(name, root.error()), "", root.error().message);
    return to_report(std::move(loaded), problems);
  }
  if (root->kind == Node::Kind::nothing) {
    problems.add(name, "", "is empty; begin with \"version: 1\" and a list of pipelines");
    return to_report(std::move(loaded), problems);
  }
  apply_file(name, *root, loaded, problems);
  return finish(name, std::move(loaded), problems, request, written);
}

Result<LoadedConfig> all_or_nothing(ConfigReport report) {
  if (report.problem_count > 0) {
    return fail(problems_error(report.problems, report.problem_count));
  }
  return std::move(report.loaded);
}

}  // namespace

std::string Origin::text() const {
  switch (kind) {
    case OriginKind::file:
      return "file " + name + ":" + std::to_string(line);
    case OriginKind::environment:
      return "environment " + name;
    case OriginKind::set:
      return "--set " + name;
    case OriginKind::by_default:
      break;
  }
  return "default";
}

std::string Origin::place() const {
  if (kind == OriginKind::file) {
    return name + ":" + std::to_string(line) + ":" + std::to_string(column);
  }
  return text();
}

Origin LoadedConfig::origin_of(std::string_view path) const {
  auto found = origins.find(path);
  return found == origins.end() ? Origin{} : found->second;
}

Result<LoadedConfig> load_config_text(const std::string& name, const std::string& text,
                                      const LoadRequest& request) {
  return all_or_nothing(report_text(name, text, request, text));
}

std::optional<std::string> config_file_of(const LoadRequest& request) {
  if (request.path) {
    return request.path;
  }
  if (std::optional<std::string> named = variable_of(request, kConfigVariable)) {
    return named;
  }
  std::optional<std::string> optional = variable_of(request, kOptionalConfigVariable);
  if (optional && is_absent(*optional)) {
    return std::nullopt;
  }
  return optional;
}

Result<ConfigReport> report_config(const LoadRequest& given) {
  if (given.text) return report_text("config_text", *given.text, given, *given.text);
  LoadRequest request = given;
  request.path = config_file_of(given);
  const std::optional<std::string>& path = request.path;
  if (!path) {
    // A file that was mounted in the wrong place shows here.
    const std::optional<std::string> absent = variable_of(request, kOptionalConfigVariable);
    Problems problems;
    return finish(kNoFile + (absent ? " (there is no file " + *absent + ")" : std::string()), {},
                  problems, request, {});
  }
  OUTRIDER_TRY(const std::string text, read_config_file(*path, request.may_wait));
  const bool is_ours = text.find("pipelines") != std::string::npos;
  const bool is_connector = text.find("io.debezium.") != std::string::npos;
  // Of a file that is too large only the beginning was read, which must not be translated.
  if (!request.translate || text.size() > kConfigBytesMax) {
    ConfigReport report = report_text(*path, text, request, text);
    if (report.problem_count == 0 || request.translate || is_ours || !is_connector) return report;
    return fail(ErrorKind::configuration, *path + " is a Debezium connector's file",
                "give it with --debezium in place of -c, or convert it with outrider "
                "import-debezium " +
                    shell_word(*path));
  }
  Result<std::string> yaml = request.translate(text);
  if (!yaml) {
    if (is_ours && !is_connector) yaml.error().hint = "give this file with -c";
    yaml.error().message = *path + ": " + yaml.error().message;
    return fail(std::move(yaml).error());
  }
  return report_text(*path + " as YAML", *yaml, request, text);
}

Result<LoadedConfig> load_config(const LoadRequest& request) {
  OUTRIDER_TRY(ConfigReport report, report_config(request));
  return all_or_nothing(std::move(report));
}

std::vector<std::pair<std::string, std::string>> environment_of(const char* const* environ_block) {
  std::vector<std::pair<std::string, std::string>> variables;
  for (; environ_block != nullptr && *environ_block != nullptr; ++environ_block) {
    std::string_view entry = *environ_block;
    std::size_t equals = entry.find('=');
    if (equals != std::string_view::npos) {
      variables.emplace_back(entry.substr(0, equals), entry.substr(equals + 1));
    }
  }
  return variables;
}

}  // namespace outrider
