// A service for the tests of outrider/client, with libpq or libpqxx.
//
// Usage: service_driver DSN CONSUMER TOPIC,… DEAD_LETTER_TOPIC NAME=VALUE…, as inbox_driver. Beside
// librdkafka's properties it takes those in kOwnOptions. A payload is a statement to run, or one of
// the words in obey(). It prints its statistics whenever they change, and with metrics=FILE another
// thread keeps them in that file, and its health beside it.
// `service_driver emit|record|deliver|receive LIBRARY DSN` checks emit.h and testing.h.
#include <librdkafka/rdkafka.h>

#include <atomic>
#include <csignal>
#include <cstdio>
#include <fstream>
#include <map>
#include <sstream>
#include <string>
#include <thread>

// With default.protocol=consumer, the inbox meets a librdkafka that has this default.
const char* default_protocol = nullptr;
rd_kafka_conf_t* conf_with_default_protocol() {
  rd_kafka_conf_t* conf = rd_kafka_conf_new();
  if (default_protocol) rd_kafka_conf_set(conf, "group.protocol", default_protocol, nullptr, 0);
  return conf;
}
#define rd_kafka_conf_new conf_with_default_protocol

#include "outrider/client/inbox.h"
#include "outrider/client/pqxx.h"
#include "outrider/client/testing.h"

namespace {

using std::chrono::milliseconds;

volatile std::sig_atomic_t stopping = 0;

const std::map<std::string, std::string> kOwnOptions = {
    {"library", "libpq"}, {"batch", "1"},        {"retry.max", "100"},     {"table", ""},
    {"park", ""},         {"others", "ignore"},  {"metrics", ""},          {"identity", ""},
    {"log", "on"},        {"letters.max", ""},   {"bytes.max", ""},        {"keep.hours", ""},
    {"token.file", ""},   {"password.file", ""}, {"default.protocol", ""}, {"prepares", "on"}};

bool prepares = true;  // A transaction pooler would lose the statement.

void execute(PGconn* connection, const std::string& sql) {
  outrider::run_sql(connection, sql.c_str());
}
void execute(pqxx::work& transaction, const std::string& sql) { transaction.exec(sql); }
void execute(pqxx::connection& connection, const std::string& sql) {
  pqxx::nontransaction(connection).exec(sql);
}

/// Lists all that a handler can see of the event, with bytes in hexadecimal.
std::string described(const outrider::InboxEvent& event) {
  const auto hex = [](std::optional<std::string_view> bytes) {
    return " " + outrider::client_detail::bytea_literal(bytes).value_or("..null").substr(2);
  };
  std::string text = std::string(event.topic) + " " + std::to_string(event.partition) + " " +
                     std::to_string(event.offset) + " " +
                     std::to_string(event.timestamp_ms.value_or(0)) + hex(event.key) +
                     hex(event.payload);
  for (const auto& [name, value] : event.headers) text += hex(name) + hex(value);
  return text;
}

template <typename Transaction>
void obey(Transaction& transaction, const outrider::InboxEvent& event) {
  static std::map<std::string, int> tries;
  const std::string order(event.payload.value_or(""));
  const char* effect = prepares ? "EXECUTE effect('" : "INSERT INTO effects (event_id) VALUES ('";
  execute(transaction, effect + event.id + "')");
  if (order == "timed" && !event.timestamp_ms) throw std::runtime_error("the event has no time");
  if (order == "reject") throw outrider::RejectEvent("asked to reject");
  if (order.rfind("throw", 0) == 0) throw std::runtime_error("asked to fail");
  if (order == "odd") throw 42;
  if (order.rfind("wrap ", 0) == 0) {
    try {
      execute(transaction, order.substr(order.find(' ')));
    } catch (const std::exception&) {
      throw std::runtime_error("an error of the service's own");
    }
  } else if (order.rfind("echo", 0) == 0) {
    execute(transaction, "INSERT INTO echoes SELECT '" + described(event) + "' FROM mended");
  } else if (order == "later") {
    if (++tries[event.id] <= 5) throw outrider::RetryLater("asked to wait", milliseconds(10));
  } else if (order == "emit") {
    outrider::emit_event(transaction, {"Answered", "k", "{}", event.trace()});
  } else if (order == "swallow") {
    try {
      execute(transaction, "SELECT 1 / 0");
    } catch (const std::exception&) {
      return;
    }
  } else if (!order.empty() && order != "timed") {
    execute(transaction, order);
  }
}

template <typename Handlers>
Handlers handlers(const std::string& others = "ignore", const std::string& identity = "") {
  const auto handler = [](auto&& transaction, const outrider::InboxEvent& event) {
    obey(transaction, event);
  };
  Handlers all;
  if (others == "reject") all.reject_others();
  if (others == "ignore") all.ignore_others();
  if (!identity.empty()) {
    all.identify_by([identity](const outrider::InboxEvent& event) {
      return std::string(event.header(identity.c_str()).value());
    });
  }
  if (others == "handle") all.otherwise(handler);
  return all.on("Placed", handler)
      .on("Paid", handler)
      .type_header("kind")
      .on_connect([](auto&& connection) {
        if (!prepares) return;
        execute(connection, "PREPARE effect AS INSERT INTO effects (event_id) VALUES ($1)");
      });
}

void replace_file(const std::string& path, const std::string& text) {
  std::ofstream(path + ".new") << text;
  std::rename((path + ".new").c_str(), path.c_str());
}

std::string first_word_of(const std::string& path) {
  std::string word;
  if (!(std::ifstream(path) >> word)) throw std::runtime_error("the secret's file is empty");
  return word;
}

void set_own_options(std::map<std::string, std::string>& own, outrider::InboxOptions& options) {
  options.batch_events_max = std::stoul(own["batch"]);
  options.retry_max = milliseconds(std::stoi(own["retry.max"]));
  if (!own["table"].empty()) options.dead_letter_table = own["table"] == "on";
  if (!own["park"].empty()) options.park_keys = own["park"] == "on";
  if (!own["letters.max"].empty()) options.stored_letters_max = std::stoi(own["letters.max"]);
  if (!own["bytes.max"].empty()) options.stored_bytes_max = std::stoi(own["bytes.max"]);
  if (!own["keep.hours"].empty()) {
    options.keep_ids_for = std::chrono::hours(std::stoi(own["keep.hours"]));
  }
  if (own["log"] == "off") options.log = nullptr;
  if (const std::string path = own["password.file"]; !path.empty()) {
    options.database_password = [path] { return first_word_of(path); };
  }
  if (const std::string path = own["token.file"]; !path.empty()) {
    options.kafka_token = [path] {
      return outrider::KafkaToken{first_word_of(path),
                                  std::chrono::system_clock::now() + std::chrono::seconds(2)};
    };
  }
  if (own["default.protocol"] == "consumer") default_protocol = "consumer";
  prepares = own["prepares"] == "on";
}

void consume(outrider::Inbox inbox, const std::string& metrics_file) {
  std::atomic<bool> is_open{!metrics_file.empty()};
  const auto keep_metrics = [&] {
    for (; is_open; std::this_thread::sleep_for(milliseconds(50))) {
      std::string problems;
      for (const std::string& problem : inbox.health().problems) problems += problem + "\n";
      replace_file(metrics_file + ".health", problems);
      replace_file(metrics_file + ".two",
                   outrider::prometheus_text({{"a", inbox.stats()}, {"b", inbox.stats()}}));
      replace_file(metrics_file, outrider::prometheus_text(inbox.stats(), "a\"b\n"));
    }
  };
  const auto stop_metrics = [&](std::thread* thread) {
    is_open = false;
    thread->join();
  };
  std::thread metrics(keep_metrics);
  const std::unique_ptr<std::thread, decltype(stop_metrics)> joined(&metrics, stop_metrics);
  for (std::string last; stopping == 0;) {
    inbox.work(milliseconds(100));
    const outrider::InboxStats stats = inbox.stats();
    std::ostringstream line;
    line << "stats processed=" << stats.processed << " duplicates=" << stats.duplicates
         << " ignored=" << stats.ignored << " failures=" << stats.failures
         << " postponed=" << stats.postponed << " dead_letters=" << stats.dead_letters
         << " lag=" << stats.lag << " blocked=" << (stats.blocked_for.count() > 0) << '\n';
    if (std::exchange(last, line.str()) != line.str()) std::fputs(last.c_str(), stderr);
  }
  const auto began = std::chrono::steady_clock::now();
  inbox.close();
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
  std::fprintf(stderr, "closed in %f\n", took.count());
}

void consume_as_told(int count, char** arguments) {
  std::signal(SIGTERM, [](int) { stopping = 1; });
  outrider::InboxOptions options{arguments[1],    arguments[2], {}, {}, arguments[4], 3,
                                 milliseconds(20)};
  std::istringstream topics(arguments[3]);
  for (std::string topic; std::getline(topics, topic, ',');) options.topics.push_back(topic);
  std::map<std::string, std::string> own = kOwnOptions;
  for (int i = 5; i < count; ++i) {
    const std::string word = arguments[i];
    const std::string name = word.substr(0, word.find('='));
    (own.count(name) > 0 ? own : options.kafka)[name] = word.substr(name.size() + 1);
  }
  set_own_options(own, options);
  const std::string& others = own["others"];
  if (own["library"] == "libpq") {
    consume({options, handlers<outrider::InboxHandlers>(others, own["identity"])}, own["metrics"]);
  } else {
    consume({options, handlers<outrider::PqxxHandlers>(others, own["identity"])}, own["metrics"]);
  }
}

void expect(bool holds, const char* what) {
  if (!holds) throw std::runtime_error(std::string("expected: ") + what);
}

template <typename Exception, typename Call>
bool throws(const Call& call) {
  try {
    call();
  } catch (const Exception&) {
    return true;
  }
  return false;
}

/// Emits three events one by one and then together, and prints their ids.
template <typename Transaction>
void emit_samples(Transaction& transaction) {
  std::string bytes;
  for (int byte = 0; byte < 256; ++byte) bytes += static_cast<char>(byte);
  const std::vector<outrider::OutgoingEvent> events = {
      {"Placed", "{\"\\,'}", bytes, {{"a\"", "\\\tü"}, {"b", ""}}, "order"},
      {"Paid", "NULL", ""},
      {"Gone", "17", std::nullopt}};
  outrider::record_events(transaction);
  execute(transaction, "SAVEPOINT before");
  outrider::emit_event(transaction, events[0]);
  execute(transaction, "ROLLBACK TO before");
  expect(outrider::emit_events(transaction, {}).empty(), "no id for no event");
  std::vector<std::string> ids;
  for (const auto& event : events) ids.push_back(outrider::emit_event(transaction, event));
  for (const auto& id : outrider::emit_events(transaction, events)) ids.push_back(id);
  const auto seen = outrider::recorded_events(transaction);
  expect(seen.size() == 6, "six recorded events");
  for (std::size_t i = 0; i < seen.size(); ++i) {
    const outrider::OutgoingEvent& sent = events[i % 3];
    expect(seen[i].id == ids[i] && seen[i].event_type == sent.event_type &&
               seen[i].aggregate_id == sent.aggregate_id && seen[i].payload == sent.payload &&
               seen[i].headers == sent.headers && seen[i].aggregate_type == sent.aggregate_type,
           "each is recorded as it was emitted");
    std::puts(ids[i].c_str());
  }
}

template <typename Transaction>
void emit_a_key_with_nul(Transaction&& transaction) {
  const outrider::OutgoingEvent cut{"Paid", std::string("1\0002", 3), ""};
  expect(throws<std::exception>([&] { outrider::emit_event(transaction, cut); }), "no NUL");
  expect(throws<std::exception>([&] { execute(transaction, "SELECT"); }), "no commit without it");
}

void emit_with(const std::string& library, const char* dsn) {
  const auto is_refused = [](auto&& outside) {
    return throws<std::logic_error>([&] { outrider::emit_event(outside, {"Paid", "1", ""}); });
  };
  if (library == "libpq") {
    PGconn* connection = PQconnectdb(dsn);
    expect(is_refused(connection), "a transaction is needed");
    execute(connection, "BEGIN");
    emit_samples(connection);
    execute(connection, "COMMIT AND CHAIN");
    emit_a_key_with_nul(connection);
    PQfinish(connection);
    return;
  }
  pqxx::connection connection(dsn);
  expect(is_refused(pqxx::nontransaction(connection)), "a transaction is needed");
  pqxx::work transaction(connection);
  emit_samples(transaction);
  transaction.commit();
  emit_a_key_with_nul(pqxx::work(connection));
}

/// Prints the size of the setting that the next event would copy, after each 500 events.
template <typename Transaction>
void record_many(Transaction&& transaction) {
  using Sql = outrider::client_detail::Sql<std::decay_t<Transaction>>;
  const auto event = [](std::size_t number) {
    return outrider::OutgoingEvent{"Paid", std::to_string(number), "]", {{"a", "ü"}, {"b", "]"}}};
  };
  constexpr std::size_t kCount = 1'000;
  outrider::record_events(transaction);
  for (std::size_t number = 0; number < kCount; ++number) {
    outrider::emit_event(transaction, event(number));
    if (number % 500 != 499) continue;
    execute(transaction, "SAVEPOINT before");
    outrider::emit_events(transaction, std::vector(100, event(kCount)));
    execute(transaction, "ROLLBACK TO before");
    const char* size = "SELECT octet_length(current_setting('outrider.emitted'))";
    std::puts(Sql::query(transaction, size, {})[0][0]->c_str());
  }
  const auto seen = outrider::recorded_events(transaction);
  expect(seen.size() == kCount, "all events that were not rolled back");
  for (std::size_t number = 0; number < kCount; ++number) {
    expect(seen[number].aggregate_id == std::to_string(number) &&
               seen[number].headers == event(number).headers,
           "the events in their order");
  }
  outrider::record_events(transaction);
  expect(outrider::recorded_events(transaction).empty(), "a new record is empty");
}

void record_with(const std::string& library, const char* dsn) {
  if (library == "libpq") {
    PGconn* connection = PQconnectdb(dsn);
    execute(connection, "BEGIN");
    record_many(connection);
    PQfinish(connection);
    return;
  }
  pqxx::connection connection(dsn);
  record_many(pqxx::work(connection));
}

void deliver_samples(outrider::TestInbox inbox) {
  using Outcome = outrider::InboxOutcome;
  outrider::OutgoingEvent event{"Paid", "k", "reject", {{"traceparent", "t"}, {"x", "y"}}, {}, "1"};
  expect(throws<outrider::RejectEvent>([&] { inbox.deliver(event); }), "the handler's exception");
  event.payload = "emit";
  expect(inbox.deliver(event) == Outcome::processed, "a failed event may come again");
  const outrider::EventHeaderList trace = {{"traceparent", "t"}};
  expect(inbox.emitted().at(0).headers == trace, "the trace goes on");
  expect(inbox.deliver(event) == Outcome::duplicate && inbox.emitted().empty(), "a duplicate");
  expect(inbox.deliver({"Other", "k", ""}) == Outcome::ignored, "no handler");
  expect(inbox.deliver({"Paid", "k", "timed", {}, {}, "2"}) == Outcome::processed, "a time");
}

void receive_samples(outrider::TestInbox inbox) {
  using Disposition = outrider::InboxDisposition;
  const outrider::OutgoingEvent bad{"Paid", "k", "SELECT 1 / n FROM divisor", {}, {}, "1"};
  expect(inbox.receive(bad) == Disposition::dead_letter, "a dead letter");
  expect(inbox.receive(bad) == Disposition::duplicate, "its id is known");
  expect(inbox.receive({"Paid", "k", "reject", {}, {}, "2"}) == Disposition::parked, "its key");
  expect(inbox.receive({"Paid", "k", "emit", {}, {}, "3"}) == Disposition::parked, "its key");
  expect(throws<outrider::RetryLater>([&] { inbox.receive({"Paid", "l", "later"}); }), "a wait");
  const std::vector<outrider::InboxLetter> letters = inbox.letters();
  expect(letters.size() == 3 && letters[0].event_id == "1" && letters[1].state == "parked" &&
             letters[0].error.find("division by zero") != std::string::npos,
         "three letters");
  expect(inbox.retry(letters[0].number) == 0, "it fails again");
  const outrider::OutgoingEvent mend{"Paid", "m", "UPDATE divisor SET n = 1", {}, {}, "0"};
  expect(inbox.receive(mend) == Disposition::processed, "another key goes on");
  expect(inbox.retry(letters[0].number) == 1 && inbox.letters().at(0).state == "failed",
         "the next one fails by itself");
  expect(inbox.discard(letters[1].number) == 1 && inbox.emitted().size() == 1, "the last follows");
  expect(inbox.letters().empty(), "no letter is left");
}

template <typename Handlers>
void feed(const std::string& job, const char* dsn) {
  const auto samples = job == "deliver" ? deliver_samples : receive_samples;
  samples({dsn, "test", handlers<Handlers>()});
}

}  // namespace

int main(int count, char** arguments) try {
  if (count > 4) {
    consume_as_told(count, arguments);
  } else if (count != 4) {
    return 64;
  } else if (std::string(arguments[1]) == "emit") {
    emit_with(arguments[2], arguments[3]);
  } else if (std::string(arguments[1]) == "record") {
    record_with(arguments[2], arguments[3]);
  } else if (std::string(arguments[2]) == "libpq") {
    feed<outrider::InboxHandlers>(arguments[1], arguments[3]);
  } else {
    feed<outrider::PqxxHandlers>(arguments[1], arguments[3]);
  }
  return 0;
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
