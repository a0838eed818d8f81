// What a service tells its inbox, and what the inbox tells the service's metrics.
//
// Plain data. Callers may fill these by position, so new members go to the end.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace outrider {

struct InboxOptions {
  std::string dsn;                  ///< Of the database with outrider.processed_events.
  std::string consumer;             ///< Name of the service, the same for all its processes; also
                                    ///< the consumer group unless `kafka` names one.
  std::vector<std::string> topics;  ///< Names, or patterns that begin with "^".
  /// librdkafka's properties; "bootstrap.servers" has to be there. With a "group.instance.id" of
  /// its own a process that was killed gets its partitions back as soon as it is started again.
  std::map<std::string, std::string> kafka;
  /// Where an event goes that has failed `attempts_max` times. Empty: work() throws instead, and
  /// nothing after the event is processed.
  std::string dead_letter_topic = {};
  int attempts_max = 5;
  std::chrono::milliseconds retry_first{1'000};  ///< Pause before a retry; it doubles each time.
  std::chrono::milliseconds retry_max{60'000};
  /// What went wrong, one line each, in the handler's own words where it threw.
  std::function<void(const std::string&)> log = [](const std::string& line) {
    std::fprintf(stderr, "inbox: %s\n", line.c_str());
  };
  /// Events in one transaction. A batch takes what has arrived, and never waits for more.
  std::size_t batch_events_max = 1;
  /// A handler that causes this many dead letters without one success counts as broken. Its next
  /// event is then retried for 10 times `retry_max`, and each further one for twice as long.
  int dead_letters_in_a_row_max = 3;
};

struct InboxStats {
  // Counters since the inbox was made.
  std::uint64_t processed = 0;
  std::uint64_t duplicates = 0;
  std::uint64_t ignored = 0;    ///< Events whose type has no handler.
  std::uint64_t failures = 0;   ///< Attempts that counted against their event.
  std::uint64_t postponed = 0;  ///< Attempts that did not: outages, locks and RetryLater.
  std::uint64_t dead_letters = 0;

  /// Records left in this process's partitions, as of the last fetch. The end of a partition that
  /// waits for a retry is looked up every five seconds.
  std::int64_t lag = 0;
  /// How long ago the oldest event that waits for a retry first failed; zero if none waits.
  std::chrono::milliseconds blocked_for{0};
};

}  // namespace outrider
