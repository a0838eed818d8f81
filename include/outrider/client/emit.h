// outrider::emit(): writes an event into the outbox, in the transaction that a libpq connection is
// in.
//
// For applications, not for the relay: C++17, libpq and nothing else, all of it in this header. The
// database has the function outrider.emit() (outrider init --with emit), which checks the event.
// Thread: the connection's. Errors are exceptions; after one of the server the transaction can only
// be rolled back, as with any statement.
#pragma once

#include <libpq-fe.h>

#include <initializer_list>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

namespace outrider {

/// A statement that failed.
class SqlError : public std::runtime_error {
 public:
  SqlError(const std::string& message, std::string sqlstate)
      : std::runtime_error(message), sqlstate_(std::move(sqlstate)) {}

  /// Five characters; empty when the connection was lost.
  const std::string& sqlstate() const noexcept { return sqlstate_; }

 private:
  std::string sqlstate_;
};

using SqlResult = std::unique_ptr<PGresult, decltype(&PQclear)>;
/// Text, or nothing for NULL.
using SqlValue = std::optional<std::string>;

/// Run one statement with parameters $1, $2, … and return its result; throws SqlError. A value with
/// a NUL byte, which no PostgreSQL text can hold, fails like any invalid text: SQLSTATE 22021, and
/// the transaction can only be rolled back.
inline SqlResult run_sql(PGconn* connection, const char* sql,
                         std::initializer_list<SqlValue> values = {}) {
  std::vector<const char*> texts;
  for (const SqlValue& value : values) {
    if (value && value->find('\0') != std::string::npos) {
      // libpq would cut the value there. The server has to fail too, or a caller that swallows the
      // exception could commit its change without the event.
      PQclear(PQexec(connection,
                     "SELECT pg_catalog.convert_from(pg_catalog.decode('00', 'hex'), 'UTF8')"));
      throw SqlError("parameter $" + std::to_string(texts.size() + 1) +
                         " contains a NUL byte: remove it, or encode the value (hex, base64)",
                     "22021");
    }
    texts.push_back(value ? value->c_str() : nullptr);
  }
  SqlResult result(PQexecParams(connection, sql, static_cast<int>(texts.size()), nullptr,
                                texts.data(), nullptr, nullptr, 0),
                   &PQclear);
  const ExecStatusType status = PQresultStatus(result.get());
  if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK) {
    // Without DETAIL, which may quote the row.
    const char* text = PQresultErrorField(result.get(), PG_DIAG_MESSAGE_PRIMARY);
    const char* sqlstate = PQresultErrorField(result.get(), PG_DIAG_SQLSTATE);
    throw SqlError(text == nullptr ? PQerrorMessage(connection) : text,
                   sqlstate == nullptr ? "" : sqlstate);
  }
  return result;
}

struct NewEvent {
  std::string event_type;           ///< "OrderPlaced"; becomes part of the topic's name.
  std::string aggregate_id;         ///< The record's key: events of one key stay in order.
  SqlValue payload;                 ///< JSON; nothing for a tombstone.
  SqlValue headers = std::nullopt;  ///< A JSON object; each member becomes a header.
  SqlValue aggregate_type = std::nullopt;
};

/// What emit() runs, with the members of NewEvent in their order: for other database libraries.
inline constexpr char kEmitSql[] =
    "SELECT outrider.emit($1::text, $2::text, $3::jsonb, $4::jsonb, $5::text)";

/// Returns the event's id. Throws std::logic_error outside of a transaction: the event would be
/// told of even if the change that it tells of failed.
inline std::string emit(PGconn* connection, const NewEvent& event) {
  if (PQtransactionStatus(connection) == PQTRANS_IDLE) {
    throw std::logic_error("outrider::emit() needs the transaction of the change: BEGIN first");
  }
  const SqlResult result = run_sql(
      connection, kEmitSql,
      {event.event_type, event.aggregate_id, event.payload, event.headers, event.aggregate_type});
  return PQgetvalue(result.get(), 0, 0);
}

}  // namespace outrider
