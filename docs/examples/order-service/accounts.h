// The account service's logic. An event's key is the account, and its payload the cents in digits.
//
// Order matters here, because a debit that overtakes a credit may overdraw the account.
#pragma once

#include <outrider/client/pqxx.h>

#include <charconv>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>

namespace shop {

inline std::int64_t cents_of(const outrider::InboxEvent& event) {
  const std::string_view digits = event.payload.value_or("");
  const char* end = digits.data() + digits.size();
  std::int64_t cents = 0;
  if (std::from_chars(digits.data(), end, cents).ptr != end || cents <= 0) {
    throw outrider::RejectEvent("the payload is no amount of cents");  // No retry would help.
  }
  return cents;
}

/// The table's constraint refuses a debit that the account does not cover.
inline void book(pqxx::work& transaction, const outrider::InboxEvent& event, std::int64_t cents) {
  const std::string account(event.key.value_or(""));
  const pqxx::result changed = transaction.exec_params(
      "UPDATE accounts SET balance = balance + $2 WHERE id = $1", account, cents);
  if (changed.affected_rows() == 0) throw std::runtime_error("the account does not exist");
  transaction.exec_params("INSERT INTO entries (event_id, account, cents) VALUES ($1, $2, $3)",
                          event.id, account, cents);
}

inline outrider::PqxxHandlers account_handlers() {
  outrider::PqxxHandlers handlers;
  handlers.on("Credited", [](pqxx::work& transaction, const outrider::InboxEvent& event) {
    book(transaction, event, cents_of(event));
  });
  handlers.on("Debited", [](pqxx::work& transaction, const outrider::InboxEvent& event) {
    book(transaction, event, -cents_of(event));
  });
  // A new type may move money too, so its events are kept until a release can handle them.
  handlers.reject_others();
  return handlers;
}

}  // namespace shop
