// The inbox's connection to PostgreSQL, apart from the library that the handlers use.
//
// A session owns one connection and at most one transaction. Thread: the inbox's. Errors are the
// library's exceptions, which describe() translates.
#pragma once

#include <cstring>
#include <exception>
#include <map>
#include <memory>
#include <string>

#include "outrider/client/sql.h"

namespace outrider::client_detail {

class Session {
 public:
  virtual ~Session() = default;

  virtual void connect(const std::string& conninfo) = 0;
  virtual bool is_connected() const = 0;
  /// An open transaction is not rolled back first, so a pooler ends its server connection too.
  virtual void disconnect() noexcept = 0;
  /// `setting` has SET LOCAL statements, or is empty.
  virtual void begin(const std::string& setting) = 0;
  virtual Rows query(const char* sql, std::initializer_list<SqlValue> values) = 0;
  /// Throws unless the transaction of begin() was committed.
  virtual void commit() = 0;
  virtual void roll_back() noexcept = 0;

  /// Returns the message to log, with an empty SQLSTATE unless the error is the database's.
  virtual SqlError describe(const std::exception& error) const {
    const auto* sql = dynamic_cast<const SqlError*>(&error);
    return {error.what(), sql == nullptr ? "" : sql->sqlstate()};
  }
};

/// Whatever is thrown, the next event begins without the last one's transaction and locks.
struct Rollback {
  Session& session;
  ~Rollback() { session.roll_back(); }
};

/// Runs a statement in a transaction of its own.
inline Rows run_alone(Session& session, const char* sql) {
  const Rollback unless_committed{session};
  session.begin({});
  Rows rows = session.query(sql, {});
  session.commit();
  return rows;
}

using ConnectionSettings = std::map<std::string, std::string>;

/// Returns what `dsn` says, with the inbox's defaults for what it leaves out.
inline ConnectionSettings inbox_settings(const std::string& dsn, const std::string& application) {
  ConnectionSettings settings = {{"connect_timeout", "10"},
                                 {"keepalives_idle", "30"},
                                 {"tcp_user_timeout", "30000"},
                                 {"fallback_application_name", application}};
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> given(
      PQconninfoParse(dsn.c_str(), nullptr), &PQconninfoFree);
  if (!given) {
    // libpq's own message may quote a password.
    if (dsn.find_first_of("=:") != std::string::npos) {
      throw std::invalid_argument("inbox option \"dsn\" is not a connection string of libpq");
    }
    settings["dbname"] = dsn;
  }
  for (const PQconninfoOption* each = given.get(); each && each->keyword; ++each) {
    if (each->val != nullptr) settings[each->keyword] = each->val;
  }
  settings["client_encoding"] = "UTF8";
  return settings;
}

inline std::string conninfo_of(const ConnectionSettings& settings) {
  std::string conninfo;
  for (const auto& [name, value] : settings) {
    conninfo += name + "='";
    for (const char byte : value) {
      if (byte == '\'' || byte == '\\') conninfo += '\\';
      conninfo += byte;
    }
    conninfo += "' ";
  }
  return conninfo;
}

class LibpqSession final : public Session {
 public:
  using Connection = PGconn*;
  using Transaction = PGconn*;

  Connection connection() { return connection_.get(); }

  Transaction transaction() {
    if (!Sql<PGconn*>::is_in_transaction(connection())) {
      throw std::runtime_error("the handler ended the transaction, which is the inbox's");
    }
    return connection();
  }

  void connect(const std::string& conninfo) override {
    connection_.reset(PQconnectdb(conninfo.c_str()));
    if (!is_connected()) throw SqlError(PQerrorMessage(connection()), "");
  }

  bool is_connected() const override { return PQstatus(connection_.get()) == CONNECTION_OK; }
  void disconnect() noexcept override { connection_.reset(); }

  void begin(const std::string& setting) override {
    // Only a query without parameters may have two statements, which saves a round trip.
    const std::string statements = "BEGIN; " + setting;
    client_detail::checked(connection(), PQexec(connection(), statements.c_str()));
  }

  Rows query(const char* sql, std::initializer_list<SqlValue> values) override {
    return Sql<PGconn*>::query(transaction(), sql, values);
  }

  void commit() override {
    // The server answers ROLLBACK if a statement had failed and the handler went on.
    if (std::strcmp(PQcmdStatus(run_sql(transaction(), "COMMIT").get()), "COMMIT") != 0) {
      throw std::runtime_error("a statement of the handler failed, and it did not say so");
    }
  }

  void roll_back() noexcept override {
    if (!is_connected() || !Sql<PGconn*>::is_in_transaction(connection())) return;
    PQclear(PQexec(connection(), "ROLLBACK"));
    // The next event's COMMIT must never take this one's id with it.
    if (Sql<PGconn*>::is_in_transaction(connection())) disconnect();
  }

 private:
  std::unique_ptr<PGconn, decltype(&PQfinish)> connection_{nullptr, &PQfinish};
};

}  // namespace outrider::client_detail
