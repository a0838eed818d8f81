// IdTable: the inbox's statements on outrider.processed_events (sql/inbox.sql).
//
// Each runs in the caller's transaction. Thread: the inbox's. Errors are the session's exceptions.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/detail/literals.h"
#include "outrider/client/detail/session.h"
#include "outrider/client/inbox_event.h"

namespace outrider::client_detail {

/// Ids of different outboxes may be equal, so the outbox is a part of what is stored where the
/// relay names one (outbox.source_headers).
inline std::string identity_of(const InboxEvent& event) {
  const auto schema = event.header("outrider.schema");
  const auto table = event.header("outrider.table");
  if (!schema || !table) return event.id;
  return std::string(*schema) + "." + std::string(*table) + "/" + event.id;
}

/// Stands in for an id that is missing or cannot be stored. The time tells the record from one at
/// the same place in a topic that was made anew.
inline std::string identity_by_place(const InboxEvent& event) {
  return std::string(event.topic) + "/" + std::to_string(event.partition) + "/" +
         std::to_string(event.offset) + "@" + std::to_string(event.timestamp_ms.value_or(0));
}

class IdTable {
 public:
  struct Noted {
    std::set<std::string> fresh;   ///< The ids that were not there.
    std::set<std::size_t> parked;  ///< The indexes of the events whose key has a letter.
  };

  IdTable(Session& session, std::string consumer)
      : session_(&session), consumer_(std::move(consumer)) {}

  /// Stores one id, and returns whether it is new. This needs only the privilege INSERT, which may
  /// be all that a consumer has.
  bool note(const std::string& identity) {
    constexpr const char* kSql = R"sql(
      INSERT INTO outrider.processed_events (event_id, consumer)
      VALUES ($1, $2)
      ON CONFLICT DO NOTHING
      RETURNING 1)sql";
    return !session_->query(kSql, {identity, consumer_}).empty();
  }

  Noted note(const std::vector<std::string>& identities) {
    if (identities.size() == 1) return note(identities[0]) ? Noted{{identities[0]}, {}} : Noted{};
    constexpr const char* kSql = R"sql(
      INSERT INTO outrider.processed_events (event_id, consumer)
      SELECT unnest($1::text[]), $2
      ON CONFLICT DO NOTHING
      RETURNING event_id)sql";
    return noted(session_->query(kSql, {array_of(identities), consumer_}));
  }

  /// Also asks, in the same statement, which of the events have a parked key.
  Noted note(const std::vector<std::string>& identities,
             const std::vector<const InboxEvent*>& events) {
    constexpr const char* kSql = "SELECT * FROM outrider.note_inbox_events($1, $2, $3, $4)";
    ArrayLiteral topics;
    ArrayLiteral keys;
    for (const InboxEvent* event : events) {
      topics.add(event->topic);
      keys.add(bytea_literal(event->key));
    }
    return noted(
        session_->query(kSql, {array_of(identities), consumer_, topics.text(), keys.text()}));
  }

 private:
  static std::string array_of(const std::vector<std::string>& identities) {
    ArrayLiteral array;
    for (const std::string& identity : identities) array.add(identity);
    return array.text();
  }

  static Noted noted(Rows rows) {
    Noted answer;
    for (auto& row : rows) {
      if (row[0]) {
        answer.fresh.insert(std::move(*row[0]));
      } else {
        answer.parked.insert(std::stoul(*row[1]));
      }
    }
    return answer;
  }

  Session* session_;  ///< A pointer, so that a TestInbox can be assigned.
  std::string consumer_;
};

}  // namespace outrider::client_detail
