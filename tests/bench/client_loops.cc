// The loops that bench/client.py times: ways to write events, and ways to consume them.
//
// Usage: client_loops write WAY COUNT DSN EVENTS_PER_TRANSACTION prints the server's CPU time an
// event, in microseconds.
// client_loops consume WAY COUNT DSN KAFKA TOPIC GROUP prints events a second, the median latency
// in milliseconds and its peak memory in KiB. With RELEASED it builds against the headers of 0.4.0.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <set>
#include <string>
#include <vector>

#include "outrider/client/inbox.h"

namespace {

using outrider::run_sql;

constexpr std::size_t kBatch = 100;

double unix_seconds() {
  return std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
}

/// getrusage() would include the peak of the process that started this one.
long peak_memory_kib() {
  std::ifstream status("/proc/self/status");
  long kib = 0;
  for (std::string word; status >> word;) {
    if (word == "VmHWM:") status >> kib;
  }
  return kib;
}

#ifndef RELEASED
double server_microseconds(PGconn* database) {
  double nanoseconds = 0;
  std::ifstream("/proc/" + std::to_string(PQbackendPID(database)) + "/schedstat") >> nanoseconds;
  return nanoseconds / 1000;
}

constexpr char kInsertSql[] =
    "INSERT INTO outbox (event_type, aggregate_id, payload, headers, aggregate_type) "
    "VALUES ($1, $2, $3, $4, $5) RETURNING id";

/// Writes one transaction with `count` events.
void write_transaction(const std::string& way, std::size_t count, PGconn* database) {
  const std::string payload = R"({"text": ")" + std::string(288, 'x') + "\"}";
  const outrider::OutgoingEvent event{"OrderPlaced", "17", payload, {{"tenant", "acme"}}, "order"};
  const std::array values{"OrderPlaced", "17", payload.c_str(), R"({"tenant":"acme"})", "order"};
  run_sql(database, "BEGIN");
  if (way == "emit_events") outrider::emit_events(database, std::vector(count, event));
  for (std::size_t i = 0; way != "emit_events" && i < count; ++i) {
    if (way == "emit_event") {
      outrider::emit_event(database, event);
    } else if (way == "prepared") {
      const outrider::SqlResult result(
          PQexecPrepared(database, "insert", values.size(), values.data(), nullptr, nullptr, 0),
          &PQclear);
      if (PQntuples(result.get()) != 1) throw std::runtime_error(PQerrorMessage(database));
    } else {
      run_sql(database, way == "function" ? "SELECT outrider.emit($1, $2, $3, $4, $5)" : kInsertSql,
              {values[0], values[1], values[2], values[3], values[4]});
    }
  }
  run_sql(database, "COMMIT");
}

/// The time covers whole transactions, with BEGIN and COMMIT.
void write_events(const std::string& way, std::size_t count, std::size_t per_transaction,
                  PGconn* database) {
  PQclear(PQprepare(database, "insert", kInsertSql, 0, nullptr));
  write_transaction(way, kBatch, database);  // Fills the caches.
  const double began = server_microseconds(database);
  for (std::size_t written = 0; written < count; written += per_transaction) {
    write_transaction(way, per_transaction, database);
  }
  std::printf("%f\n", (server_microseconds(database) - began) / static_cast<double>(count));
}
#endif

/// The handler of one statement. A payload begins with the time at which it was sent.
class Effects {
 public:
  void handle(PGconn* database, const std::string& id, const std::string& payload) {
    if (began_ == 0) {
      began_ = unix_seconds();
      std::puts("began");
      std::fflush(stdout);
    }
    run_sql(database, "INSERT INTO effects VALUES ($1)", {id});
    uncommitted_.push_back(std::stod(payload));
  }

  /// Returns the number of committed events.
  std::size_t count_committed() {
    for (const double sent : uncommitted_) latencies_.push_back(unix_seconds() - sent);
    uncommitted_.clear();
    return latencies_.size();
  }

  void report() {
    const double rate = static_cast<double>(latencies_.size()) / (unix_seconds() - began_);
    std::sort(latencies_.begin(), latencies_.end());
    std::printf("%f %f %ld\n", rate, latencies_[latencies_.size() / 2] * 1000, peak_memory_kib());
  }

 private:
  double began_ = 0;
  std::vector<double> uncommitted_;
  std::vector<double> latencies_;
};

void run_inbox(const outrider::InboxOptions& options, std::size_t count) {
  Effects effects;
  outrider::Inbox inbox(options, [&effects](PGconn* database, const outrider::InboxEvent& event) {
    effects.handle(database, event.id, std::string(*event.payload));
  });
  while (effects.count_committed() < count) inbox.work(std::chrono::milliseconds(100));
  effects.report();
}

/// Deduplicates in batches, and handles no failure. The key is the event's id.
void run_bare_loop(const outrider::InboxOptions& options, std::size_t count, PGconn* database) {
  rd_kafka_conf_t* conf = rd_kafka_conf_new();
  for (const auto& [name, value] : options.kafka) {
    rd_kafka_conf_set(conf, name.c_str(), value.c_str(), nullptr, 0);
  }
  rd_kafka_t* kafka = rd_kafka_new(RD_KAFKA_CONSUMER, conf, nullptr, 0);
  rd_kafka_topic_partition_list_t* topics = rd_kafka_topic_partition_list_new(1);
  rd_kafka_topic_partition_list_add(topics, options.topics[0].c_str(), RD_KAFKA_PARTITION_UA);
  rd_kafka_subscribe(kafka, topics);
  Effects effects;
  while (effects.count_committed() < count) {
    std::vector<std::pair<std::string, std::string>> batch;
    std::string ids;
    while (batch.size() < kBatch) {
      rd_kafka_message_t* record = rd_kafka_consumer_poll(kafka, batch.empty() ? 100 : 0);
      if (record == nullptr) break;
      if (record->err != RD_KAFKA_RESP_ERR_NO_ERROR) throw std::runtime_error("Kafka failed");
      batch.emplace_back(std::string(static_cast<char*>(record->key), record->key_len),
                         std::string(static_cast<char*>(record->payload), record->len));
      ids += (ids.empty() ? "{" : ",") + batch.back().first;
      rd_kafka_message_destroy(record);
    }
    if (batch.empty()) continue;
    run_sql(database, "BEGIN");
    const auto noted = run_sql(database,
                               "INSERT INTO outrider.processed_events SELECT unnest($1::text[]), "
                               "$2 ON CONFLICT DO NOTHING RETURNING event_id",
                               {ids + "}", options.consumer});
    std::set<std::string> fresh;
    for (int i = 0; i < PQntuples(noted.get()); ++i) fresh.insert(PQgetvalue(noted.get(), i, 0));
    for (const auto& [id, payload] : batch) {
      if (fresh.erase(id) > 0) effects.handle(database, id, payload);
    }
    run_sql(database, "COMMIT");
  }
  effects.report();
  rd_kafka_topic_partition_list_destroy(topics);
  rd_kafka_destroy(kafka);
}

}  // namespace

int main(int count, char** arguments) {
  const std::vector<std::string> words(arguments, arguments + count);
  const std::size_t events = std::stoul(words.at(3));
  PGconn* database = PQconnectdb(words.at(4).c_str());
  outrider::InboxOptions options;
#ifndef RELEASED
  options.batch_events_max = kBatch;
  if (words[1] == "write") write_events(words[2], events, std::stoul(words.at(5)), database);
#endif
  if (words[1] == "consume") {
    options.dsn = words[4];
    options.consumer = words.at(7);
    options.topics = {words[6]};
    options.kafka = {
        {"bootstrap.servers", words[5]}, {"group.id", words[7]}, {"auto.offset.reset", "earliest"}};
    words[2] == "bare" ? run_bare_loop(options, events, database) : run_inbox(options, events);
  }
  PQfinish(database);
}
