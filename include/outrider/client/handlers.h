// outrider::InboxHandlers: which function handles which type of event.
//
// A service builds them once, for its Inbox and for the TestInbox of its tests; both take a copy.
// They need no Kafka library. PqxxHandlers in outrider/client/pqxx.h is the same for libpqxx.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

#include "outrider/client/detail/session.h"
#include "outrider/client/inbox_event.h"

namespace outrider {
namespace client_detail {
class Dispatcher;

/// What becomes of an event that no handler takes.
enum class Others { undecided, rejected, ignored };
}  // namespace client_detail

template <typename LibrarySession>
class BasicInboxHandlers {
 public:
  /// Does the work through the transaction, and leaves BEGIN, COMMIT and ROLLBACK alone. An
  /// exception is a failed attempt: what was done is rolled back.
  using Handler = std::function<void(typename LibrarySession::Transaction, const InboxEvent&)>;
  using ConnectHook = std::function<void(typename LibrarySession::Connection)>;
  using Identify = std::function<std::string(const InboxEvent&)>;

  BasicInboxHandlers& on(const std::string& event_type, Handler handler) {
    if (event_type.empty()) throw std::invalid_argument("an inbox handler needs an event type");
    return add(event_type, std::move(handler));
  }

  /// Handles the events that no other handler takes. An inbox needs this, reject_others() or
  /// ignore_others().
  BasicInboxHandlers& otherwise(Handler handler) { return add("", std::move(handler)); }

  /// Makes a dead letter of each event that no handler takes. A process that has its handler takes
  /// such a letter up by itself.
  BasicInboxHandlers& reject_others() {
    others_ = client_detail::Others::rejected;
    return *this;
  }

  /// Skips each event that no handler takes, for good. One whose type is unknown fails.
  BasicInboxHandlers& ignore_others() {
    others_ = client_detail::Others::ignored;
    return *this;
  }

  /// Replaces the inbox's rule for what is a duplicate: two events are the same if the function
  /// gives the same text. An empty text leaves that event to the usual rule.
  BasicInboxHandlers& identify_by(Identify identify) {
    identify_ = std::move(identify);
    return *this;
  }

  /// Runs on each new connection, outside of a transaction: the place to prepare statements. If it
  /// throws, the inbox waits and connects again.
  BasicInboxHandlers& on_connect(ConnectHook hook) {
    on_connect_ = std::move(hook);
    return *this;
  }

  /// Names a header that has the event's type, and counts before those of InboxEvent::type().
  BasicInboxHandlers& type_header(std::string name) {
    type_header_ = std::move(name);
    return *this;
  }

 private:
  friend class client_detail::Dispatcher;

  BasicInboxHandlers& add(const std::string& event_type, Handler handler) {
    if (!handler || !by_type_.emplace(event_type, std::move(handler)).second) {
      throw std::invalid_argument("the inbox handler for " +
                                  (event_type.empty() ? "other events" : event_type) +
                                  " is empty, or was given twice");
    }
    return *this;
  }

  std::map<std::string, Handler> by_type_;  ///< That of otherwise() has the empty name.
  ConnectHook on_connect_;
  std::string type_header_;
  Identify identify_;
  client_detail::Others others_ = client_detail::Others::undecided;
};

using InboxHandlers = BasicInboxHandlers<client_detail::LibpqSession>;
using InboxHandler = InboxHandlers::Handler;

}  // namespace outrider
