#include "bench/writers.h"

#include <libpq-fe.h>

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
  const std::string insert = "INSERT INTO " + load_.table +
                             " (aggregatetype, aggregateid, type, payload)"
                             " VALUES ('order', $1, $2, $3)";
  check(connection, PQprepare(connection, "insert", insert.c_str(), 3, nullptr));
  for (std::uint64_t i = writer; i < load_.count; i += load_.writers) {
    const std::uint64_t number = load_.first + i;
    const std::string key = "key-" + std::to_string(number % load_.keys);
    const std::string payload = make_payload(number, load_.payload_bytes);
    const std::array<const char*, 3> values = {key.c_str(), kEventTypes[number % 3],
                                               payload.c_str()};
    const std::int64_t due =
        began_ns_ + static_cast<std::int64_t>(static_cast<double>(i) * kNsPerSecond /
                                              static_cast<double>(load_.rate));
    if (const std::int64_t early = due - now_ns(); early > 0) {
      std::this_thread::sleep_for(std::chrono::nanoseconds(early));
    }
    check(connection, PQexecPrepared(connection, "insert", 3, values.data(), nullptr, nullptr, 0));
    committed_[i] = now_ns();
  }
  PQfinish(connection);
}

}  // namespace outrider::bench
