// outrider::emit_event(): writes an event into the outbox, in the transaction of the change.
//
// For applications, not for the relay: C++17 and libpq, or libpqxx with outrider/client/pqxx.h. The
// database has the functions of `outrider init --with emit`, which check the event. Nothing is kept
// in the session, so a transaction pooler may stand between.
// Thread: the connection's. Errors are exceptions; after one of the server the transaction can only
// be rolled back, as with any statement.
//
// WARNING: after `outrider init --delete-at-once` each row is deleted as soon as it is written, and
// the event is only in the WAL. It is then LOST under polling, and when the relay's slot is lost:
// delivery.on_missed_rows: send cannot recover it. See docs/reference/sql-helpers.md.
#pragma once

#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "outrider/client/detail/literals.h"
#include "outrider/client/sql.h"

namespace outrider {

/// Names and values, both text. The last of a repeated name counts.
using EventHeaderList = std::vector<std::pair<std::string, std::string>>;

struct OutgoingEvent {
  std::string event_type;    ///< "OrderPlaced"
  std::string aggregate_id;  ///< The record's key, which orders events within a topic.
  /// Any bytes for a bytea column, else UTF-8; only jsonb reformats it. Nothing for a tombstone.
  std::optional<std::string> payload;
  EventHeaderList headers = {};
  SqlValue aggregate_type = std::nullopt;  ///< "order"; route.by: aggregate_type needs it.
  SqlValue id = std::nullopt;              ///< A UUID; nothing for the table's default.
};

namespace client_detail {

template <typename Transaction>
Rows run_emit(Transaction& transaction, const char* sql, std::initializer_list<SqlValue> values) {
  using Library = Sql<std::remove_const_t<Transaction>>;
  if (!Library::is_in_transaction(transaction)) {
    throw std::logic_error("an event needs the transaction of the change: BEGIN first");
  }
  return Library::query(transaction, sql, values);
}

}  // namespace client_detail

/// Returns the event's id, which is empty if the table numbers its events and the role may not read
/// them. `transaction` is a PGconn* or a libpqxx transaction, whose exceptions pass through. Throws
/// std::logic_error outside of a transaction.
template <typename Transaction>
std::string emit_event(Transaction&& transaction, const OutgoingEvent& event) {
  const client_detail::Rows rows = client_detail::run_emit(
      transaction, "SELECT outrider.emit_bytes($1, $2, $3, $4, $5, $6)",
      {event.event_type, event.aggregate_id, client_detail::bytea_literal(event.payload),
       client_detail::json_object(event.headers), event.aggregate_type, event.id});
  return rows[0][0].value_or("");
}

/// Writes the events in their order, in one round trip, and returns their ids.
template <typename Transaction>
std::vector<std::string> emit_events(Transaction&& transaction,
                                     const std::vector<OutgoingEvent>& events) {
  client_detail::ArrayLiteral types, keys, payloads, headers, aggregates, given_ids;
  for (const OutgoingEvent& event : events) {
    types.add(event.event_type);
    keys.add(event.aggregate_id);
    payloads.add(client_detail::bytea_literal(event.payload));
    headers.add(client_detail::json_object(event.headers));
    aggregates.add(event.aggregate_type);
    given_ids.add(event.id);
  }
  client_detail::Rows rows = client_detail::run_emit(
      transaction,
      "SELECT outrider.emit_bytes(unnest($1::text[]), unnest($2::text[]), unnest($3::bytea[]), "
      "unnest($4::jsonb[]), unnest($5::text[]), unnest($6::uuid[]))",
      {types.text(), keys.text(), payloads.text(), headers.text(), aggregates.text(),
       given_ids.text()});
  std::vector<std::string> ids;
  for (auto& row : rows) ids.push_back(std::move(row[0]).value_or(""));
  return ids;
}

// What follows is simpler: it takes only a libpq connection, and the payload and headers as JSON.

struct NewEvent {
  std::string event_type;           ///< "OrderPlaced"; becomes part of the topic's name.
  std::string aggregate_id;         ///< The record's key, which orders events within a topic.
  SqlValue payload;                 ///< JSON; nothing for a tombstone.
  SqlValue headers = std::nullopt;  ///< A JSON object; each member becomes a header.
  SqlValue aggregate_type = std::nullopt;
};

/// Returns the event's id. Throws std::logic_error outside of a transaction: the event would be
/// told of even if the change that it tells of failed.
inline std::string emit(PGconn* connection, const NewEvent& event) {
  const client_detail::Rows rows = client_detail::run_emit(
      connection, "SELECT outrider.emit($1::text, $2::text, $3::jsonb, $4::jsonb, $5::text)",
      {event.event_type, event.aggregate_id, event.payload, event.headers, event.aggregate_type});
  return rows[0][0].value_or("");
}

}  // namespace outrider
