// For a service's own tests: what a transaction emitted, and an inbox that the test feeds.
//
// Both need a PostgreSQL database with `outrider init --only outbox_table,emit,inbox`, and neither
// Kafka nor a relay. They suit any test framework. Errors are exceptions.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <ostream>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "outrider/client/detail/blame.h"
#include "outrider/client/detail/processor.h"
#include "outrider/client/emit.h"
#include "outrider/client/handlers.h"

namespace outrider {
namespace client_detail {

/// sql/emit.sql appends each event to the JSON array in this setting. So a rollback takes an event
/// back, and one whose row is deleted at once is seen too. An append copies the array, so the array
/// is only one page of the record, and begins with the page's number N. The function moves a full
/// page to the setting outrider.emitted_N.
inline constexpr char kRecordEventsSql[] = "SET outrider.emitted = '[0]'";
inline constexpr char kIsRecordingSql[] =
    "SELECT 1 WHERE current_setting('outrider.emitted', true) <> ''";
inline constexpr char kRecordedEventsSql[] = R"(
WITH recorded AS (
  SELECT e, row_number() OVER (ORDER BY page, place) AS n
  FROM CAST(current_setting('outrider.emitted')::jsonb ->> 0 AS integer) AS last_page,
    generate_series(0, last_page) AS page,
    concat('outrider.emitted', '_' || nullif(page, last_page)) AS setting,
    jsonb_array_elements(current_setting(setting)::jsonb - 0) WITH ORDINALITY AS r(e, place))
SELECT n, e ->> 'event_type', e ->> 'aggregate_id', e ->> 'payload', e ->> 'aggregate_type',
  e ->> 'id', key, value
FROM recorded LEFT JOIN jsonb_each_text(e -> 'headers') ON true
ORDER BY n, key COLLATE "C")";

inline std::vector<OutgoingEvent> events_of(const Rows& rows) {
  std::vector<OutgoingEvent> events;
  for (const auto& row : rows) {
    if (*row[0] != std::to_string(events.size())) {
      events.push_back({*row[1], *row[2], from_hex(row[3]), {}, row[4], row[5]});
    }
    if (row[7]) events.back().headers.emplace_back(*row[6], *row[7]);
  }
  return events;
}

}  // namespace client_detail

/// Starts an empty record of what this connection emits, from C++, SQL or triggers, but not by a
/// plain INSERT. `transaction` is a PGconn* or a libpqxx transaction; its rollback undoes this too.
template <typename Transaction>
void record_events(Transaction&& transaction) {
  client_detail::Sql<std::decay_t<Transaction>>::query(transaction, client_detail::kRecordEventsSql,
                                                       {});
}

/// Returns the events since record_events() that were not rolled back, with their ids, and their
/// headers sorted by name. Throws if nothing is being recorded.
template <typename Transaction>
std::vector<OutgoingEvent> recorded_events(Transaction&& transaction) {
  using Sql = client_detail::Sql<std::decay_t<Transaction>>;
  if (Sql::query(transaction, client_detail::kIsRecordingSql, {}).empty()) {
    throw std::logic_error("call record_events() first, and again after a rollback");
  }
  return client_detail::events_of(Sql::query(transaction, client_detail::kRecordedEventsSql, {}));
}

/// Lets a test framework print an outcome by its name.
inline std::ostream& operator<<(std::ostream& out, InboxOutcome outcome) {
  if (outcome == InboxOutcome::processed) return out << "processed";
  return out << (outcome == InboxOutcome::duplicate ? "duplicate" : "ignored");
}

inline std::ostream& operator<<(std::ostream& out, InboxDisposition disposition) {
  if (disposition == InboxDisposition::dead_letter) return out << "dead_letter";
  if (disposition == InboxDisposition::parked) return out << "parked";
  if (disposition == InboxDisposition::processed) return out << "processed";
  return out << (disposition == InboxDisposition::duplicate ? "duplicate" : "ignored");
}

/// A row of outrider.list_inbox_letters().
struct InboxLetter {
  std::int64_t number = 0;
  std::string event_id;
  std::string state;  ///< "failed", "parked" or "due".
  std::string error;
};

/// Hands events to a service's handlers as Inbox does, through the real inbox tables.
class TestInbox {
 public:
  template <typename LibrarySession>
  TestInbox(const std::string& dsn, std::string consumer,
            BasicInboxHandlers<LibrarySession> handlers)
      : consumer_(std::move(consumer)), processor_(dsn, consumer_, std::move(handlers)) {
    park_keys();
  }

  /// Makes one attempt, and commits it. What the handler throws passes through, after a rollback.
  /// An event without an id gets a new one.
  InboxOutcome deliver(const OutgoingEvent& given) {
    const Arrival arrival(given, prepare(given));
    const InboxDisposition result = processor_.process({arrival.event})[0];
    if (result == InboxDisposition::parked || result == InboxDisposition::dead_letter) {
      throw std::logic_error("the event was stored as a letter, which only receive() can report");
    }
    if (result == InboxDisposition::processed) return InboxOutcome::processed;
    return result == InboxDisposition::duplicate ? InboxOutcome::duplicate : InboxOutcome::ignored;
  }

  /// Makes one attempt as an inbox makes its last, so a failure leaves a
  /// dead letter. Throws if that inbox would wait instead: for RetryLater, a lock or an outage.
  InboxDisposition receive(const OutgoingEvent& given) {
    const Arrival arrival(given, prepare(given));
    InboxDisposition result = InboxDisposition::ignored;
    const auto failure =
        database().attempt([&] { result = processor_.process({arrival.event})[0]; });
    if (!failure) return result;
    throw_if_it_would_wait(*failure);
    const bool is_new = processor_.set_aside(arrival.event, *failure, 1, false).has_value();
    return is_new ? InboxDisposition::dead_letter : InboxDisposition::duplicate;
  }

  /// Does what InboxOptions::park_keys does, which is on at first.
  void park_keys(bool parks = true) { processor_.park_keys(parks); }

  /// Returns this consumer's letters, the oldest first.
  std::vector<InboxLetter> letters() {
    std::vector<InboxLetter> all;
    for (const auto& row : run("SELECT number, event_id, state, error "
                               "FROM outrider.list_inbox_letters() WHERE consumer = $1",
                               {consumer_})) {
      all.push_back({std::stoll(*row[0]), *row[1], *row[2], row[3].value_or("")});
    }
    return all;
  }

  /// Tries the letter once more, and then those that were parked behind it. Returns how many took
  /// effect.
  int retry(std::int64_t number) {
    run("SELECT outrider.retry_inbox_letter($1)", {std::to_string(number)});
    return try_due_letters();
  }

  /// Deletes the letter, and tries those that were parked behind it. Returns how many took effect.
  int discard(std::int64_t number) {
    run("SELECT outrider.discard_inbox_letter($1)", {std::to_string(number)});
    return try_due_letters();
  }

  /// Returns what the handlers emitted in the last deliver(), receive(), retry() or discard().
  std::vector<OutgoingEvent> emitted() {
    return client_detail::events_of(run(client_detail::kRecordedEventsSql));
  }

 private:
  /// An event as the relay would send it, with the text that its views need.
  struct Arrival {
    Arrival(const OutgoingEvent& given, const std::string& id)
        : topic("outbox.event." + given.aggregate_type.value_or(given.event_type)),
          event{id, topic, given.aggregate_id, given.payload} {
      event.headers.emplace_back("id", event.id);
      for (const auto& [name, value] : given.headers) event.headers.emplace_back(name, value);
      event.headers.emplace_back("outrider.event_type", given.event_type);
      const auto now = std::chrono::system_clock::now().time_since_epoch();
      event.timestamp_ms = std::chrono::duration_cast<std::chrono::milliseconds>(now).count();
    }
    Arrival(const Arrival&) = delete;
    Arrival& operator=(const Arrival&) = delete;

    std::string topic;
    InboxEvent event;
  };

  /// Starts the record of emitted events anew, and returns the event's id.
  std::string prepare(const OutgoingEvent& given) {
    run(client_detail::kRecordEventsSql);
    return given.id ? *given.id : *run("SELECT gen_random_uuid()")[0][0];
  }

  static void throw_if_it_would_wait(const client_detail::Failure& failure) {
    if (failure.request == client_detail::Failure::Request::retry_later) {
      throw RetryLater(failure.message, failure.delay);
    }
    if (client_detail::fault_of(failure) == client_detail::Fault::outage) {
      throw SqlError(client_detail::explained(failure), failure.sqlstate);
    }
  }

  int try_due_letters() {
    run(client_detail::kRecordEventsSql);
    for (int processed = 0;;) {
      std::optional<client_detail::StoredLetter> letter;
      const auto take_and_handle = [&] {
        letter = processor_.letters().take_due();
        if (letter) processor_.handle_letter(letter->event(), client_detail::kLockTimeout);
      };
      const auto failure = database().attempt([&] { database().transact(take_and_handle); });
      if (failure) throw_if_it_would_wait(*failure);
      if (!letter) return processed;
      if (!failure) {
        ++processed;
        continue;
      }
      database().transact([&] {
        processor_.letters().note_failure(letter->number, *failure, letter->attempts + 1, {},
                                          false);
      });
    }
  }

  client_detail::Rows run(const char* sql, std::initializer_list<SqlValue> values = {}) {
    client_detail::Rows rows;
    database().transact([&] { rows = database().session().query(sql, values); });
    return rows;
  }

  client_detail::Database& database() { return *processor_.database(); }

  std::string consumer_;
  client_detail::Processor processor_;
};

}  // namespace outrider
