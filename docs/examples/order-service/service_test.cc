// Tests of the services, which need neither Kafka nor a relay.
//
// Usage: service_test DSN, of a database for tests: its mails, accounts and dead letters go.
#include <outrider/client/testing.h>

#include <cstdint>
#include <exception>
#include <iostream>
#include <string>
#include <vector>

#include "accounts.h"
#include "mails.h"
#include "orders.h"

namespace {

constexpr char kTrace[] = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

void expect(bool holds, const std::string& what) {
  if (!holds) throw std::logic_error("expected " + what);
}

/// The transaction is rolled back, so it leaves no order.
std::vector<outrider::OutgoingEvent> events_of_order(pqxx::connection& database,
                                                     const char* email) {
  pqxx::work transaction(database);
  outrider::record_events(transaction);
  shop::place_order(transaction, 17, email, 4990, {{"traceparent", kTrace}});
  shop::ship_order(transaction, 17, {});
  return outrider::recorded_events(transaction);
}

void an_order_tells_of_each_change(pqxx::connection& database, outrider::TestInbox& /*inbox*/) {
  const auto events = events_of_order(database, "anna@example.com");
  expect(events.size() == 2 && events[1].event_type == "OrderShipped", "two events");
  shop::OrderPlaced placed;
  expect(placed.ParseFromString(*events[0].payload) && placed.total_cents() == 4990, "the total");
}

void a_repeated_event_gives_one_mail(pqxx::connection& database, outrider::TestInbox& inbox) {
  const auto events = events_of_order(database, "anna@example.com");
  inbox.deliver(events[0]);
  expect(inbox.deliver(events[0]) == outrider::InboxOutcome::duplicate, "a duplicate");
  const pqxx::result mails = pqxx::work(database).exec("SELECT traceparent FROM mails");
  expect(mails.size() == 1 && mails[0][0].as<std::string>() == kTrace, "one mail with the trace");
}

void a_bad_payload_is_rejected(pqxx::connection& /*database*/, outrider::TestInbox& inbox) {
  try {
    inbox.deliver({"OrderPlaced", "17", "\xff"});
  } catch (const outrider::RejectEvent&) {
    return;
  }
  expect(false, "a rejection");
}

void a_refused_address_holds_up_no_other(pqxx::connection& database, outrider::TestInbox& inbox) {
  inbox.deliver(events_of_order(database, "refused")[0]);
  inbox.deliver(events_of_order(database, "bob@example.com")[0]);
  std::vector<std::string> tried;
  const auto provider = [&tried](const shop::Mail& mail) {
    tried.push_back(mail.recipient);
    return mail.recipient != "refused";
  };
  for (int round = 0; round < 3; ++round) shop::send_next_mail(database, provider);
  expect(tried == std::vector<std::string>{"refused", "bob@example.com"}, "one try for each");
}

std::int64_t balance(pqxx::connection& database) {
  return pqxx::work(database).exec("SELECT balance FROM accounts")[0][0].as<std::int64_t>();
}

outrider::OutgoingEvent of_anna(const char* type, const char* cents) {
  return {type, "anna", cents, {}, "account"};
}

void a_credit_waits_until_a_refused_debit_is_retried(pqxx::connection& database,
                                                     outrider::TestInbox& inbox) {
  using outrider::InboxDisposition;
  expect(inbox.receive(of_anna("Debited", "10")) == InboxDisposition::dead_letter, "a letter");
  expect(inbox.receive(of_anna("Credited", "100")) == InboxDisposition::parked, "a parked credit");
  const auto debit = inbox.letters().at(0).number;
  expect(inbox.retry(debit) == 0 && balance(database) == 0, "the debit to fail again");

  pqxx::nontransaction(database).exec("UPDATE accounts SET overdraft = 10");
  expect(inbox.retry(debit) == 2 && balance(database) == 90, "both events to take effect");
  expect(inbox.letters().empty(), "no letter");
}

void an_unknown_type_is_kept_until_it_is_discarded(pqxx::connection& database,
                                                   outrider::TestInbox& inbox) {
  inbox.receive(of_anna("Refunded", "5"));
  inbox.receive(of_anna("Credited", "100"));
  expect(inbox.letters().size() == 2, "a dead letter and a parked one");
  expect(inbox.discard(inbox.letters()[0].number) == 1 && balance(database) == 100, "the credit");
}

}  // namespace

int main(int count, char** arguments) try {
  expect(count == 2, "the DSN of a database for tests");
  pqxx::connection database(arguments[1]);
  outrider::TestInbox inbox(arguments[1], "mail-service", shop::mail_handlers());
  inbox.park_keys(false);
  for (const auto test : {an_order_tells_of_each_change, a_repeated_event_gives_one_mail,
                          a_bad_payload_is_rejected, a_refused_address_holds_up_no_other}) {
    pqxx::nontransaction(database).exec("DELETE FROM mails");
    test(database, inbox);
  }
  outrider::TestInbox accounts(arguments[1], "account-service", shop::account_handlers());
  for (const auto test : {a_credit_waits_until_a_refused_debit_is_retried,
                          an_unknown_type_is_kept_until_it_is_discarded}) {
    pqxx::nontransaction(database).exec(
        "TRUNCATE accounts, entries, outrider.inbox_dead_letters;"
        "INSERT INTO accounts VALUES ('anna')");
    test(database, accounts);
  }
  std::cout << "all tests passed\n";
  return 0;
} catch (const std::exception& error) {
  std::cerr << "service_test: " << error.what() << '\n';
  return 1;
}
