// Processor: lets events take effect once, in one transaction with their ids in the inbox table.
//
// It owns the connection and its transactions, and knows nothing of Kafka or of retries. Thread:
// the inbox's. Whatever a handler or the database throws passes through, after a rollback, and
// attempt() turns it into a Failure.
#pragma once

#include <chrono>
#include <exception>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "outrider/client/detail/dispatcher.h"
#include "outrider/client/detail/failure.h"
#include "outrider/client/detail/id_table.h"
#include "outrider/client/detail/letter_table.h"

namespace outrider::client_detail {

class Processor {
 public:
  template <typename LibrarySession>
  Processor(const std::string& dsn, const std::string& consumer,
            BasicInboxHandlers<LibrarySession> handlers)
      : conninfo_(inbox_conninfo(dsn, consumer)),
        dispatcher_(std::move(handlers)),
        ids_(session(), consumer),
        letters_(session(), consumer) {}

  /// From now on, an event whose key has a letter is stored behind it.
  void park_keys() { parks_keys_ = true; }

  /// Returns what became of each event, once all are committed.
  std::vector<InboxDisposition> process(const std::vector<InboxEvent>& events,
                                        std::chrono::milliseconds lock_timeout = kLockTimeout) {
    const Rollback unless_committed{session()};
    std::vector<InboxDisposition> results(events.size(), InboxDisposition::ignored);
    if (apply(events, lock_timeout, results)) session().commit();
    return results;
  }

  /// Runs the event's handler, and rolls its work back. Returns false if no handler had to run.
  bool rehearse(const InboxEvent& event) {
    const Rollback always{session()};
    std::vector<InboxDisposition> results(1, InboxDisposition::ignored);
    apply({event}, kLockTimeout, results);
    if (results[0] != InboxDisposition::processed) return false;
    session().query("SELECT", {});  // This fails if the handler has swallowed an error.
    return true;
  }

  /// Stores the event as a dead letter, together with its id. Returns false if the id is known,
  /// because another process has dealt with the event meanwhile.
  bool set_aside(const InboxEvent& event, const Failure& failure, int attempts) {
    LetterNotes notes{identity_of(event), dispatcher_.likely_type_of(event), &failure, attempts};
    try {
      if (!event.id.empty()) return store_with_id(event, notes);
    } catch (const std::exception& error) {
      if (!is_due_to_the_id(session().describe(error).sqlstate())) throw;
    }
    notes.identity = identity_by_place(event);
    return store_with_id(event, notes);
  }

  /// Runs `statements`, which are the inbox's own, in a transaction.
  template <typename Statements>
  void transact(const Statements& statements) {
    const Rollback unless_committed{session()};
    begin(kLockTimeout);
    statements();
    session().commit();
  }

  /// Runs the handler of a letter that has been taken within transact().
  void handle_letter(const InboxEvent& event, std::chrono::milliseconds lock_timeout) {
    if (lock_timeout != kLockTimeout) {
      if (const auto setting = limit_lock_waits(lock_timeout); !setting.empty()) {
        session().query(setting.c_str(), {});
      }
    }
    stage_ = Stage::handling;
    dispatcher_.handle(event);
  }

  /// Runs `step`, which calls one of the methods above, and returns what it has thrown.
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
    failure.is_connected = session().is_connected();
    const auto took = std::chrono::ceil<std::chrono::milliseconds>(InboxClock::now() - began);
    if (stage_ == Stage::handling && own_lock_timeout_ && took >= *own_lock_timeout_) {
      failure.possible_lock_wait = took;
    }
    if (spoils_session(failure.sqlstate)) session().disconnect();
    if (stage_ == Stage::connecting) refused_at_ = InboxClock::now();
    return failure;
  }

  /// Whether an attempt has failed to connect within that time.
  bool was_refused_within(std::chrono::milliseconds time) const {
    return refused_at_ && InboxClock::now() - *refused_at_ < time;
  }

  void connect() {
    if (session().is_connected()) return;
    try {
      session().connect(conninfo_);
      dispatcher_.run_connect_hook();
      // Else a crash of the server could take back what Kafka believes to be done.
      run_alone(session(),
                "SELECT set_config('synchronous_commit', 'on', false) "
                "WHERE current_setting('synchronous_commit') = 'off'");
      limits_lock_waits_ = !run_alone(session(),
                                      "SELECT FROM pg_catalog.pg_settings "
                                      "WHERE name = 'lock_timeout' AND source = 'default'")
                                .empty();
    } catch (...) {
      session().disconnect();
      throw;
    }
  }

  const Dispatcher& dispatcher() const { return dispatcher_; }
  Session& session() { return dispatcher_.session(); }
  LetterTable& letters() { return letters_; }

 private:
  /// The events that have a handler, in parallel vectors.
  struct Tasks {
    std::vector<std::size_t> indexes;
    std::vector<const InboxEvent*> events;
    std::vector<std::string> identities;
  };

  /// A handler's own COMMIT would store the ids of events that have not been handled yet. COMMIT
  /// runs the query of a held cursor, so it fails while this one is open.
  static constexpr const char* kCommitGuard =
      "DECLARE outrider_commit_guard CURSOR WITH HOLD FOR SELECT 1 / (0 * pg_catalog.random())";

  /// Does all but commit. Returns false if all events are ignored, so that no transaction is open.
  bool apply(const std::vector<InboxEvent>& events, std::chrono::milliseconds lock_timeout,
             std::vector<InboxDisposition>& results) {
    stage_ = Stage::checking;
    const Tasks tasks = tasks_of(events);
    if (tasks.events.empty()) return false;
    begin(lock_timeout);
    IdTable::Noted noted =
        parks_keys_ ? ids_.note(tasks.identities, tasks.events) : ids_.note(tasks.identities);
    const bool is_guarded = noted.fresh.size() > 1;
    if (is_guarded) session().query(kCommitGuard, {});
    for (std::size_t i = 0; i < tasks.events.size(); ++i) {
      const InboxEvent& event = *tasks.events[i];
      InboxDisposition& result = results[tasks.indexes[i]];
      if (noted.fresh.erase(tasks.identities[i]) == 0) {
        result = InboxDisposition::duplicate;
      } else if (noted.parked.count(i) > 0) {
        letters_.store(event, {tasks.identities[i], dispatcher_.likely_type_of(event)}, true);
        result = InboxDisposition::parked;
      } else {
        stage_ = Stage::handling;
        dispatcher_.handle(event);
        result = InboxDisposition::processed;
      }
    }
    if (is_guarded) session().query("CLOSE outrider_commit_guard", {});
    return true;
  }

  Tasks tasks_of(const std::vector<InboxEvent>& events) const {
    Tasks tasks;
    for (std::size_t i = 0; i < events.size(); ++i) {
      const InboxEvent& event = events[i];
      if (dispatcher_.ignores(event)) continue;
      if (event.id.empty()) throw std::runtime_error("the record has no header \"id\"");
      if (event.id.find('\0') != std::string::npos) {
        throw std::runtime_error("the record's header \"id\" contains a NUL byte");
      }
      tasks.indexes.push_back(i);
      tasks.events.push_back(&event);
      tasks.identities.push_back(identity_of(event));
    }
    return tasks;
  }

  bool store_with_id(const InboxEvent& event, const LetterNotes& notes) {
    bool is_fresh = false;
    transact([&] {
      is_fresh = ids_.note(notes.identity);
      if (is_fresh) letters_.store(event, notes, parks_keys_);
    });
    return is_fresh;
  }

  void begin(std::chrono::milliseconds lock_timeout) {
    stage_ = Stage::connecting;
    connect();
    stage_ = Stage::noting;
    session().begin(limit_lock_waits(lock_timeout));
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
    } else if (dynamic_cast<const RejectEvent*>(&error) != nullptr) {
      failure.request = Failure::Request::reject;
    }
    return failure;
  }

  std::string conninfo_;
  Dispatcher dispatcher_;
  IdTable ids_;
  LetterTable letters_;
  bool parks_keys_ = false;
  bool limits_lock_waits_ = false;  ///< The user has not set lock_timeout.
  std::optional<std::chrono::milliseconds> own_lock_timeout_;  ///< Of the last transaction.
  Stage stage_ = Stage::checking;
  std::optional<InboxClock::time_point> refused_at_;
};

}  // namespace outrider::client_detail
