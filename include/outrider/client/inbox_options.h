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
  /// Where an event goes that has failed `attempts_max` times; prefer `dead_letter_table`. With
  /// neither, work() throws instead, and nothing after the event is processed.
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
  /// Stores dead letters in outrider.inbox_dead_letters, and takes up those that are to be retried.
  bool dead_letter_table = false;
  /// Stores the later events of a dead letter's topic and key behind it, until it is retried or
  /// discarded. It needs `dead_letter_table`, and the same value in all processes.
  bool park_keys = false;
};

struct InboxStats {
  // Counters since the inbox was made.
  std::uint64_t processed = 0;
  std::uint64_t duplicates = 0;
  std::uint64_t ignored = 0;    ///< Events whose type has no handler.
  std::uint64_t failures = 0;   ///< Attempts that counted against their event.
  std::uint64_t postponed = 0;  ///< Attempts that did not: outages, locks and RetryLater.
  std::uint64_t dead_letters = 0;

  /// Records left in this process's partitions, whose ends are at most five seconds old unless
  /// `kafka_silent_for` says otherwise.
  std::int64_t lag = 0;
  /// How long ago the oldest event that waits for a retry was first tried, or a try began that has
  /// taken more than a second so far; else zero.
  std::chrono::milliseconds blocked_for{0};

  // More counters.
  std::uint64_t parked = 0;
  std::uint64_t retried = 0;  ///< Stored letters that took effect; they count as processed too.
  std::uint64_t kafka_errors = 0;
  std::uint64_t offset_resets = 0;  ///< The next record was gone, so events may be missing.
  std::uint64_t remade_topics = 0;  ///< Always zero with a librdkafka before 2.3.

  /// How long the broker of one of this process's partitions has not answered; else zero.
  std::chrono::milliseconds kafka_silent_for{0};

  // The consumer's letters in the table, of all its processes, counted every five seconds.
  std::int64_t stored_letters = 0;
  std::int64_t parked_letters = 0;  ///< Those of them that have not failed themselves.
  std::chrono::milliseconds oldest_letter_age{0};
};

}  // namespace outrider
