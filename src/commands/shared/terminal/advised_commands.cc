#include "commands/shared/terminal/advised_commands.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "config/layers.h"
#include "config/secrets.h"
#include "core/model/remedy.h"
#include "postgres/client/conninfo.h"

namespace outrider {
namespace {

/// Nobody can tell where the password is in a connection string that libpq rejects.
std::string advised_override(const std::string& set) {
  const std::string path = set.substr(0, set.find('='));
  if (!path.ends_with("dsn") || path == set) return shown_override(set);
  const SecretText dsn{set.substr(path.size() + 1)};
  const Result<std::string> text = resolve_with_stand_ins(dsn);
  const bool is_readable = only_references(dsn.raw) || (text && parse_conninfo(*text, path));
  return is_readable ? shown_override(set) : path + "=" + std::string(kMask);
}

}  // namespace

AdvisedCommands::AdvisedCommands(GivenFlags given, const Config& config,
                                 const PipelineConfig& pipeline)
    : given_(std::move(given)), pipeline_(config.pipelines.size() > 1 ? pipeline.name : "") {}

std::string AdvisedCommands::on_pipeline(Words words) const {
  add_source(words);
  add_pipeline(words);
  return line_of(words);
}

// No secret is needed to find the relay's socket.
std::string AdvisedCommands::to_relay(Words words) const {
  add_file(words);
  for (const std::string& set : given_.sets) {
    if (advised_override(set) == set) words.insert(words.end(), {"--set", set});
  }
  add_socket(words);
  add_pipeline(words);
  return line_of(words);
}

std::string AdvisedCommands::repair(const Words& flags) const {
  Words words = {"repair"};
  words.insert(words.end(), flags.begin(), flags.end());
  add_source(words);
  add_socket(words);
  add_pipeline(words);
  return line_of(words);
}

std::string AdvisedCommands::run_with(const std::string& setting) const {
  Words words = {"run"};
  add_source(words);
  const std::string prefix = pipeline_.empty() ? "" : "pipelines." + pipeline_ + ".";
  words.insert(words.end(), {"--set", prefix + setting});
  return line_of(words);
}

std::string AdvisedCommands::drain() const {
  Words words = {"run"};
  if (given_.path.empty() && given_.sets.empty()) words.insert(words.end(), {"-c", "FILE"});
  add_source(words);
  words.emplace_back("--until-idle");
  return line_of(words);
}

std::string AdvisedCommands::complete(std::string hint) const {
  return completed_advice(std::move(hint), [this](const std::string& command) {
    const std::string line = command == "repair" ? repair({})
                             : command == "gaps" ? to_relay({command})
                                                 : on_pipeline({command});
    return line.substr(("outrider " + command).size());
  });
}

void AdvisedCommands::add_file(Words& words) const {
  if (given_.path.empty()) return;
  words.insert(words.end(), {given_.is_connector ? "--debezium" : "-c", given_.path});
}

void AdvisedCommands::add_source(Words& words) const {
  add_file(words);
  if (!given_.bootstrap_servers.empty()) {
    words.insert(words.end(), {"--bootstrap-servers", given_.bootstrap_servers});
  }
  for (const std::string& table : given_.tables) words.insert(words.end(), {"--table", table});
  for (const std::string& set : given_.sets) {
    words.insert(words.end(), {"--set", advised_override(set)});
  }
}

void AdvisedCommands::add_socket(Words& words) const {
  if (!given_.socket.empty()) words.insert(words.end(), {"--socket", given_.socket});
}

void AdvisedCommands::add_pipeline(Words& words) const {
  if (!pipeline_.empty()) words.insert(words.end(), {"--pipeline", pipeline_});
}

std::string AdvisedCommands::line_of(const Words& words) const {
  const auto is_masked = [&words](const std::string& set) {
    const std::string shown = advised_override(set);
    return shown != set && std::ranges::count(words, shown) > 0;
  };
  std::string line = "outrider " + join(words, " ", shell_word);
  if (std::ranges::none_of(given_.sets, is_masked)) return line;
  return line + "  # write your secret in place of " + std::string(kMask);
}

}  // namespace outrider
