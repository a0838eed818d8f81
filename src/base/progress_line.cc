#include "base/progress_line.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <cstdio>
#include <utility>

#include "base/utf8.h"

namespace outrider {

void ProgressLine::show(const std::string& text, bool is_new_step) {
  if (winsize window{}; ioctl(STDERR_FILENO, TIOCGWINSZ, &window) == 0) {
    // Truncate the text to the terminal's width, since a line that wraps cannot be rewritten.
    std::size_t size = window.ws_col > 0 ? window.ws_col - 1U : text.size();
    while (size > 0 && size < text.size() && is_continuation(text[size])) --size;
    std::fprintf(stderr, "\r%s\x1b[K", text.substr(0, size).c_str());
    on_screen_ = true;
    return;
  }
  const auto now = std::chrono::steady_clock::now();
  if (!is_new_step && (text == printed_ || now < next_print_)) return;
  printed_ = text;
  next_print_ = now + std::chrono::seconds(10);
  std::fprintf(stderr, "%s\n", text.c_str());
}

void ProgressLine::clear() {
  if (std::exchange(on_screen_, false)) std::fputs("\r\x1b[K", stderr);
}

}  // namespace outrider
