// A service with an empty handler on one thread, for ./dev bench embedded.
//
// Each line "FILE COUNT" of its input runs a relay until that many events have come. The answer has
// microseconds: the time from the first event to the last, and then the age of each event whose key
// is a time. EmptyConsumer.java does the same with Debezium Engine.
#include <charconv>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "outrider/embedded.h"

namespace {

std::int64_t now_us() {
  const auto since_epoch = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::microseconds>(since_epoch).count();
}

void run(const std::string& file, std::int64_t count) {
  std::int64_t handled = 0;
  std::int64_t first_us = 0;
  std::int64_t last_us = 0;
  std::vector<std::int64_t> ages_us;
  outrider::EmbeddedRelay relay([&file] {
    outrider::EmbeddedOptions options{file};
    options.on_failure = [](const outrider::PipelineStatus& failed) {
      std::cerr << failed.reason << '\n';
      std::_Exit(1);  // The relay would try again for ever.
    };
    return options;
  }());
  relay.serve([&](const outrider::EventBatch& batch) {
    last_us = now_us();
    if (handled == 0) first_us = last_us;
    for (const outrider::RelayedEvent& event : batch) {
      const std::string_view key = event.key.value_or("");
      std::int64_t written_us = 0;
      std::from_chars(key.data(), key.data() + key.size(), written_us);
      if (written_us > 0) ages_us.push_back(last_us - written_us);
      if (++handled == count) relay.stop();
    }
  });
  const outrider::RelayEnd end = relay.wait();
  if (end.exit_code != 0 || handled != count) {
    throw std::runtime_error("after " + std::to_string(handled) + " events: " + end.reason);
  }
  std::cout << last_us - first_us;
  for (const std::int64_t age_us : ages_us) std::cout << ' ' << age_us;
  std::cout << std::endl;
}

}  // namespace

int main() {
  try {
    std::string file;
    for (std::int64_t count = 0; std::cin >> file >> count;) run(file, count);
    return 0;
  } catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
  }
}
