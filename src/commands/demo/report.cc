#include "commands/demo/report.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>

#include "commands/demo/interrupt.h"

namespace outrider::demo {

std::string grouped(std::uint64_t number) {
  std::string text = std::to_string(number);
  for (std::size_t at = text.size(); at > 3;) {
    at -= 3;
    text.insert(at, 1, ',');
  }
  return text;
}

std::string one_decimal(double number) { return fmt::format("{:.1f}", number); }

std::string megabytes(std::int64_t kib) {
  return one_decimal(static_cast<double>(kib) * 1024 / 1e6) + " MB";
}

double milliseconds_since(MonoTime began) {
  return std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now() - began)
      .count();
}

void Report::line(const std::string& text) {
  if (std::printf("%s\n", text.c_str()) < 0 || std::fflush(stdout) != 0) interrupt();
}

void Report::heading(const std::string& text) {
  line();
  line(isatty(STDOUT_FILENO) != 0 ? "\033[1m" + text + "\033[0m" : text);
}

bool Report::check(bool holds, const std::string& text) {
  line((holds ? "   ok     " : "   WRONG  ") + text);
  if (!holds) failures_.push_back(text);
  return holds;
}

}  // namespace outrider::demo
