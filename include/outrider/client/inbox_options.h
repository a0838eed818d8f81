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
#include <optional>
#include <string>
#include <vector>

namespace outrider {

/// A token for Kafka's SASL mechanism OAUTHBEARER.
struct KafkaToken {
  std::string value;
  std::chrono::system_clock::time_point expires_at;
  std::string principal = "inbox";
};

struct InboxOptions {
  std::string dsn;                  ///< Of the database with outrider.processed_events.
  std::string consumer;             ///< Name of the service, the same for all its processes; also
                                    ///< the consumer group unless `kafka` names one.
  std::vector<std::string> topics;  ///< Names, or patterns that begin with "^".
  /// librdkafka's properties; "bootstrap.servers" has to be there. With a "group.instance.id" of
  /// its own a process that was killed gets its partitions back as soon as it is started again.
  std::map<std::string, std::string> kafka;
  /// Sends an event that has failed `attempts_max` times to this topic, in place of the table. Keys
  /// are then not parked.
  std::string dead_letter_topic = {};
  int attempts_max = 5;
  std::chrono::milliseconds retry_first{1'000};  ///< Pause before a retry; it doubles each time.
  std::chrono::milliseconds retry_max{60'000};
  /// What went wrong, one line each, in the handler's own words where it threw. It may be empty.
  std::function<void(const std::string&)> log = [](const std::string& line) {
    std::fprintf(stderr, "inbox: %s\n", line.c_str());
  };
  /// Events in one transaction. A batch takes what has arrived, and never waits for more.
  std::size_t batch_events_max = 1;
  /// The handler of a type counts as broken after this many dead letters without one success.
  int dead_letters_in_a_row_max = 3;
  /// Stores dead letters in outrider.inbox_dead_letters. Without that or `dead_letter_topic`,
  /// work() throws instead, and nothing after the event is processed.
  bool dead_letter_table = true;
  /// Stores the later events of a stored letter's topic and key behind it, until it is retried or
  /// discarded. All processes need the same value.
  bool park_keys = true;
  /// While the table has this many letters of the consumer, or this many bytes of their payloads,
  /// an event that would be stored holds up its partition instead.
  std::int64_t stored_letters_max = 100'000;
  std::int64_t stored_bytes_max = std::int64_t{1} << 30;
  /// Deletes this consumer's ids at that age. An event that comes again later takes effect again.
  std::optional<std::chrono::seconds> keep_ids_for = {};
  /// Gives the password for each new connection to the database. work() calls it, and if it throws,
  /// calls it again later.
  std::function<std::string()> database_password = {};
  /// Gives a token at the start, and before the last one expires. It is called in the same way.
  std::function<KafkaToken()> kafka_token = {};
};

/// Whether events arrive and take effect.
struct InboxHealth {
  std::vector<std::string> problems;  ///< Each says what is wrong, and what to do.

  explicit operator bool() const { return problems.empty(); }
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
  std::uint64_t offset_resets = 0;  ///< Gaps that were found because records had expired.
  std::uint64_t remade_topics = 0;  ///< Those due to a topic that was made anew, by partition.

  /// How long the broker of one of this process's partitions has not answered; else zero.
  std::chrono::milliseconds kafka_silent_for{0};

  // The consumer's letters in the table, of all its processes, counted every five seconds.
  std::int64_t stored_letters = 0;
  std::int64_t parked_letters = 0;  ///< Those of them that have not failed themselves.
  std::chrono::milliseconds oldest_letter_age{0};

  bool healthy = false;  ///< Inbox::health() has no problem.
  /// How long the database has refused the inbox's own statements, or not answered; else zero.
  std::chrono::milliseconds database_failing_for{0};
  std::int64_t missing_topics = 0;   ///< Named topics that do not exist, or may not be read.
  std::int64_t open_gaps = 0;        ///< The consumer's, of all its processes.
  std::int64_t broken_handlers = 0;  ///< Types whose handler counts as broken in this process.
  std::uint64_t rewinds = 0;  ///< Times that a partition was read again for a database that lagged.
};

}  // namespace outrider
