#include "commands/init/starter_config.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>
#include <vector>

#include "base/text.h"
#include "base/unique_fd.h"
#include "commands/init/init_targets.h"
#include "config/layers.h"
#include "config/secrets.h"
#include "config/values.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/conninfo.h"

namespace outrider {
namespace {

constexpr char kStarterHeader[] =
    "# Check it with outrider doctor -c FILE. All options: outrider options\nversion: 1\n";

/// With pauses that double from five seconds to an hour, less their jitter.
constexpr std::int64_t kAttemptsOfADay = 36;

/// Returns the YAML comment to write above an option; empty if the option needs none.
std::string_view starter_comment(std::string_view path) {
  if (path == "on_pipeline_failure") return "A pipeline that fails leaves the others running.";
  if (path == "pipelines[].outbox.columns.headers") return "Each JSON member becomes a header.";
  if (path == "pipelines[].kafka.topics.create") return "Create the topics that are missing.";
  if (path == "pipelines[].dead_letters.on_poison")
    return "What becomes of an event that keeps failing.";
  if (path == "pipelines[].dead_letters.max_attempts")
    return "Pauses between attempts double, up to retry_max_ms.";
  return {};
}

std::string relay_dsn(const ConninfoParameters& admin, const AdminLogin& login,
                      const std::string& role) {
  // Keep only the server's address and verification settings, not the administrator's credentials.
  ConninfoParameters kept;
  for (const char* key :
       {"host", "hostaddr", "port", "service", "sslmode", "sslrootcert", "sslcrl", "sslcrldir",
        "sslnegotiation", "channel_binding", "target_session_attrs", "aws_iam", "aws_region"}) {
    const char* variable = std::getenv(("PG" + to_upper(key)).c_str());
    if (const auto found = admin.find(key); found != admin.end()) {
      kept.insert(*found);
    } else if (variable != nullptr && !admin.contains("service")) {
      kept[key] = variable;
    }
  }
  const bool needs_password = !kept.contains("aws_iam") || kept["aws_iam"] == "off";
  std::string dsn = conninfo_text(kept) + (kept.empty() ? "" : " ") +
                    conninfo_text({{"dbname", login.database}, {"user", role}});
  dsn = replace_all(dsn, "${", "$${");
  return needs_password ? dsn + " password=${env:" + kRelayPasswordVariable + "}" : dsn;
}

std::string pipeline_name_for(const std::string& database) {
  std::string name = to_lower(database);
  const auto unfit = [](char c) { return !is_alnum(c) && c != '-'; };
  std::ranges::replace_if(name, unfit, '_');
  return std::ranges::any_of(name, is_letter) ? name : "outbox";
}

tl::unexpected<Error> secret_in_starter(std::string_view option) {
  return fail(ErrorKind::configuration,
              "\"" + std::string(option) + "\" holds a secret, which is not written to a file",
              "give the secret as ${env:NAME} or ${file:/path}");
}

/// Formats an option's value as the YAML after "key:". Fails if it holds a literal secret.
Result<std::string> starter_value(const Option& option, const Field& field, std::size_t indent) {
  std::map<std::string, std::string> entries;
  if (auto* const* texts = std::get_if<std::map<std::string, std::string>*>(&field)) {
    entries = **texts;
  } else if (auto* const* secrets = std::get_if<std::map<std::string, SecretText>*>(&field)) {
    for (const auto& [key, value] : **secrets) entries[key] = value.raw;
  } else {
    auto* const* secret = std::get_if<SecretText*>(&field);
    const std::string raw = secret == nullptr ? std::string() : (*secret)->raw;
    const bool plain_url =
        option.sink() && option.key().ends_with("url") && raw.find_first_of("@?") == raw.npos;
    if (!raw.empty() && !only_references(raw) && !plain_url &&
        (option.rule.hidden || (option.rule.conninfo && mask_conninfo(raw) != raw))) {
      return secret_in_starter(option.path);
    }
    return " " + value_text(option, field);
  }
  std::string text = entries.empty() ? " {}" : "";
  for (const auto& [key, value] : entries) {
    const bool secret = is_secret_property(key) || (option.rule.hidden && option.sink());
    if (secret && !only_references(value)) return secret_in_starter(key);
    text += "\n" + std::string(indent + 2, ' ') + yaml_quoted(key) + ": " + yaml_quoted(value);
  }
  return text;
}

bool was_given(const LoadedConfig& loaded, const std::string& path) {
  const auto entry = loaded.origins.lower_bound(path + ".");
  return loaded.origins.contains(path) ||
         (entry != loaded.origins.end() && entry->first.starts_with(path + "."));
}

/// Returns YAML for the explicitly set options of `pipeline`, or of the process if it is null.
Result<std::string> given_options_yaml(LoadedConfig& loaded, PipelineConfig* pipeline) {
  const std::size_t margin = pipeline == nullptr ? 0 : 4;
  std::string text;
  std::vector<std::string_view> open_sections;
  for (const Option& option : options()) {
    if (option.in_pipeline() != (pipeline != nullptr)) continue;
    if (!was_given(loaded, option.concrete_path(0))) continue;
    std::vector<std::string_view> path = split_at(option.path, '.');
    if (pipeline != nullptr) path.erase(path.begin());
    path.pop_back();
    const auto common = std::ranges::mismatch(path, open_sections).in1 - path.begin();
    for (auto depth = static_cast<std::size_t>(common); depth < path.size(); ++depth) {
      text.append(margin + 2 * depth, ' ').append(path[depth]).append(":\n");
    }
    const std::size_t indent = margin + 2 * path.size();
    open_sections = std::move(path);
    if (const std::string_view comment = starter_comment(option.path); !comment.empty()) {
      text.append(indent, ' ').append("# ").append(comment).append("\n");
    }
    const Field field = option.field({&loaded.config, pipeline});
    OUTRIDER_TRY(const std::string value, starter_value(option, field, indent));
    text.append(indent, ' ').append(option.key()).append(":" + value + "\n");
  }
  return text;
}

}  // namespace

bool file_has_text(const std::string& path, const std::string& text) {
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
  std::string found(text.size() + 1, '\0');
  const ssize_t size = file.get() < 0 ? -1 : ::read(file.get(), found.data(), found.size());
  return size >= 0 && found.substr(0, static_cast<std::size_t>(size)) == text;
}

Result<std::string> starter_config_text(LoadedConfig loaded, const InitFlags& flags,
                                        const AdminLogin& admin) {
  OUTRIDER_TRY(const ConninfoParameters parameters, parse_conninfo(admin.conninfo, "--dsn"));
  Config& config = loaded.config;
  config.pipelines.resize(1);
  PipelineConfig& pipeline = config.pipelines.front();
  const auto fill = [&loaded](const char* path, auto& field, const auto& value) {
    if (loaded.origins.try_emplace(path).second) field = value;
  };
  fill("on_pipeline_failure", config.on_pipeline_failure, OnPipelineFailure::isolate);
  fill("pipelines[0].name", pipeline.name, pipeline_name_for(admin.database));
  fill("pipelines[0].source.dsn", pipeline.source.dsn.raw,
       relay_dsn(parameters, admin, flags.role.empty() ? admin.user : flags.role));
  // If --bootstrap-servers is given with a non-Kafka sink, add the Kafka settings anyway, so that
  // load_config_text() reports the conflict.
  if (pipeline.sink() == SinkKind::kafka || !flags.bootstrap_servers.empty()) {
    fill("pipelines[0].kafka.bootstrap_servers", pipeline.kafka.bootstrap_servers.raw,
         flags.bootstrap_servers.empty() ? "localhost:9092" : flags.bootstrap_servers);
    fill("pipelines[0].kafka.topics.create", pipeline.kafka.topics.create, true);
    if (const std::string& servers = pipeline.kafka.bootstrap_servers.raw;
        servers.find("${") == std::string::npos) {
      if (Result<> checked = check_bootstrap_servers(servers); !checked) {
        checked.error().message.insert(0, "--bootstrap-servers: ");
        return fail(std::move(checked).error());
      }
    }
  }
  // Users of webhooks expect a failed event to be retried for about a day. One that parks its key
  // is retried without end anyway.
  DeadLetterConfig& letters = pipeline.dead_letters;
  const bool is_polled = pipeline.source.mode == SourceMode::polling;
  if (pipeline.sink() == SinkKind::webhook && letters.topic.empty() &&
      (is_polled ? letters.on_poison != OnPoison::stop
                 : letters.on_poison == OnPoison::dead_letter)) {
    if (!is_polled) {
      fill("pipelines[0].dead_letters.automatic_retry", letters.automatic_retry,
           AutomaticRetry::on);
    }
    fill("pipelines[0].dead_letters.max_attempts", letters.max_attempts, kAttemptsOfADay);
    fill("pipelines[0].dead_letters.retry_max_ms", letters.retry_max_ms,
         std::max(kHourMs, letters.retry_first_ms));
  }
  OUTRIDER_TRY(const std::string process, given_options_yaml(loaded, nullptr));
  OUTRIDER_TRY(std::string item, given_options_yaml(loaded, &pipeline));
  std::string text = kStarterHeader + process + "pipelines:\n" + item.replace(0, 4, "  - ");
  OUTRIDER_TRY(load_config_text(flags.write_config, text));
  return text;
}

Result<bool> create_config_file(const std::string& path, const std::string& text) {
  const auto failed = [&path](int error) {
    return fail(ErrorKind::configuration, "cannot write \"" + path + "\": " + std::strerror(error),
                "give --write-config a new file in a folder that you may write to");
  };
  const UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644));
  if (file.get() < 0 && errno != EEXIST) return failed(errno);
  if (file.get() < 0) {
    if (file_has_text(path, text)) return false;
    return fail(ErrorKind::configuration, "\"" + path + "\" exists, and is not overwritten",
                "give it with -c in place of --write-config, or choose another name");
  }
  errno = ENOSPC;  // A short write sets no errno and means that the disk is full.
  if (::write(file.get(), text.data(), text.size()) != static_cast<ssize_t>(text.size()) ||
      ::fsync(file.get()) != 0) {
    const int error = errno;
    ::unlink(path.c_str());
    return failed(error);
  }
  return true;
}

}  // namespace outrider
