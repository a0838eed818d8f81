// outrider::run_sql(): one statement through libpq, with errors as exceptions.
//
// Thread: the connection's. After an error of the server the transaction can only be rolled back.
#pragma once

#include <libpq-fe.h>

#include <initializer_list>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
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

namespace client_detail {

/// Takes the result of a statement, and throws if that has failed.
inline SqlResult checked(PGconn* connection, PGresult* given) {
  SqlResult result(given, &PQclear);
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

}  // namespace client_detail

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
  return client_detail::checked(
      connection, PQexecParams(connection, sql, static_cast<int>(texts.size()), nullptr,
                               texts.data(), nullptr, nullptr, 0));
}

namespace client_detail {

using Rows = std::vector<std::vector<SqlValue>>;

/// Runs the library's own statements in a transaction of any database library (see also pqxx.h).
template <typename Transaction, typename = void>
struct Sql;

template <>
struct Sql<PGconn*> {
  static bool is_in_transaction(PGconn* connection) {
    return PQtransactionStatus(connection) != PQTRANS_IDLE;
  }

  static Rows query(PGconn* connection, const char* sql, std::initializer_list<SqlValue> values) {
    const SqlResult result = run_sql(connection, sql, values);
    Rows rows;
    for (int row = 0; row < PQntuples(result.get()); ++row) {
      std::vector<SqlValue>& fields = rows.emplace_back();
      for (int column = 0; column < PQnfields(result.get()); ++column) {
        SqlValue& field = fields.emplace_back();
        if (!PQgetisnull(result.get(), row, column)) field = PQgetvalue(result.get(), row, column);
      }
    }
    return rows;
  }
};

}  // namespace client_detail
}  // namespace outrider
