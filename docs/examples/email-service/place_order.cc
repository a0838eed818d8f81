// The shop's side, with libpqxx: an order, and the event that tells of it, in one transaction.
//
// Usage: place_order DSN EMAIL TOTAL
#include <exception>
#include <iostream>
#include <pqxx/pqxx>

int main(int count, char** arguments) try {
  if (count != 4) {
    std::cerr << "usage: place_order DSN EMAIL TOTAL\n";
    return 64;
  }
  pqxx::connection database(arguments[1]);
  pqxx::work transaction(database);
  const pqxx::row order = transaction.exec_params1(
      "INSERT INTO orders (email, total) VALUES ($1, $2) RETURNING id, to_jsonb(orders)",
      arguments[2], arguments[3]);
  const pqxx::row event = transaction.exec_params1(
      "SELECT outrider.emit('OrderPlaced', $1, $2, aggregate_type => 'order')",
      order[0].as<std::string>(), order[1].as<std::string>());
  transaction.commit();
  std::cout << event[0].as<std::string>() << '\n';
  return 0;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
