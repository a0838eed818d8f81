// ControlText: what a relay answers to a command, as text for people or JSON lines for programs.
//
// Rows and results go to standard output, progress and errors to standard error. With `json` each
// row and the result of a command without rows are one line of JSON, and there is no progress.
// Texts of events may hold anything: control characters are shown as escapes, so that a payload
// cannot drive a terminal. Thread: the command's own.
#pragma once

#include <optional>
#include <string>

#include "base/json.h"
#include "base/progress_line.h"
#include "base/result.h"
#include "commands/shared/relay/control_client.h"
#include "service/pipeline/advised_commands.h"

namespace outrider {

class ControlText {
 public:
  explicit ControlText(const CommandFlags& flags, AdvisedCommands advice = AdvisedCommands());

  /// Show one line of the answer; after the last one the exit code. Error: what the relay said, or
  /// that the line makes no sense.
  Result<std::optional<int>> show(const std::string& line);

 private:
  /// Error: the command has waited for longer than --timeout.
  Result<> progress(const JsonDom& tree);
  void row(const JsonDom& tree);
  int result(const JsonDom& tree);
  int restart_result(const JsonDom& tree) const;
  int republish_result(const JsonDom& tree) const;
  int letters_result(const JsonDom& tree) const;

  const CommandFlags flags_;
  const AdvisedCommands advice_;
  bool head_shown_ = false;
  bool reason_shown_ = false;
  ProgressLine progress_;
  std::string counts_;  ///< Of the last progress line.
  std::optional<std::chrono::steady_clock::time_point> waiting_since_;
};

/// The whole of `outrider dead-letters show`.
std::string letter_text(const JsonDom& letter, bool full = false);

}  // namespace outrider
