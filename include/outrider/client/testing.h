// For a service's own tests: what a transaction emitted, and an inbox that the test feeds.
//
// Both need a PostgreSQL database with `outrider init --only outbox_table,emit,inbox`, and neither
// Kafka nor a relay. They suit any test framework. Errors are exceptions.
#pragma once

#include <ostream>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "outrider/client/detail/processor.h"
#include "outrider/client/emit.h"
#include "outrider/client/handlers.h"

namespace outrider {
namespace client_detail {

/// sql/emit.sql appends each event to this setting. So a rollback takes an event back, and one
/// whose row is deleted at once is seen too.
inline constexpr char kRecordEventsSql[] = "SET outrider.emitted = '[]'";
inline constexpr char kIsRecordingSql[] =
    "SELECT 1 WHERE current_setting('outrider.emitted', true) <> ''";
inline constexpr char kRecordedEventsSql[] =
    "SELECT n, e ->> 'event_type', e ->> 'aggregate_id', e ->> 'payload', e ->> 'aggregate_type', "
    "e ->> 'id', key, value "
    "FROM jsonb_array_elements(current_setting('outrider.emitted')::jsonb) WITH ORDINALITY r(e, n) "
    "LEFT JOIN jsonb_each_text(e -> 'headers') ON true ORDER BY n, key COLLATE \"C\"";

inline SqlValue from_hex(const SqlValue& hex) {
  if (!hex) return std::nullopt;
  std::string bytes;
  for (std::size_t at = 0; at < hex->size(); at += 2) {
    bytes += static_cast<char>(std::stoi(hex->substr(at, 2), nullptr, 16));
  }
  return bytes;
}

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

/// Hands events to a service's handlers as Inbox does, through the real inbox table.
class TestInbox {
 public:
  template <typename LibrarySession>
  TestInbox(const std::string& dsn, std::string consumer,
            BasicInboxHandlers<LibrarySession> handlers)
      : processor_(dsn, std::move(consumer), std::move(handlers)) {}

  /// Makes one attempt, and commits it. What the handler throws passes through, after a rollback.
  /// An event without an id gets a new one.
  InboxOutcome deliver(const OutgoingEvent& given) {
    run(client_detail::kRecordEventsSql);
    const std::string topic = "outbox.event." + given.aggregate_type.value_or(given.event_type);
    const std::string id = given.id ? *given.id : *run("SELECT gen_random_uuid()")[0][0];
    InboxEvent event{id, topic, given.aggregate_id, given.payload};
    event.headers.emplace_back("id", id);
    for (const auto& [name, value] : given.headers) event.headers.emplace_back(name, value);
    event.headers.emplace_back("outrider.event_type", given.event_type);
    return processor_.process({event})[0];
  }

  /// Returns what the handler emitted in the last deliver().
  std::vector<OutgoingEvent> emitted() {
    return client_detail::events_of(run(client_detail::kRecordedEventsSql));
  }

 private:
  client_detail::Rows run(const char* sql) {
    processor_.connect();
    return client_detail::run_alone(processor_.session(), sql);
  }

  client_detail::Processor processor_;
};

}  // namespace outrider
