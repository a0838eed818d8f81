// FakePostgres: a server for unit tests of SQL sequences, behind SqlConnection.
//
// A handler answers each statement; the server records them and can cut the connection at any one.
// for_each_cut() runs a scenario once for every such cut. A connection with something to report
// has a deadline in the past, in place of a readable socket. The server outlives its connections.
#pragma once

#include <gtest/gtest.h>

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "postgres/client/sql_runner.h"

namespace outrider {

struct FakeStatement {
  int session = 0;  ///< Counts connection attempts from 1, and is the backend's pid.
  std::string sql;
  std::vector<std::optional<std::string>> parameters;
  std::chrono::milliseconds timeout{0};
  bool single = false;  ///< Came through send_single().

  bool has(std::string_view text) const { return sql.find(text) != std::string::npos; }
};

/// Where the connection breaks, once.
struct Cut {
  enum class When : std::uint8_t {
    connect,        ///< The attempt fails.
    send,           ///< The statement cannot be sent, and the client learns it at once.
    before_effect,  ///< It is sent and never runs.
    after_effect,   ///< It runs, and the answer is lost.
  };
  When when = When::connect;
  std::size_t index = 0;  ///< Of the attempt or the statement, from 0, over all connections.
};

inline Answer rows_answer(std::vector<std::string> columns,
                          std::vector<std::vector<std::optional<std::string>>> rows) {
  return Answer{QueryResult{std::move(columns), std::move(rows)}, std::nullopt};
}

inline Answer error_answer(std::string sqlstate, std::string message = "refused by the test") {
  return Answer{{}, ServerError{std::move(sqlstate), std::move(message), "", ""}};
}

class FakePostgres {
 public:
  /// Runs a statement. Nothing: it blocks, and is passed again at each drive() until its timeout.
  std::function<std::optional<Answer>(const FakeStatement&)> handler;
  /// A session has ended, whichever side ended it: the place to roll back.
  std::function<void(int session)> on_disconnect;
  std::optional<Cut> cut;
  std::optional<Error> refuse_connections;
  int version = 150000;

  /// All that clients tried to send, including what a cut kept from running.
  const std::vector<FakeStatement>& statements() const { return statements_; }
  std::size_t connects() const { return connects_; }
  bool was_cut() const { return was_cut_; }
  /// Between rest() and wake(), when its socket cannot wake the loop.
  bool rests(int session) const { return resting_.contains(session); }

  /// Wakes the sessions that have run LISTEN.
  void notify(std::string payload = {}) { notifications_.push_back(std::move(payload)); }
  /// Breaks every connection that exists now.
  void drop_connections() { dropped_until_ = connects_; }

  std::unique_ptr<SqlConnection> connection() { return std::make_unique<Session>(*this); }
  Connector connector() {
    return [this](EventLoop&, const ConnectionOptions&) { return connection(); };
  }

 private:
  class Session final : public SqlConnection {
   public:
    explicit Session(FakePostgres& server) : server_(server) {}
    ~Session() override { close(); }

    Result<> open(Now) override {
      OUTRIDER_CHECK(state_ == State::closed, "a connection is opened once");
      broken_ = server_.cuts(Cut::When::connect, server_.connects_);
      id_ = static_cast<int>(++server_.connects_);
      state_ = State::connecting;
      return {};
    }

    Result<> drive(Now now) override {
      if (state_ == State::closed || state_ == State::copy_both) return {};
      OUTRIDER_CHECK(!server_.rests(id_), "a resting connection is not driven");
      if (hung_up()) return lose("lost the connection to PostgreSQL");
      if (state_ == State::connecting && server_.refuse_connections) {
        close();
        return fail(*server_.refuse_connections);
      }
      if (state_ != State::querying) {
        state_ = State::idle;
        return {};
      }
      if (!pending_) run();
      if (!pending_) {
        return expires_ && now.mono >= *expires_ ? lose("PostgreSQL does not answer") : Result<>();
      }
      const bool copies = !pending_->error && running_.sql.starts_with("START_REPLICATION");
      state_ = copies ? State::copy_both : State::idle;
      answer_ = std::exchange(pending_, std::nullopt);
      return {};
    }

    Result<> send(const std::string& sql, Now now, std::chrono::milliseconds timeout) override {
      return start({id_, sql, {}, timeout, false}, now);
    }
    Result<> send(const std::string& sql, const std::vector<SqlParameter>& parameters, Now now,
                  std::chrono::milliseconds timeout) override {
      FakeStatement statement{id_, sql, {}, timeout, false};
      for (const SqlParameter& parameter : parameters) {
        statement.parameters.emplace_back(parameter.bytes);
      }
      return start(std::move(statement), now);
    }
    Result<> send_single(const std::string& sql, Now now,
                         std::chrono::milliseconds timeout) override {
      return start({id_, sql, {}, timeout, true}, now);
    }

    std::optional<Answer> take_answer() override { return std::exchange(answer_, std::nullopt); }
    std::set<std::string> take_notifications() override {
      std::set<std::string> payloads;
      while (notified()) payloads.insert(server_.notifications_[(*heard_)++]);
      return payloads;
    }

    void close() override {
      const bool was_open = std::exchange(state_, State::closed) != State::closed;
      pending_.reset();
      answer_.reset();
      heard_.reset();
      if (was_open && server_.on_disconnect) server_.on_disconnect(id_);
    }
    void rest() override {
      if (state_ != State::closed) server_.resting_.insert(id_);
    }
    void wake() override { server_.resting_.erase(id_); }
    bool hung_up() const override {
      return state_ == State::closed || broken_ ||
             static_cast<std::size_t>(id_) <= server_.dropped_until_;
    }

    State state() const override { return state_; }
    std::optional<MonoTime> deadline() const override {
      if (state_ == State::closed) return std::nullopt;
      if (state_ == State::connecting || pending_ || hung_up()) return MonoTime{};
      return state_ == State::querying ? expires_ : std::nullopt;
    }
    int backend_pid() const override { return state_ == State::closed ? 0 : id_; }
    int server_version() const override { return state_ == State::closed ? 0 : server_.version; }

   private:
    Result<> start(FakeStatement statement, Now now) {
      OUTRIDER_CHECK(state_ == State::idle, "one statement at a time");
      const std::size_t index = server_.statements_.size();
      server_.statements_.push_back(statement);
      if (server_.cuts(Cut::When::send, index)) return lose("cannot send a statement");
      state_ = State::querying;
      answer_.reset();
      running_ = std::move(statement);
      expires_.reset();
      if (running_.timeout.count() > 0) expires_ = now.mono + running_.timeout;
      broken_ = hung_up() || server_.cuts(Cut::When::before_effect, index);
      if (!broken_) run();
      broken_ = broken_ || server_.cuts(Cut::When::after_effect, index);
      return {};
    }

    void run() {
      pending_ = server_.handler ? server_.handler(running_) : Answer{};
      if (running_.sql.starts_with("LISTEN")) heard_ = server_.notifications_.size();
    }

    bool notified() const { return heard_ && *heard_ != server_.notifications_.size(); }

    Result<> lose(const char* message) {
      close();
      return fail(ErrorKind::transient, message);
    }

    FakePostgres& server_;
    State state_ = State::closed;
    int id_ = 0;
    bool broken_ = false;
    FakeStatement running_;
    std::optional<MonoTime> expires_;
    std::optional<Answer> pending_;  ///< On its way to the client.
    std::optional<Answer> answer_;
    std::optional<std::size_t> heard_;  ///< Notifications taken; nothing: not listening.
  };

  bool cuts(Cut::When when, std::size_t index) {
    const bool here = cut && cut->when == when && cut->index == index;
    was_cut_ = was_cut_ || here;
    return here;
  }

  std::vector<FakeStatement> statements_;
  std::set<int> resting_;
  std::size_t connects_ = 0;
  std::size_t dropped_until_ = 0;
  std::vector<std::string> notifications_;
  bool was_cut_ = false;
};

/// Runs `scenario` undisturbed to count its connects and statements, then on a new server for each
/// way to cut each of them. The scenario sets the handler, drives its subject and asserts. Returns
/// the statements of the undisturbed run, so that a test can check what it has covered.
inline std::vector<FakeStatement> for_each_cut(const std::function<void(FakePostgres&)>& scenario) {
  FakePostgres undisturbed;
  scenario(undisturbed);
  EXPECT_FALSE(undisturbed.statements().empty());
  const auto run = [&](Cut cut, const std::string& where) {
    if (::testing::Test::HasFailure()) return;  // The first failure says it all.
    SCOPED_TRACE("connection cut " + where);
    FakePostgres server;
    server.cut = cut;
    scenario(server);
    EXPECT_TRUE(server.was_cut()) << "the scenario did not get that far";
  };
  for (std::size_t i = 0; i < undisturbed.connects(); ++i) {
    run({Cut::When::connect, i}, "at connect " + std::to_string(i));
  }
  for (std::size_t i = 0; i < undisturbed.statements().size(); ++i) {
    const std::string which =
        " statement " + std::to_string(i) + ": " + undisturbed.statements()[i].sql.substr(0, 200);
    run({Cut::When::send, i}, "while sending" + which);
    run({Cut::When::before_effect, i}, "before" + which);
    run({Cut::When::after_effect, i}, "after" + which);
  }
  return undisturbed.statements();
}

}  // namespace outrider
