// Processor: lets events take effect once, in one transaction with their ids in the inbox table.
//
// It owns the session and the handlers, and knows nothing of Kafka or of retries. Thread: the
// inbox's. Whatever a handler or the database throws passes through, after a rollback.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "outrider/client/handlers.h"

namespace outrider::client_detail {

class Processor {
 public:
  /// How far process() came.
  enum class Stage { checking, connecting, noting, handling };

  template <typename LibrarySession>
  Processor(const std::string& dsn, std::string consumer,
            BasicInboxHandlers<LibrarySession> handlers)
      : consumer_(std::move(consumer)),
        conninfo_(inbox_conninfo(dsn, consumer_)),
        type_header_(std::move(handlers.type_header_)),
        session_(std::make_unique<LibrarySession>()) {
    if (handlers.by_type_.empty()) throw std::invalid_argument("an inbox needs a handler");
    auto* library = static_cast<LibrarySession*>(session_.get());
    for (auto& each : handlers.by_type_) {
      handlers_[each.first] = [library, handler = std::move(each.second)](const InboxEvent& event) {
        handler(library->transaction(), event);
      };
    }
    on_connect_ = [library, hook = std::move(handlers.on_connect_)] {
      if (hook) hook(library->connection());
    };
  }

  /// Returns each event's outcome once all are committed. With `refuse_lock_waits`, a statement
  /// that has to wait for a lock fails with lock_not_available.
  std::vector<InboxOutcome> process(const std::vector<InboxEvent>& events,
                                    bool refuse_lock_waits = false) {
    stage_ = Stage::checking;
    const std::vector<Task> tasks = tasks_of(events);
    std::vector<InboxOutcome> outcomes(events.size(), InboxOutcome::ignored);
    if (tasks.empty()) return outcomes;
    stage_ = Stage::connecting;
    connect();
    stage_ = Stage::noting;
    const Rollback unless_committed{*session_};
    session_->begin();
    if (refuse_lock_waits) session_->query("SET LOCAL lock_timeout = '5ms'", {});
    std::set<std::string> fresh = note(tasks);
    const bool is_guarded = fresh.size() > 1;
    if (is_guarded) session_->query(kCommitGuard, {});
    stage_ = Stage::handling;
    for (const Task& task : tasks) {
      const bool is_fresh = fresh.erase(task.identity) > 0;
      if (is_fresh) (*task.handler)(events[task.event]);
      outcomes[task.event] = is_fresh ? InboxOutcome::processed : InboxOutcome::duplicate;
    }
    if (is_guarded) session_->query("CLOSE outrider_commit_guard", {});
    session_->commit();
    return outcomes;
  }

  std::optional<std::string_view> type_of(const InboxEvent& event) const {
    const auto named = type_header_.empty() ? std::nullopt : event.header(type_header_.c_str());
    return named ? named : event.type();
  }

  /// Returns the type under which the event's handler was given, or else the empty name.
  std::string_view handler_name(const InboxEvent& event) const {
    // The default topic ends with the type, but another may look alike. So a topic can select a
    // handler, and never gets an event ignored.
    constexpr std::string_view kPrefix = "outbox.event.";
    std::optional<std::string_view> type = type_of(event);
    if (!type && event.topic.substr(0, kPrefix.size()) == kPrefix) {
      type = event.topic.substr(kPrefix.size());
    }
    const auto found = handlers_.find(type.value_or(""));
    return found == handlers_.end() ? std::string_view() : std::string_view(found->first);
  }

  void connect() {
    if (session_->is_connected()) return;
    try {
      session_->connect(conninfo_);
      on_connect_();
      // Else a crash of the server could take back what Kafka believes to be done.
      run_alone(*session_,
                "SELECT set_config('synchronous_commit', 'on', false) "
                "WHERE current_setting('synchronous_commit') = 'off'");
    } catch (...) {
      session_->disconnect();
      throw;
    }
  }

  Stage stage() const { return stage_; }
  Session& session() { return *session_; }

 private:
  using BoundHandler = std::function<void(const InboxEvent&)>;

  struct Task {
    std::size_t event;
    const BoundHandler* handler;
    std::string identity;
  };

  /// A handler's own COMMIT would store the ids of events that have not been handled yet. COMMIT
  /// runs the query of a held cursor, so it fails while this one is open.
  static constexpr const char* kCommitGuard =
      "DECLARE outrider_commit_guard CURSOR WITH HOLD FOR SELECT 1 / (0 * pg_catalog.random())";

  std::vector<Task> tasks_of(const std::vector<InboxEvent>& events) const {
    std::vector<Task> tasks;
    for (std::size_t i = 0; i < events.size(); ++i) {
      const auto handler = handlers_.find(handler_name(events[i]));
      if (handler != handlers_.end()) {
        tasks.push_back({i, &handler->second, identity_of(events[i])});
      } else if (!type_of(events[i])) {
        throw std::runtime_error(
            "the record has no header with its event type: add a handler with otherwise(), or name "
            "the header that has the type with type_header()");
      }
    }
    return tasks;
  }

  /// Ids of different outboxes may be equal, so the outbox is a part of what is stored where the
  /// relay names one (outbox.source_headers).
  static std::string identity_of(const InboxEvent& event) {
    if (event.id.empty()) throw std::runtime_error("the record has no header \"id\"");
    if (event.id.find('\0') != std::string::npos) {
      throw std::runtime_error("the record's header \"id\" contains a NUL byte");
    }
    const auto schema = event.header("outrider.schema");
    const auto table = event.header("outrider.table");
    if (!schema || !table) return event.id;
    return std::string(*schema) + "." + std::string(*table) + "/" + event.id;
  }

  /// Stores the ids, and returns those that were not there.
  std::set<std::string> note(const std::vector<Task>& tasks) {
    // One event needs only the privilege INSERT, which may be all that a consumer has.
    if (tasks.size() == 1) {
      const Rows noted = session_->query(
          "INSERT INTO outrider.processed_events (event_id, consumer) VALUES ($1, $2) "
          "ON CONFLICT DO NOTHING RETURNING 1",
          {tasks[0].identity, consumer_});
      return noted.empty() ? std::set<std::string>() : std::set<std::string>{tasks[0].identity};
    }
    ArrayLiteral identities;
    for (const Task& task : tasks) identities.add(task.identity);
    std::set<std::string> fresh;
    for (auto& row :
         session_->query("INSERT INTO outrider.processed_events (event_id, consumer) "
                         "SELECT unnest($1::text[]), $2 ON CONFLICT DO NOTHING RETURNING event_id",
                         {identities.text(), consumer_})) {
      fresh.insert(std::move(*row[0]));
    }
    return fresh;
  }

  std::string consumer_;
  std::string conninfo_;
  std::string type_header_;
  std::unique_ptr<Session> session_;
  std::map<std::string, BoundHandler, std::less<>> handlers_;
  std::function<void()> on_connect_;
  Stage stage_ = Stage::checking;
};

}  // namespace outrider::client_detail
