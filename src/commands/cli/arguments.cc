#include "commands/cli/arguments.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstring>

#include "base/text.h"
#include "config/layers.h"

namespace outrider {
namespace {

constexpr std::string_view kSetFlag = "--set=";

/// A flag that stands for an option has its name: --dsn, --bootstrap-servers.
bool is_secret_flag(std::string_view flag) {
  return flag.starts_with("--") &&
         is_secret_key(replace_all(std::string(flag.substr(2)), "-", "_"));
}

}  // namespace

std::size_t secret_tail(std::string_view word, std::string_view word_before) {
  if (is_secret_flag(word_before)) {
    return word.size();
  }
  if (word.starts_with(kSetFlag)) {
    word.remove_prefix(kSetFlag.size());
  }
  const std::size_t equals = word.find('=');
  if (equals == word.npos) {
    return 0;
  }
  // --set takes several words, so any word with "=" that is no flag may be an override.
  const std::string_view name = word.substr(0, equals);
  const bool secret = name.starts_with("--") ? is_secret_flag(name) : override_may_be_secret(name);
  return secret ? word.size() - equals - 1 : 0;
}

std::vector<std::string> take_arguments(int argc, char** argv) {
  std::vector<std::string> words;
  for (int i = 1; i < argc; ++i) {
    words.emplace_back(argv[i]);
  }
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::size_t size = words[i].size();
    const std::size_t tail = secret_tail(words[i], i == 0 ? std::string_view() : words[i - 1]);
    std::memset(argv[i + 1] + (size - tail), '*', tail);
  }
  return words;
}

void open_standard_descriptors() {
  int fd = 0;
  while (fd >= 0 && fd <= STDERR_FILENO) fd = open("/dev/null", O_RDWR | O_CLOEXEC);
  if (fd >= 0) (void)close(fd);
}

}  // namespace outrider
