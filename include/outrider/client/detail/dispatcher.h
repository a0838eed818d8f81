// Dispatcher: finds an event's handler, and makes the session on which the handlers run.
//
// It hides from the rest of the inbox which database library the handlers use. Thread: the inbox's.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/detail/failure.h"
#include "outrider/client/handlers.h"

namespace outrider::client_detail {

class Dispatcher {
 public:
  template <typename LibrarySession>
  explicit Dispatcher(BasicInboxHandlers<LibrarySession> handlers)
      : type_header_(std::move(handlers.type_header_)),
        identify_(std::move(handlers.identify_)),
        others_(handlers.others_),
        session_(std::make_shared<LibrarySession>()) {
    if (handlers.by_type_.empty()) throw std::invalid_argument("an inbox needs a handler");
    if (others_ == Others::undecided && handlers.by_type_.count("") == 0) {
      throw std::invalid_argument(
          "say what becomes of events of other types, by one of three methods of the handlers: "
          "otherwise() handles them, reject_others() keeps them until they have a handler, and "
          "ignore_others() skips them for good");
    }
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

  /// The type that a header names.
  std::optional<std::string_view> type_of(const InboxEvent& event) const {
    const auto named = type_header_.empty() ? std::nullopt : event.header(type_header_.c_str());
    return named ? named : event.type();
  }

  /// The default topic ends with the type, but another may look alike. So a topic can select a
  /// handler, and never gets an event ignored.
  std::optional<std::string_view> likely_type_of(const InboxEvent& event) const {
    constexpr std::string_view kPrefix = "outbox.event.";
    const std::optional<std::string_view> type = type_of(event);
    if (type || event.topic.substr(0, kPrefix.size()) != kPrefix) return type;
    return event.topic.substr(kPrefix.size());
  }

  /// The name under which the event's successes and failures are counted, and its letter is held.
  std::string_view kind_of(const InboxEvent& event) const {
    constexpr std::size_t kIndexedBytes = 256;  // As in sql/inbox.sql.
    return likely_type_of(event).value_or("").substr(0, kIndexedBytes);
  }

  /// Returns the types that have a handler, or nothing if all have.
  std::optional<std::vector<std::string_view>> handled_types() const {
    if (handlers_.count("") > 0) return std::nullopt;
    std::vector<std::string_view> types;
    for (const auto& each : handlers_) types.emplace_back(each.first);
    return types;
  }

  /// Returns what the service's own function makes of the event, or else the empty text.
  std::string own_identity_of(const InboxEvent& event) const {
    return identify_ ? identify_(event) : std::string();
  }

  /// Returns the type under which the event's handler was given, or else the empty name.
  std::string_view handler_name(const InboxEvent& event) const {
    const auto found = handlers_.find(likely_type_of(event).value_or(""));
    return found == handlers_.end() ? std::string_view() : std::string_view(found->first);
  }

  /// Throws if the event has neither a handler nor a type.
  bool ignores(const InboxEvent& event) const {
    if (others_ != Others::ignored || handlers_.count(handler_name(event)) > 0) return false;
    if (type_of(event)) return true;
    throw std::runtime_error(kNoType);
  }

  /// Runs the event's handler in the open transaction, or rejects an event that has none.
  void handle(const InboxEvent& event) const {
    const auto found = handlers_.find(handler_name(event));
    if (found == handlers_.end()) {
      const std::optional<std::string_view> type = likely_type_of(event);
      throw NoHandler(type ? "no handler for type " + std::string(*type) : kNoType);
    }
    found->second(event);
  }

  const std::shared_ptr<Session>& session() const { return session_; }
  const std::function<void()>& connect_hook() const { return on_connect_; }

 private:
  using BoundHandler = std::function<void(const InboxEvent&)>;

  static constexpr const char* kNoType =
      "the record has no header with its event type: add a handler with otherwise(), or name the "
      "header that has the type with type_header()";

  std::string type_header_;
  std::function<std::string(const InboxEvent&)> identify_;
  Others others_;
  std::shared_ptr<Session> session_;
  std::map<std::string, BoundHandler, std::less<>> handlers_;
  std::function<void()> on_connect_;
};

}  // namespace outrider::client_detail
