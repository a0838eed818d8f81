// A service that starts and stops relays as a test tells it: restarting_service EVENTS_FILE.
//
// It answers each line of its standard input with one line:
//   start FILE…  starts a relay for each file, with threads that handle events and ask for reports
//   ready        waits until all relays are ready
//   stop         stops them by a call, and prints their exit codes
//   signal       does so from a signal handler
//   abandon FILE runs a relay that is destroyed while one of its batches is out
// Each handled event adds a line "PIPELINE PAYLOAD" to the events file.
#include <pthread.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <list>
#include <mutex>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "outrider/embedded.h"

namespace {

using namespace std::chrono_literals;

constexpr int kWorkers = 3;

std::atomic<outrider::EmbeddedRelay*> signalled_relay = nullptr;

extern "C" void stop_relay(int /*number*/) { signalled_relay.load()->stop(); }

class EventFile {
 public:
  explicit EventFile(const char* path) : out_(path) {}

  void append(const outrider::EventBatch& batch) {
    std::this_thread::sleep_for(100us);  // Other threads get the chance to overtake this one.
    const std::lock_guard lock(mutex_);
    for (const outrider::RelayedEvent& event : batch) {
      out_ << batch.pipeline() << ' ' << event.payload.value_or("") << std::endl;
    }
  }

 private:
  std::mutex mutex_;
  std::ofstream out_;
};

/// A relay, and the service's threads around it.
class BusyRelay {
 public:
  BusyRelay(const std::string& file, EventFile& events) : relay_({file}) {
    for (int i = 0; i < kWorkers; ++i) {
      threads_.emplace_back([this, &events] {
        relay_.serve([&events](const outrider::EventBatch& batch) { events.append(batch); });
      });
    }
    threads_.emplace_back([this, &events] { pull(events); });
    threads_.emplace_back([this] { repeat([this] { relay_.status(); }, 2ms); });
    threads_.emplace_back([this] { repeat([this] { relay_.metrics(); }, 40ms); });
  }

  void await_ready() const {
    while (!relay_.status().ready) std::this_thread::sleep_for(2ms);
  }

  int stop(bool by_signal) {
    if (by_signal) {
      // The handler interrupts a thread that is likely to be inside the library.
      signalled_relay = &relay_;
      pthread_kill(threads_.back().native_handle(), SIGUSR1);
    } else {
      relay_.stop();
    }
    const int exit_code = relay_.wait().exit_code;
    has_ended_ = true;
    for (std::thread& thread : threads_) thread.join();
    return exit_code;
  }

 private:
  /// Answers each batch on another thread, as an executor would.
  void pull(EventFile& events) {
    while (std::optional<outrider::EventBatch> next = relay_.next()) {
      std::thread([&events, batch = std::move(*next)]() mutable {
        events.append(batch);
        batch.done();
      }).join();
    }
  }

  template <typename Call>
  void repeat(const Call& call, std::chrono::milliseconds pause) const {
    for (; !has_ended_; std::this_thread::sleep_for(pause)) call();
  }

  outrider::EmbeddedRelay relay_;
  std::atomic<bool> has_ended_ = false;
  std::vector<std::thread> threads_;
};

/// Returns whether the batch, once its relay is gone, is obsolete and still has its payload.
bool outlive_relay(const std::string& file) {
  std::optional<outrider::EventBatch> batch;
  std::string payload;
  {
    outrider::EmbeddedRelay relay({file, {"pipelines.0.limits.shutdown_timeout_ms=20"}});
    batch = relay.next();
    if (!batch) return false;
    payload = (*batch)[0].payload.value_or("");
  }
  const bool is_sound = batch->is_obsolete() && (*batch)[0].payload == payload;
  batch->done();  // This comes too late, so the event must be handed out again.
  return is_sound;
}

std::string obey(const std::string& line, std::list<BusyRelay>& relays, EventFile& events) {
  std::istringstream words(line);
  std::string verb;
  std::string file;
  words >> verb;
  std::string answer = "ok";
  if (verb == "start") {
    while (words >> file) relays.emplace_back(file, events);
  } else if (verb == "ready") {
    for (const BusyRelay& relay : relays) relay.await_ready();
  } else if (verb == "stop" || verb == "signal") {
    for (; !relays.empty(); relays.pop_front()) {
      answer += " " + std::to_string(relays.front().stop(verb == "signal"));
    }
  } else if (verb != "abandon" || !(words >> file) || !outlive_relay(file)) {
    return "failed";
  }
  return answer;
}

}  // namespace

int main(int count, char** words) {
  EventFile events(words[count - 1]);
  std::list<BusyRelay> relays;
  try {
    std::signal(SIGUSR1, stop_relay);
    std::thread([] {}).join();  // A sanitizer starts a lasting thread of its own with the first.
    for (std::string line; std::getline(std::cin, line);) {
      std::cout << obey(line, relays, events) << std::endl;
    }
    return 0;
  } catch (const std::exception& error) {
    std::cerr << error.what() << '\n';
    std::_Exit(1);  // Relays may still be running.
  }
}
