// A consumer for the tests of outrider/client/inbox.h, as another project would write it.
//
// Usage: inbox_driver DSN CONSUMER TOPIC DEAD_LETTER_TOPIC NAME=VALUE… (librdkafka's properties,
// or table=on or off).
// Each event's effect is a row in the table effects, which has no unique column. What else happens
// is asked for by the payload: {"do": "throw"}, {"do": "ignore an error"}, {"do": "commit"}, or a
// number of attempts that fail first, {"fail": 2}. Ends cleanly on SIGTERM.
#include <csignal>
#include <cstdio>
#include <cstring>
#include <exception>
#include <map>
#include <stdexcept>
#include <string>

#include "outrider/client/inbox.h"

namespace {

volatile std::sig_atomic_t stopping = 0;

bool has(const std::string& text, const char* what) { return text.find(what) != std::string::npos; }

void have_effect(PGconn* transaction, const outrider::InboxEvent& event) {
  static std::map<std::string, int> failures;
  outrider::run_sql(transaction, "INSERT INTO effects (event_id, key, payload) VALUES ($1, $2, $3)",
                    {event.id, std::string(event.key.value_or("")), std::string(*event.payload)});
  const std::string payload(*event.payload);
  if (has(payload, "\"throw\"")) throw std::runtime_error("asked to fail");
  if (const auto at = payload.find("\"fail\": "); at != std::string::npos) {
    const int wanted = payload[at + std::strlen("\"fail\": ")] - '0';
    if (failures[event.id]++ < wanted) throw std::runtime_error("asked to fail for a while");
  }
  if (has(payload, "\"ignore an error\"")) PQclear(PQexec(transaction, "SELECT 1 / 0"));
  if (has(payload, "\"commit\"")) outrider::run_sql(transaction, "COMMIT");
}

}  // namespace

int main(int count, char** arguments) {
  if (count < 5) return 64;
  std::signal(SIGTERM, [](int) { stopping = 1; });
  outrider::InboxOptions options;
  options.dsn = arguments[1];
  options.consumer = arguments[2];
  options.topics = {arguments[3]};
  options.dead_letter_topic = arguments[4];
  options.attempts_max = 3;
  options.retry_first = std::chrono::milliseconds(50);
  options.retry_max = std::chrono::milliseconds(200);
  for (int i = 5; i < count; ++i) {
    const std::string property = arguments[i];
    const auto equals = property.find('=');
    if (property == "table=on" || property == "table=off") {
      options.dead_letter_table = options.park_keys = property == "table=on";
    } else {
      options.kafka[property.substr(0, equals)] = property.substr(equals + 1);
    }
  }
  try {
    outrider::Inbox inbox(options, have_effect);
    while (stopping == 0) inbox.work(std::chrono::milliseconds(100));
    inbox.close();
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s\n", error.what());
    return 1;
  }
  return 0;
}
