// AdvisedCommands makes the command lines that a command or the relay advises.
//
// Each can be typed as it stands: it names the configuration, the overrides, the pipeline and the
// socket as the running command got them, by the flags that the advised command has, and is quoted
// for a shell. A secret that was given with --set is never repeated. Pure.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "config/config.h"
#include "core/model/remedy.h"

namespace outrider {

/// The flags by which a command was led to its configuration and its relay.
struct GivenFlags {
  std::string path;
  bool is_connector = false;
  std::string bootstrap_servers;
  std::vector<std::string> tables;
  std::vector<std::string> sets;
  std::string socket = {};
};

class AdvisedCommands {
 public:
  using Words = std::vector<std::string>;

  AdvisedCommands(GivenFlags given, const Config& config, const PipelineConfig& pipeline);
  /// An empty `pipeline` is not named.
  explicit AdvisedCommands(GivenFlags given = {}, std::string pipeline = {})
      : given_(std::move(given)), pipeline_(std::move(pipeline)) {}

  AdvisedCommands of_pipeline(std::string name) const {
    return AdvisedCommands(given_, std::move(name));
  }

  /// The step's command, with the flags that this command takes.
  std::string line(const RemedyStep& step) const;
  /// Does the same for each command that stands in double quotes, as in a hint. A flag that is
  /// there is not repeated, so a command can add what the relay's advice lacks.
  std::string complete(std::string text) const;

  // `words` are those after "outrider", such as {"gaps", "accept", "--number", "3"}.

  /// For a command that reads the whole configuration, such as `verify`, `adopt` or `init`.
  std::string on_pipeline(Words words) const;
  /// For a command that only asks the running relay.
  std::string to_relay(Words words) const;
  /// `repair` does both.
  std::string repair(const Words& flags) const;
  /// `run` with one option of the pipeline overridden, such as "source.snapshot=never".
  std::string run_with(const std::string& setting) const;
  /// `run` until no event is left.
  std::string drain() const;

 private:
  Words flags_for(const std::string& command) const;
  void add_file(Words& words) const;
  void add_source(Words& words) const;
  void add_relay(Words& words) const;
  void add_socket(Words& words) const;
  void add_pipeline(Words& words) const;
  std::string line_of(const Words& words) const;
  std::string text_of(const Words& words) const;

  GivenFlags given_;
  std::string pipeline_;  ///< Empty if it is the only one.
};

}  // namespace outrider
