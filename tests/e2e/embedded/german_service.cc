// A service with settings of its own, which the relay must leave alone: german_service FILE FOLDER.
//
// It takes its locale from the environment, handles signals, and relays until its standard input
// ends. It writes into the folder: the events, the metrics, and its process's settings before,
// during and after the relay.
#include <pthread.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <array>
#include <clocale>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <locale>
#include <optional>
#include <sstream>
#include <string>
#include <string_view>
#include <thread>

#include "outrider/embedded.h"

extern "C" char** environ;

namespace {

extern "C" void take_signal(int /*number*/) {}

/// The state of rand(), which nothing in this program draws from.
std::array<char, 128> random_state{};

void make_own_settings() {
  initstate(7, random_state.data(), random_state.size());
  std::setlocale(LC_ALL, "");
  std::locale::global(std::locale(""));
  for (const int number : {SIGTERM, SIGINT, SIGHUP, SIGPIPE, SIGCHLD, SIGALRM, SIGSEGV}) {
    std::signal(number, take_signal);
  }
  sigset_t blocked;
  sigemptyset(&blocked);
  sigaddset(&blocked, SIGUSR2);
  pthread_sigmask(SIG_SETMASK, &blocked, nullptr);
  // The daemon would raise this limit.
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = 500;
  setrlimit(RLIMIT_NOFILE, &files);
}

std::string settings() {
  std::ostringstream text;
  std::array<char, 16> printed{};
  std::snprintf(printed.data(), printed.size(), "%.1f", 49.9);
  text << "numbers " << printed.data() << ' ' << 1234.5 << '\n';
  text << "locale " << std::setlocale(LC_ALL, nullptr) << '\n';
  text << "rand " << std::hash<std::string_view>()({random_state.data(), random_state.size()})
       << '\n';
  sigset_t blocked;
  pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
  for (int number = 1; number < NSIG; ++number) {
    struct sigaction action {};
    if (sigaction(number, nullptr, &action) != 0) continue;
    text << "signal " << number << ' ' << reinterpret_cast<void*>(action.sa_handler) << ' '
         << action.sa_flags << ' ' << sigismember(&blocked, number) << '\n';
  }
  text << std::ifstream("/proc/self/limits").rdbuf();
  for (char** variable = environ; *variable != nullptr; ++variable) text << *variable << '\n';
  const mode_t mask = umask(0022);
  umask(mask);
  text << "umask " << mask << "\nfolder " << std::filesystem::current_path() << '\n';
  return text.str();
}

/// A line has the topic, key, payload and headers, as kcat prints them, with tabs between them.
void write_events(std::ostream& out, const outrider::EventBatch& batch) {
  for (const outrider::RelayedEvent& event : batch) {
    out << event.topic << '\t' << event.key.value_or("") << '\t' << event.payload.value_or("");
    char separator = '\t';
    for (const auto& [name, value] : event.headers) {
      out << separator << name << '=' << value.value_or("NULL");
      separator = ',';
    }
    out << std::endl;
  }
}

int relay_until_input_ends(const char* file, const std::filesystem::path& folder) {
  outrider::EmbeddedRelay relay({file});
  std::thread worker([&relay, &folder] {
    std::ofstream events(folder / "events");
    relay.serve([&](const outrider::EventBatch& batch) {
      write_events(events, batch);
      std::ofstream(folder / "in_handler") << settings();
    });
  });
  for (std::string line; std::getline(std::cin, line);) continue;
  std::ofstream(folder / "metrics") << relay.metrics();
  relay.stop();
  worker.join();
  return relay.wait().exit_code;
}

}  // namespace

int main(int count, char** words) {
  try {
    const std::filesystem::path folder = words[count - 1];
    make_own_settings();
    std::ofstream(folder / "before") << settings();
    const int exit_code = relay_until_input_ends(words[count - 2], folder);
    std::ofstream(folder / "after") << settings();
    return exit_code;
  } catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    return 1;
  }
}
