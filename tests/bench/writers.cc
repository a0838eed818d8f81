#include "bench/writers.h"

#include <libpq-fe.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>

#include "bench/payload.h"

namespace outrider::bench {

namespace {

constexpr std::array<const char*, 3> kEventTypes = {"OrderPlaced", "OrderPaid", "OrderShipped"};
constexpr std::int64_t kNsPerSecond = 1'000'000'000;

void check(PGconn* connection, PGresult* result) {
  const ExecStatusType status = PQresultStatus(result);
  if (status != PGRES_COMMAND_OK) {
    std::fprintf(stderr, "writer: %s\n", PQerrorMessage(connection));
    std::exit(1);
  }
  PQclear(result);
}

/// When the event with that index is to be written, counted from the first.
std::int64_t due_ns(const Load& load, std::uint64_t index) {
  const auto seconds = [](std::uint64_t events, std::uint64_t rate) {
    return static_cast<double>(events) / static_cast<double>(rate);
  };
  const std::uint64_t slow = std::min(index, load.lead_in);
  return static_cast<std::int64_t>(
      (seconds(slow, load.lead_in_rate) + seconds(index - slow, load.rate)) * kNsPerSecond);
}

}  // namespace

std::int64_t now_ns() {
  return std::chrono::duration_cast<std::chrono::nanoseconds>(
             std::chrono::steady_clock::now().time_since_epoch())
      .count();
}

Writers::Writers(const Load& load) : load_(load), committed_(load.count) {}

void Writers::start() {
  running_ = load_.writers;
  // Every writer is connected by then.
  began_ns_ = now_ns() + kNsPerSecond / 5;
  for (std::uint64_t writer = 0; writer < load_.writers; ++writer) {
    threads_.emplace_back([this, writer] {
      write(writer);
      --running_;
    });
  }
}

void Writers::join() {
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

void Writers::write(std::uint64_t writer) {
  PGconn* connection = PQconnectdb(load_.dsn.c_str());
  const std::uint64_t rows = load_.transaction_rows;
  const int parameters = static_cast<int>(3 * rows);
  std::string insert = "INSERT INTO " + load_.table +
                       " (aggregate_type, aggregate_id, event_type, payload) VALUES ";
  for (int at = 1; at < parameters; at += 3) {
    insert += std::string(at == 1 ? "" : ", ") + "('order', $" + std::to_string(at) + ", $" +
              std::to_string(at + 1) + ", $" + std::to_string(at + 2) + ")";
  }
  check(connection, PQprepare(connection, "insert", insert.c_str(), parameters, nullptr));
  for (std::uint64_t i = writer * rows; i < load_.count; i += load_.writers * rows) {
    std::vector<std::string> texts;
    for (std::uint64_t number = load_.first + i; number < load_.first + i + rows; ++number) {
      texts.push_back("key-" + std::to_string(number % load_.keys));
      texts.emplace_back(kEventTypes[number % 3]);
      texts.push_back(make_payload(number, load_.payload_bytes));
    }
    std::vector<const char*> values;
    for (const std::string& text : texts) values.push_back(text.c_str());
    const std::int64_t due = began_ns_ + due_ns(load_, i);
    if (const std::int64_t early = due - now_ns(); early > 0) {
      std::this_thread::sleep_for(std::chrono::nanoseconds(early));
    }
    check(connection,
          PQexecPrepared(connection, "insert", parameters, values.data(), nullptr, nullptr, 0));
    std::fill_n(&committed_[i], rows, now_ns());
  }
  PQfinish(connection);
}

}  // namespace outrider::bench
