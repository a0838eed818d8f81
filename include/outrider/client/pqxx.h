// libpqxx for the other headers: emit_event() takes its transactions, and PqxxHandlers get one.
//
// Optional, for libpqxx 6.4, 7 and 8; the application links that itself. It needs no Kafka library.
// Errors are libpqxx's own exceptions.
#pragma once

#include <sys/socket.h>

#include <memory>
#include <pqxx/pqxx>
#include <string>
#include <type_traits>
#include <vector>

#include "outrider/client/emit.h"
#include "outrider/client/handlers.h"

namespace outrider {
namespace client_detail {

template <typename Transaction>
struct Sql<Transaction, std::enable_if_t<std::is_base_of_v<pqxx::transaction_base, Transaction>>> {
  static bool is_in_transaction(pqxx::transaction_base& transaction) {
    return dynamic_cast<pqxx::dbtransaction*>(&transaction) != nullptr;
  }

  static Rows query(pqxx::transaction_base& transaction, const char* sql,
                    std::initializer_list<SqlValue> values) {
    std::vector<const char*> texts;
    for (const SqlValue& value : values) {
      // libpqxx would cut the value at a NUL byte. The server's refusal also ends the transaction.
      if (value && value->find('\0') != std::string::npos) {
        transaction.exec("SELECT pg_catalog.convert_from(pg_catalog.decode('00', 'hex'), 'UTF8')");
      }
      texts.push_back(value ? value->c_str() : nullptr);
    }
#if PQXX_VERSION_MAJOR * 100 + PQXX_VERSION_MINOR >= 706
    pqxx::params parameters;
    for (const char* text : texts) {
      text == nullptr ? parameters.append() : parameters.append(pqxx::zview(text));
    }
#else
    const auto parameters = pqxx::prepare::make_dynamic_params(texts.begin(), texts.end());
#endif
#if PQXX_VERSION_MAJOR * 100 + PQXX_VERSION_MINOR >= 710
    const pqxx::result result = transaction.exec(sql, parameters);
#else
    const pqxx::result result = transaction.exec_params(sql, parameters);
#endif
    Rows rows;
    for (const auto& row : result) {
      std::vector<SqlValue>& fields = rows.emplace_back();
      for (const auto& field : row) {
        fields.push_back(field.is_null() ? SqlValue() : SqlValue(field.c_str()));
      }
    }
    return rows;
  }
};

class PqxxSession final : public Session {
 public:
  using Connection = pqxx::connection&;
  using Transaction = pqxx::work&;

  Connection connection() { return *connection_; }
  Transaction transaction() { return *transaction_; }

  void connect(const std::string& conninfo) override {
    connection_ = std::make_unique<pqxx::connection>(conninfo);
#if PQXX_VERSION_MAJOR < 7
    // This version would reconnect by itself, without the hook and the inbox's settings.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
    connection_->inhibit_reactivation(true);
#pragma GCC diagnostic pop
#endif
  }

  bool is_connected() const override { return connection_ && connection_->is_open(); }

  void disconnect() noexcept override {
    if (transaction_ && is_connected()) cut_off();
    transaction_.reset();
    connection_.reset();
  }

  void begin(const std::string& setting) override {
    transaction_ = std::make_unique<pqxx::work>(*connection_);
    if (!setting.empty()) transaction_->exec(setting);
  }

  Rows query(const char* sql, std::initializer_list<SqlValue> values) override {
    return Sql<pqxx::work>::query(*transaction_, sql, values);
  }

  void commit() override {
    // libpqxx does not notice that the server answers COMMIT with ROLLBACK. A savepoint fails if
    // the handler has swallowed an error or ended the transaction.
    try {
      transaction_->exec("SAVEPOINT outrider_done");
    } catch (const pqxx::usage_error&) {
      throw std::runtime_error("the handler ended the transaction, or went on after an SQL error");
    }
    transaction_->commit();
    transaction_.reset();
  }

  void roll_back() noexcept override { transaction_.reset(); }

  SqlError describe(const std::exception& error) const override {
    if (dynamic_cast<const pqxx::failure*>(&error) == nullptr) return Session::describe(error);
    std::string sqlstate;
    if (const auto* sql = dynamic_cast<const pqxx::sql_error*>(&error)) sqlstate = sql->sqlstate();
    // These carry no SQLSTATE in some versions: a missing privilege has none before 7.10.4.
    if (dynamic_cast<const pqxx::insufficient_privilege*>(&error) && sqlstate.empty()) {
      sqlstate = "42501";
    }
    if (dynamic_cast<const pqxx::transaction_rollback*>(&error)) sqlstate = "40000";
    if (dynamic_cast<const pqxx::broken_connection*>(&error)) sqlstate = "08000";
    if (dynamic_cast<const pqxx::in_doubt_error*>(&error)) sqlstate = "08007";
    const std::string text = error.what();
    return {text.substr(0, text.find('\n')), sqlstate};  // Without DETAIL, which may quote the row.
  }

 private:
  /// Ends the connection within a transaction, which libpqxx would roll back first.
  void cut_off() noexcept {
#if PQXX_VERSION_MAJOR < 7
    // This version has done so at the error. A pooler lends out first what it got back last.
    try {
      transaction_.reset();
      begin("SELECT");
    } catch (const std::exception&) {
      return;
    }
#endif
    ::shutdown(connection_->sock(), SHUT_RDWR);
  }

  std::unique_ptr<pqxx::connection> connection_;
  std::unique_ptr<pqxx::work> transaction_;
};

}  // namespace client_detail

/// Handlers that take a pqxx::work&, with a hook that takes a pqxx::connection&.
using PqxxHandlers = BasicInboxHandlers<client_detail::PqxxSession>;

}  // namespace outrider
