// Books credits and debits, each once and in the order of its account. Run any number of these.
//
// Usage: account_service DSN KAFKA METRICS_FILE
#include <outrider/client/inbox.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdio>
#include <exception>
#include <fstream>
#include <iostream>
#include <string>
#include <thread>

#include "accounts.h"

namespace {

constexpr char kConsumer[] = "account-service";

std::atomic<bool> stopping = false;

outrider::InboxOptions inbox_options(const char* dsn, const char* brokers) {
  outrider::InboxOptions options;
  options.dsn = dsn;
  options.consumer = kConsumer;
  // Other services may send their bookings to topics such as outbox.event.account.cards.
  options.topics = {R"(^outbox\.event\.account(\..+)?$)"};
  options.kafka = {{"bootstrap.servers", brokers}};
  return options;
}

/// Runs on its own thread, so that the file stays current even while a handler hangs.
void write_metrics(const outrider::Inbox& inbox, const std::string& path) {
  const std::string draft = path + ".new";  // A reader must never see half a file.
  while (!stopping) {
    std::ofstream file(draft);
    file << outrider::prometheus_text(inbox.stats(), kConsumer);
    file.close();
    if (!file || std::rename(draft.c_str(), path.c_str()) != 0) std::perror(path.c_str());
    std::this_thread::sleep_for(std::chrono::seconds(1));
  }
}

void consume(outrider::Inbox& inbox, const std::string& metrics_file) {
  std::thread reporter([&] { write_metrics(inbox, metrics_file); });
  try {
    while (!stopping) inbox.work(std::chrono::milliseconds(200));
  } catch (...) {
    stopping = true;
    reporter.join();
    throw;
  }
  reporter.join();
}

}  // namespace

int main(int count, char** arguments) try {
  if (count != 4) {
    std::cerr << "usage: account_service DSN KAFKA METRICS_FILE\n";
    return 64;
  }
  for (const int number : {SIGTERM, SIGINT}) std::signal(number, [](int) { stopping = true; });
  outrider::Inbox inbox(inbox_options(arguments[1], arguments[2]), shop::account_handlers());
  consume(inbox, arguments[3]);
  return 0;
} catch (const std::exception& error) {
  std::cerr << "account_service: " << error.what() << '\n';  // The supervisor starts it again.
  return 1;
}
