#include "service/pipeline/advised_commands.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>
#include <utility>

#include "base/text.h"
#include "config/layers.h"
#include "config/secrets.h"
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

std::string AdvisedCommands::to_relay(Words words) const {
  add_relay(words);
  add_pipeline(words);
  return line_of(words);
}

std::string AdvisedCommands::repair(const Words& flags) const {
  RemedyStep step{"", {"repair"}};
  step.command.insert(step.command.end(), flags.begin(), flags.end());
  return line(step);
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

std::string AdvisedCommands::line(const RemedyStep& step) const {
  Words words = step.command;
  const Words flags = flags_for(words.front());
  words.insert(words.end(), flags.begin(), flags.end());
  return line_of(words);
}

std::string AdvisedCommands::complete(std::string text) const {
  constexpr std::string_view kOpening = "\"outrider ";
  for (std::size_t at = text.find(kOpening); at != text.npos; at = text.find(kOpening, at)) {
    const std::size_t begin = at + kOpening.size();
    at = text.find_first_of("\"\n", begin);
    if (at == text.npos || text[at] != '"') continue;
    const std::string command = text.substr(begin, at - begin);
    const Words flags = flags_for(command.substr(0, command.find(' ')));
    Words lacking;
    for (std::size_t i = 0; i < flags.size(); i += 2) {
      if (command.find(" " + flags[i] + " ") != command.npos) continue;
      lacking.insert(lacking.end(), {flags[i], flags[i + 1]});
    }
    const std::string added = lacking.empty() ? "" : " " + text_of(lacking);
    text.insert(at, added);
    at += added.size() + 1;
  }
  return text;
}

/// Pairs of a flag and its value. A command that is not listed, such as `init` or `teardown`, is
/// advised for another role or another file.
AdvisedCommands::Words AdvisedCommands::flags_for(const std::string& command) const {
  const auto is_one_of = [&command](std::initializer_list<std::string_view> names) {
    return std::ranges::count(names, command) > 0;
  };
  Words flags;
  if (is_one_of({"adopt", "cleanup", "doctor", "forget-position", "repair", "verify"})) {
    add_source(flags);
    if (command == "repair") add_socket(flags);
  } else if (is_one_of({"dead-letters", "gaps", "reload", "republish", "restart", "resume", "skip",
                        "status", "trace"})) {
    add_relay(flags);
  } else {
    return flags;
  }
  if (command != "reload") add_pipeline(flags);
  return flags;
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

// No secret is needed to find the relay's socket.
void AdvisedCommands::add_relay(Words& words) const {
  add_file(words);
  for (const std::string& set : given_.sets) {
    if (advised_override(set) == set) words.insert(words.end(), {"--set", set});
  }
  add_socket(words);
}

void AdvisedCommands::add_socket(Words& words) const {
  if (!given_.socket.empty()) words.insert(words.end(), {"--socket", given_.socket});
}

void AdvisedCommands::add_pipeline(Words& words) const {
  if (!pipeline_.empty()) words.insert(words.end(), {"--pipeline", pipeline_});
}

std::string AdvisedCommands::line_of(const Words& words) const {
  return "outrider " + text_of(words);
}

std::string AdvisedCommands::text_of(const Words& words) const {
  const auto is_masked = [&words](const std::string& set) {
    const std::string shown = advised_override(set);
    return shown != set && std::ranges::count(words, shown) > 0;
  };
  std::string line = join(words, " ", shell_word);
  if (std::ranges::none_of(given_.sets, is_masked)) return line;
  return line + "  # write your secret in place of " + std::string(kMask);
}

}  // namespace outrider
