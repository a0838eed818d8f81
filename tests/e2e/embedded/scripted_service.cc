// A service whose handler asks a test what to do: scripted_service run -c FILE.
//
// Each worker connects to SCRIPT_PORT on loopback, sends a line for each batch, and obeys the
// reply. WORKERS says how many call serve(), and PULLERS how many call next(). SIGTERM stops the
// relay, and SIGUSR1 prints its status and metrics. SIGUSR2 obeys the order in FILE.order
// (service_orders.h). With AS_TEXT, the relay gets the text of the file.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "outrider/embedded.h"
#include "service_orders.h"

namespace {

int setting(const char* name) {
  const char* const value = std::getenv(name);
  return value == nullptr ? 0 : std::stoi(value);
}

void print(const std::string& line) { std::fputs((line + "\n").c_str(), stderr); }

class Script {
 public:
  Script() : socket_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<std::uint16_t>(setting("SCRIPT_PORT")));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    if (connect(socket_, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) std::abort();
  }
  ~Script() { close(socket_); }
  Script(const Script&) = delete;
  Script& operator=(const Script&) = delete;

  /// Returns false if the batch is to be dropped without an answer.
  bool handle(const outrider::EventBatch& batch) const {
    std::string reply = ask(describe(batch));
    while (reply == "obsolete?") reply = ask(batch.is_obsolete() ? "yes" : "no");
    const std::string verb = reply.substr(0, reply.find(' '));
    const std::string rest = reply.substr(reply.find(' ') + 1);
    if (verb == "reject") throw outrider::RejectEvent(rest);
    if (verb == "later") throw outrider::RetryLater("", std::chrono::milliseconds(std::stoi(rest)));
    if (verb == "throw") throw std::runtime_error(rest);
    if (verb == "throw-number") throw 7;
    if (verb != "done" && verb != "drop") _exit(99);  // As a crash, but without a core file.
    return verb == "done";
  }

 private:
  static std::string describe(const outrider::EventBatch& batch) {
    std::ostringstream line;
    for (const outrider::RelayedEvent& event : batch) {
      line << batch.pipeline() << '|' << event.id << '|' << event.type << '|' << event.topic << '|'
           << event.key.value_or("") << '|' << event.payload.value_or("") << '|'
           << event.header("id").value_or("") << '|' << event.attempt << '|' << event.is_late << '|'
           << event.may_be_repeat << '|';
      if (event.commit_time) {
        line << event.commit_time->time_since_epoch() / std::chrono::microseconds(1);
      }
      line << '|';
      if (event.position) line << event.position->commit_lsn << '.' << event.position->index;
      line << '\t';
    }
    return line.str();
  }

  std::string ask(const std::string& question) const {
    const std::string line = question + "\n";
    if (send(socket_, line.data(), line.size(), MSG_NOSIGNAL) < 0) return {};
    std::string reply;
    for (char byte = 0; read(socket_, &byte, 1) == 1 && byte != '\n';) reply += byte;
    return reply;
  }

  const int socket_;
};

void serve(outrider::EmbeddedRelay& relay) {
  const Script script;
  relay.serve([&script](const outrider::EventBatch& batch) { script.handle(batch); });
}

void pull(outrider::EmbeddedRelay& relay) {
  const Script script;
  while (!relay.has_ended()) {
    auto batch = relay.next(std::chrono::milliseconds(50));
    if (!batch) continue;
    try {
      if (script.handle(*batch)) batch->done();
    } catch (...) {
      batch->fail(std::current_exception());
    }
  }
}

/// While this is set, the relay's thread hangs in its next line of the log.
std::atomic<bool> is_log_blocked = false;

void write_log(const outrider::RelayLogEntry& entry) {
  while (is_log_blocked) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  print("level " + std::to_string(static_cast<int>(entry.level)) + ": " + std::string(entry.line));
  if (entry.message != "outrider starts") return;
  for (const auto& [name, value] : entry.fields) {
    print("field " + std::string(name) + " is " + std::string(value));
  }
}

outrider::EmbeddedOptions options_for(const std::string& file) {
  outrider::EmbeddedOptions options;
  if (setting("AS_TEXT") != 0) {
    options.config_text = scripted::text_of(file);
  } else {
    options.config_file = file;
  }
  if (const int ms = setting("OPERATION_MS"))
    options.operation_timeout = std::chrono::milliseconds(ms);
  options.log = write_log;
  options.on_failure = [](const outrider::PipelineStatus& failed) {
    print("on_failure: " + failed.reason);
  };
  return options;
}

void obey(outrider::EmbeddedRelay& relay, const std::string& file) {
  const std::string order = scripted::text_of(file + ".order");
  if (order == "block-log" || order == "free-log") is_log_blocked = order == "block-log";
  print("answer: " + scripted::obey(relay, order, file));
}

int run(const char* file) {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGUSR1);
  sigaddset(&signals, SIGUSR2);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  outrider::EmbeddedRelay relay(options_for(file));
  std::vector<std::thread> threads;
  for (int i = 0; i < setting("WORKERS"); ++i) threads.emplace_back(serve, std::ref(relay));
  for (int i = 0; i < setting("PULLERS"); ++i) threads.emplace_back(pull, std::ref(relay));

  for (int number = 0; sigwait(&signals, &number) == 0 && number != SIGTERM;) {
    if (number == SIGUSR2) {
      obey(relay, file);
      continue;
    }
    const outrider::RelayStatus status = relay.status();
    print(relay.metrics() + "status: " + (status.ready ? "ready " : "unready ") +
          (status.active ? "active " : "passive ") + status.reason);
  }
  relay.stop();
  const outrider::RelayEnd end = relay.wait();
  print("ended: " + end.reason);
  for (std::thread& thread : threads) thread.join();
  return end.exit_code;
}

}  // namespace

int main(int count, char** words) {
  try {
    return run(words[count - 1]);
  } catch (const outrider::RelayError& error) {
    print(std::string("cannot start: ") + error.what());
    return error.exit_code();
  } catch (const std::exception& error) {
    print(error.what());
    return 1;
  }
}
