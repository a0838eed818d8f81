// The mail service's logic. A mail cannot be rolled back, so a handler only stores it, in the
// transaction that notes the event's id. send_next_mail() gives it to the provider afterwards.
#pragma once

#include <outrider/client/pqxx.h>

#include <cstdint>
#include <functional>
#include <string>

#include "events.pb.h"

namespace shop {

template <typename Message>
Message parse(const outrider::InboxEvent& event) {
  Message message;
  if (!message.ParseFromString(std::string(event.payload.value_or(""))) ||
      message.email().empty()) {
    throw outrider::RejectEvent("the payload is no event of an order");  // No retry would help.
  }
  return message;
}

inline void store_mail(pqxx::work& transaction, const outrider::InboxEvent& event,
                       const std::string& recipient, std::int64_t order, const std::string& body) {
  transaction.exec_prepared("store_mail", event.id, recipient, "Order " + std::to_string(order),
                            body, std::string(event.header("traceparent").value_or("")));
}

inline outrider::PqxxHandlers mail_handlers() {
  outrider::PqxxHandlers handlers;
  handlers.on_connect([](pqxx::connection& database) {
    database.prepare("store_mail",
                     "INSERT INTO mails (event_id, recipient, subject, body, traceparent) "
                     "VALUES ($1, $2, $3, $4, $5)");
  });
  handlers.on("OrderPlaced", [](pqxx::work& transaction, const outrider::InboxEvent& event) {
    const auto placed = parse<OrderPlaced>(event);
    store_mail(transaction, event, placed.email(), placed.order_id(),
               "You pay " + std::to_string(placed.total_cents()) + " cents.");
  });
  handlers.on("OrderShipped", [](pqxx::work& transaction, const outrider::InboxEvent& event) {
    const auto shipped = parse<OrderShipped>(event);
    store_mail(transaction, event, shipped.email(), shipped.order_id(), "It is on its way.");
  });
  handlers.ignore_others();  // No other event of an order needs a mail.
  return handlers;
}

struct Mail {
  std::string id;  ///< The same each time that this mail is sent.
  std::string recipient;
  std::string subject;
  std::string body;
};

/// Returns false if no mail is due. `send` returns whether the provider took it. A refused mail
/// waits longer each time, up to about an hour, and holds up no other.
inline bool send_next_mail(pqxx::connection& database,
                           const std::function<bool(const Mail&)>& send) {
  pqxx::work transaction(database);
  const pqxx::result due = transaction.exec(
      "SELECT event_id, recipient, subject, body, number FROM mails WHERE sent_at IS NULL "
      "AND due_at <= now() ORDER BY due_at, number LIMIT 1 FOR UPDATE SKIP LOCKED");
  if (due.empty()) return false;
  const auto row = due[0];
  const bool sent = send({row[0].c_str(), row[1].c_str(), row[2].c_str(), row[3].c_str()});
  transaction.exec_params(
      "UPDATE mails SET sent_at = CASE WHEN $2 THEN now() END, attempts = attempts + 1, "
      "due_at = clock_timestamp() + interval '1 min' * 2 ^ least(attempts, 6) WHERE number = $1",
      row[4].c_str(), sent);
  transaction.commit();
  return true;
}

}  // namespace shop
