// The order service's logic: each change and its event are written in the caller's transaction.
//
// Each function returns the event's id. `trace` has the W3C headers of the request.
#pragma once

#include <outrider/client/pqxx.h>

#include <cstdint>
#include <stdexcept>
#include <string>

#include "events.pb.h"

namespace shop {

inline std::string place_order(pqxx::work& transaction, std::int64_t id, const std::string& email,
                               std::int64_t total_cents, const outrider::EventHeaderList& trace) {
  transaction.exec_params("INSERT INTO orders VALUES ($1, $2, $3)", id, email, total_cents);
  OrderPlaced placed;
  placed.set_order_id(id);
  placed.set_email(email);
  placed.set_total_cents(total_cents);
  return outrider::emit_event(
      transaction, {"OrderPlaced", std::to_string(id), placed.SerializeAsString(), trace, "order"});
}

inline std::string ship_order(pqxx::work& transaction, std::int64_t id,
                              const outrider::EventHeaderList& trace) {
  // The row's lock comes first, so that one order's events are written one after the other.
  const pqxx::result order = transaction.exec_params(
      "UPDATE orders SET shipped = true WHERE id = $1 AND NOT shipped RETURNING email", id);
  if (order.empty()) throw std::invalid_argument("no such order waits to be shipped");
  OrderShipped shipped;
  shipped.set_order_id(id);
  shipped.set_email(order[0][0].c_str());
  return outrider::emit_event(transaction, {"OrderShipped", std::to_string(id),
                                            shipped.SerializeAsString(), trace, "order"});
}

}  // namespace shop
