// Takes one request from each line of its input, and prints the id of the event.
//
// Usage: order_service DSN, with lines "place ID EMAIL CENTS [TRACEPARENT]" and
// "ship ID [TRACEPARENT]".
#include <exception>
#include <iostream>
#include <sstream>
#include <string>

#include "orders.h"

namespace {

std::string serve(pqxx::connection& database, const std::string& request) {
  std::istringstream words(request);
  std::string verb, email;
  std::int64_t id = 0, cents = 0;
  words >> verb >> id;
  if (verb == "place") words >> email >> cents;
  if (!words || (verb != "place" && verb != "ship")) {
    throw std::invalid_argument("a request is \"place ID EMAIL CENTS\" or \"ship ID\"");
  }
  outrider::EventHeaderList trace;
  if (std::string parent; words >> parent) trace.emplace_back("traceparent", parent);

  pqxx::work transaction(database);
  std::string event = verb == "place" ? shop::place_order(transaction, id, email, cents, trace)
                                      : shop::ship_order(transaction, id, trace);
  transaction.commit();
  return event;
}

}  // namespace

int main(int count, char** arguments) try {
  if (count != 2) {
    std::cerr << "usage: order_service DSN\n";
    return 64;
  }
  pqxx::connection database(arguments[1]);
  for (std::string line; std::getline(std::cin, line);) std::cout << serve(database, line) << '\n';
  return 0;
} catch (const std::exception& error) {
  std::cerr << "order_service: " << error.what() << '\n';
  return 1;
}
