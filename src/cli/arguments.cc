#include "cli/arguments.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <iterator>

namespace outrider {
namespace {

constexpr std::string_view kDsnFlag = "--dsn";
constexpr std::string_view kSetFlag = "--set=";

/// Options that may hold a secret, and sections that may hold such an option, by their paths.
constexpr std::string_view kSecretPaths[] = {
    "dsn",    "properties", "bootstrap_servers", "password",      "hosts",     "source=",
    "kafka=", "rabbitmq=",  "delivery=",         "dead_letters=", "pipelines="};

bool may_be_secret(std::string_view path) {
  return std::any_of(std::begin(kSecretPaths), std::end(kSecretPaths),
                     [path](std::string_view each) { return path.find(each) != path.npos; });
}

}  // namespace

std::size_t secret_tail(std::string_view word, std::string_view word_before) {
  if (word_before == kDsnFlag) {
    return word.size();
  }
  if (word.starts_with(kDsnFlag) && word.substr(kDsnFlag.size()).starts_with('=')) {
    return word.size() - kDsnFlag.size() - 1;
  }
  if (word.starts_with(kSetFlag)) {
    word.remove_prefix(kSetFlag.size());
  }
  const std::size_t equals = word.find('=');
  if (equals == word.npos || !may_be_secret(word.substr(0, equals + 1))) {
    return 0;
  }
  return word.size() - equals - 1;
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
  while (true) {
    const int fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (fd < 0 || fd > STDERR_FILENO) {
      if (fd >= 0) {
        (void)close(fd);
      }
      return;
    }
  }
}

}  // namespace outrider
