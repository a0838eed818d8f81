// IdTable: the inbox's statements on outrider.processed_events (sql/inbox.sql).
//
// Each runs in the caller's transaction. Thread: the inbox's. Errors are the session's exceptions.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/detail/database.h"
#include "outrider/client/detail/literals.h"
#include "outrider/client/inbox_event.h"

namespace outrider::client_detail {

inline bool is_uuid(std::string_view id) {
  constexpr std::string_view kShape = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
  if (id.size() != kShape.size()) return false;
  for (std::size_t i = 0; i < id.size(); ++i) {
    const char byte = id[i];
    const bool is_digit = (byte >= '0' && byte <= '9') || (byte >= 'a' && byte <= 'f') ||
                          (byte >= 'A' && byte <= 'F');
    if (kShape[i] == '-' ? byte != '-' : !is_digit) return false;
  }
  return true;
}

/// An event on its way into the table, and what the table has said about it.
struct Claim {
  const InboxEvent* event = nullptr;
  std::string identity;
  bool is_unique = false;  ///< No other event can have this identity.
  bool is_duplicate = false;
  bool is_parked = false;       ///< Its key has a letter.
  const char* doubt = nullptr;  ///< Why nobody can tell whether it is a duplicate.
};

/// Ids of different outboxes may be equal, so the outbox is a part of what is stored where the
/// relay names one (outbox.source_headers).
inline Claim claim_by_id(const InboxEvent& event) {
  const auto schema = event.header("outrider.schema");
  const auto table = event.header("outrider.table");
  const std::string outbox =
      schema && table ? std::string(*schema) + "." + std::string(*table) + "/" : "";
  return {&event, outbox + event.id, is_uuid(event.id)};
}

/// Stands in for an id that is missing or cannot be stored. The time tells the record from one at
/// the same place in a topic that was made anew.
inline Claim claim_by_place(const InboxEvent& event) {
  return {&event,
          std::string(event.topic) + "/" + std::to_string(event.partition) + "/" +
              std::to_string(event.offset) + "@" + std::to_string(event.timestamp_ms.value_or(0)),
          true};
}

class IdTable {
 public:
  IdTable(Database& database, std::string consumer)
      : database_(&database), consumer_(std::move(consumer)) {}

  /// Stores the ids, and fills in the rest of each claim. The same statement tells the server.
  void claim(std::vector<Claim>& claims, bool parks_keys) {
    constexpr const char* kSql =
        "SELECT * FROM outrider.claim_inbox_events($1, $2, $3, $4, $5, $6, $7, $8)";
    ArrayLiteral ids;
    ArrayLiteral topics;
    ArrayLiteral keys;
    std::string payloads;
    ArrayLiteral starts;
    ArrayLiteral sizes;
    for (const Claim& each : claims) {
      ids.add(each.identity);
      topics.add(each.event->topic);
      keys.add_bytes(each.event->key);
      const std::string_view payload = each.is_unique ? "" : each.event->payload.value_or("");
      starts.add(std::to_string(payloads.size() + 1));
      sizes.add(each.is_unique ? SqlValue() : std::to_string(payload.size()));
      payloads += payload;
    }
    const Rows rows = database_->session().query(
        kSql, {consumer_, ids.text(), topics.text(), keys.text(), bytea_literal(payloads),
               starts.text(), sizes.text(), parks_keys ? "t" : "f"});
    for (const auto& row : rows) {
      if (row[0]) {
        learn(claims.at(std::stoul(*row[0])), *row[1], row[2]);
      } else {
        database_->note_server(*row[2]);
      }
    }
  }

  /// Deletes this consumer's ids among the next few thousand of all consumers that are later than
  /// the time `after`, and older than `keep`. Returns where to go on, and whether more are left.
  std::pair<std::string, bool> prune(const std::string& after, std::chrono::seconds keep) {
    constexpr const char* kSql = R"sql(
      WITH bound AS MATERIALIZED (
        SELECT oldest, least(oldest, (SELECT processed_at FROM outrider.processed_events
                                      WHERE processed_at > $2::timestamptz
                                      ORDER BY processed_at OFFSET 2000 LIMIT 1)) AS until
        FROM (SELECT now() - least($3::bigint, 1e10) * interval '1 second') AS age(oldest)),
      pruned AS (
        DELETE FROM outrider.processed_events known
        WHERE processed_at > $2::timestamptz AND processed_at <= (SELECT until FROM bound)
          AND consumer = $1
          AND NOT EXISTS (SELECT FROM outrider.inbox_dead_letters letter
                          WHERE letter.event_id = known.event_id AND letter.consumer = $1))
      SELECT to_jsonb(until) #>> '{}', until < oldest FROM bound)sql";
    const auto row =
        database_->session().query(kSql, {consumer_, after, std::to_string(keep.count())})[0];
    return {*row[0], row[1] == "t"};
  }

 private:
  static void learn(Claim& claim, const std::string& verdict, const SqlValue& stored_id) {
    if (verdict == "parked") {
      claim.is_parked = true;
    } else if (verdict == "duplicate") {
      claim.is_duplicate = true;
    } else {
      claim.identity = *stored_id;
    }
    if (verdict == "other_content") {
      claim.doubt =
          "its id is known in this topic, but with another key or payload: retry this letter if it "
          "is a new event, or discard it if it is a known one that was sent again in another form";
    } else if (verdict == "other_topic") {
      claim.doubt =
          "its id, key and payload are known, but from another topic: retry this letter if it is a "
          "new event, or discard it if it is a known one that was sent again by another route";
    }
  }

  Database* database_;  ///< A pointer, so that a TestInbox can be assigned.
  std::string consumer_;
};

}  // namespace outrider::client_detail
