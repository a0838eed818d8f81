// Database: the inbox's connection and transactions, and which server they have reached.
//
// It connects when a transaction needs it. Thread: the inbox's, but after forget_service() any one.
// Whatever a handler or the database throws passes through, after a rollback, and attempt() turns
// it into a Failure.
#pragma once

#include <chrono>
#include <exception>
#include <functional>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>

#include "outrider/client/detail/failure.h"
#include "outrider/client/detail/session.h"

namespace outrider::client_detail {

class Database {
 public:
  Database(ConnectionSettings settings, std::shared_ptr<Session> session,
           std::function<void()> on_connect)
      : settings_(std::move(settings)),
        session_(std::move(session)),
        on_connect_(std::move(on_connect)) {}

  void get_password_from(std::function<std::string()> source) { password_ = std::move(source); }

  /// Drops the service's functions, and with them the means to connect again.
  void forget_service() {
    on_connect_ = nullptr;
    password_ = nullptr;
  }

  /// From now on, a change of the server fails every transaction until take_server_change().
  void watch_server() { watches_server_ = true; }
  bool take_server_change() { return std::exchange(has_new_server_, false); }

  /// Takes the answer of outrider.inbox_server(), which each transaction asks for first.
  void note_server(const std::string& server) {
    if (!watches_server_) return;
    has_new_server_ |= !server_.empty() && server_ != server;
    server_ = server;
    if (has_new_server_) throw std::runtime_error("the database was restarted or replaced");
  }

  /// Runs `body`, which may begin a transaction, and rolls back what it has not committed.
  template <typename Body>
  void guarded(const Body& body) {
    const Rollback unless_committed{session()};
    try {
      body();
    } catch (const std::exception& error) {
      // Before the rollback, after which a pooler would lend the spoilt connection out again.
      if (spoils_session(session().describe(error).sqlstate())) session().disconnect();
      throw;
    }
  }

  /// Runs `statements`, which are the inbox's own, in a transaction.
  template <typename Statements>
  void transact(const Statements& statements) {
    guarded([&] {
      begin(kLockTimeout);
      if (watches_server_)
        note_server(*session().query("SELECT outrider.inbox_server()", {})[0][0]);
      statements();
      session().commit();
    });
  }

  void begin(std::chrono::milliseconds lock_timeout) {
    stage_ = Stage::connecting;
    connect();
    stage_ = Stage::noting;
    // Else a crash of the server could take back what Kafka believes to be done.
    const char* durable = commits_lazily_ ? "SET LOCAL synchronous_commit = on;" : "";
    session().begin(durable + limit_lock_waits(lock_timeout));
  }

  /// Replaces the limit of the open transaction.
  void change_lock_timeout(std::chrono::milliseconds lock_timeout) {
    if (const std::string setting = limit_lock_waits(lock_timeout); !setting.empty()) {
      session().query(setting.c_str(), {});
    }
  }

  void enter(Stage stage) { stage_ = stage; }

  /// Runs `step`, which uses this database, and returns what it has thrown.
  template <typename Step>
  std::optional<Failure> attempt(const Step& step) {
    const auto began = InboxClock::now();
    Failure failure;
    try {
      step();
      return std::nullopt;
    } catch (const std::exception& error) {
      failure = failure_of(error);
    } catch (...) {
      if (!std::current_exception()) throw;  // The cancellation of a thread must go on.
      failure.message = "the handler has thrown something that is no std::exception";
    }
    failure.stage = stage_;
    failure.is_connected = session().is_connected() || spoils_session(failure.sqlstate);
    const auto took = std::chrono::ceil<std::chrono::milliseconds>(InboxClock::now() - began);
    if (stage_ == Stage::handling && own_lock_timeout_ && took >= *own_lock_timeout_) {
      failure.possible_lock_wait = took;
    }
    if (stage_ == Stage::connecting) {
      refused_at_ = InboxClock::now();
      refusal_ = failure;
    }
    return failure;
  }

  /// Returns why an attempt has failed to connect within that time, or null if none has.
  const Failure* refusal_within(std::chrono::milliseconds time) const {
    return refused_at_ && InboxClock::now() - *refused_at_ < time ? &refusal_ : nullptr;
  }

  Session& session() { return *session_; }

 private:
  void connect() {
    if (session().is_connected()) return;
    if (!on_connect_) throw std::runtime_error("the inbox is closed");
    try {
      ConnectionSettings settings = settings_;
      if (password_) settings["password"] = password_();
      session().connect(conninfo_of(settings));
      // libpq may know further hosts. It is not asked for a writable one at first, because it would
      // believe a pooler that remembers the time before a promotion.
      if (is_set("transaction_read_only", "setting = 'on'") &&
          settings.emplace("target_session_attrs", "read-write").second) {
        session().connect(conninfo_of(settings));
      }
      on_connect_();
      commits_lazily_ = is_set("synchronous_commit", "setting = 'off'");
      limits_lock_waits_ = is_set("lock_timeout", "source = 'default'");
    } catch (...) {
      session().disconnect();
      throw;
    }
  }

  bool is_set(const std::string& name, const char* condition) {
    const std::string sql = "SELECT FROM pg_catalog.pg_settings WHERE name = '" + name + "' AND ";
    return !run_alone(session(), (sql + condition).c_str()).empty();
  }

  /// Returns the statement that sets the limit, if any. It is local to the transaction, because a
  /// pooler would pass a session's setting on to other clients.
  std::string limit_lock_waits(std::chrono::milliseconds lock_timeout) {
    own_lock_timeout_.reset();
    if (lock_timeout != kNoLockWait) {
      if (!limits_lock_waits_) return {};
      own_lock_timeout_ = lock_timeout;
    }
    return "SET LOCAL lock_timeout = " + std::to_string(lock_timeout.count());
  }

  Failure failure_of(const std::exception& error) {
    const SqlError described = session().describe(error);
    Failure failure{described.what(), described.sqlstate()};
    if (const auto* later = dynamic_cast<const RetryLater*>(&error)) {
      failure.request = Failure::Request::retry_later;
      failure.delay = later->delay();
    } else if (dynamic_cast<const NoHandler*>(&error) != nullptr) {
      failure.request = Failure::Request::no_handler;
    } else if (dynamic_cast<const RejectEvent*>(&error) != nullptr) {
      failure.request = Failure::Request::reject;
    }
    return failure;
  }

  ConnectionSettings settings_;
  std::shared_ptr<Session> session_;
  std::function<void()> on_connect_;
  std::function<std::string()> password_;
  bool commits_lazily_ = false;
  bool limits_lock_waits_ = false;  ///< The user has not set lock_timeout.
  std::optional<std::chrono::milliseconds> own_lock_timeout_;  ///< Of the last transaction.
  Stage stage_ = Stage::checking;
  std::optional<InboxClock::time_point> refused_at_;
  Failure refusal_;
  bool watches_server_ = false;
  bool has_new_server_ = false;
  std::string server_;
};

}  // namespace outrider::client_detail
