// ShownWait says on a terminal what a command is waiting for, once it has run for two seconds.
//
// It draws from a thread of its own, so it also serves calls that block in a library. The line is
// erased when the object goes, so its scope prints only through print(). Of nested objects, the
// outermost speaks. Without a terminal on standard error it does nothing. Thread: any.
#pragma once

#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>

#include "base/progress_line.h"

namespace outrider {

class ShownWait {
 public:
  explicit ShownWait(std::string what);
  ShownWait(const ShownWait&) = delete;
  ShownWait& operator=(const ShownWait&) = delete;
  ~ShownWait();

  void change(std::string what);

  /// Writes `text` to standard error, in place of this thread's line if it has one.
  static void print(const std::string& text);

 private:
  void draw_until_over();

  std::mutex mutex_;
  std::condition_variable over_;
  bool is_over_ = false;
  std::string what_;
  ProgressLine line_;
  std::thread drawer_;
};

}  // namespace outrider
