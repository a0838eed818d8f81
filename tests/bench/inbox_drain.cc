// Drains a backlog for bench/inbox_backlogs.py, with a handler of one statement.
//
// Usage: inbox_drain COUNT DSN KAFKA TOPIC CONSUMER GROUP BATCH prints events a second, and ends
// with its input, so that its peak memory can be read. It also builds against the last release.
#include <chrono>
#include <cstdint>
#include <iostream>
#include <optional>
#include <string>
#include <vector>

#include "outrider/client/inbox.h"

int main(int count, char** arguments) {
  using Clock = std::chrono::steady_clock;
  const std::vector<std::string> words(arguments, arguments + count);
  const std::uint64_t events = std::stoull(words.at(1));
  outrider::InboxOptions options;
  options.dsn = words.at(2);
  options.kafka = {{"bootstrap.servers", words.at(3)}, {"group.id", words.at(6)}};
  options.topics = {words.at(4)};
  options.consumer = words.at(5);
  options.batch_events_max = std::stoul(words.at(7));
  options.dead_letter_table = true;
  options.park_keys = true;

  std::optional<Clock::time_point> began;
  std::uint64_t handled = 0;
  outrider::Inbox inbox(options, [&](PGconn* database, const outrider::InboxEvent& event) {
    if (!began) began = Clock::now();
    outrider::run_sql(database, "INSERT INTO effects VALUES ($1)", {event.id});
    ++handled;
  });
  while (handled < events) inbox.work(std::chrono::milliseconds(100));
  const std::chrono::duration<double> took = Clock::now() - began.value();
  std::cout << static_cast<double>(events) / took.count() << '\n' << std::flush;
  std::cin.get();
}
