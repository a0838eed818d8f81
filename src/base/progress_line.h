// ProgressLine shows a command's progress on standard error.
//
// On a terminal it rewrites one line. Elsewhere it prints a line only if the text has changed, and
// at most one every ten seconds, so that a long wait does not flood a log.
#pragma once

#include <chrono>
#include <string>

namespace outrider {

class ProgressLine {
 public:
  ProgressLine() = default;
  ProgressLine(const ProgressLine&) = delete;
  ProgressLine& operator=(const ProgressLine&) = delete;
  ~ProgressLine() { clear(); }

  /// Shows `text` as the current progress. `is_new_step` bypasses the rate limit.
  void show(const std::string& text, bool is_new_step = false);
  /// Erases the progress line from a terminal. Call it before printing anything else.
  void clear();

 private:
  bool on_screen_ = false;
  std::string printed_;
  std::chrono::steady_clock::time_point next_print_;
};

}  // namespace outrider
