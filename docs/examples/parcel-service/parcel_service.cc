// A service that emits events, and relays them to Redis itself. It runs until SIGINT or SIGTERM.
//
// Usage: parcel_service RELAY_FILE DSN REDIS_HOST REDIS_PORT HEALTH_PORT
// Its requests are lines "DEPOT PARCEL…" on standard input.
#include <outrider/embedded.h>

#include <csignal>
#include <cstdint>
#include <exception>
#include <fstream>
#include <iostream>
#include <iterator>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "health_server.h"
#include "parcels.h"
#include "redis_streams.h"

namespace {

constexpr int kWorkers = 4;

void report(const std::string& text) { std::cerr << "parcel_service: " + text + "\n"; }

/// Stands for the service's HTTP or RPC server.
void take_requests(const std::string& dsn) {
  const std::unique_ptr<PGconn, decltype(&PQfinish)> database(PQconnectdb(dsn.c_str()), &PQfinish);
  std::ifstream requests("/dev/stdin");  // A thread that waits in std::cin can hold up the exit.
  for (std::string line; std::getline(requests, line);) {
    std::istringstream words(line);
    std::string depot;
    words >> depot;
    const std::set<std::string> parcels(std::istream_iterator<std::string>(words), {});
    try {
      if (PQtransactionStatus(database.get()) != PQTRANS_IDLE) PQreset(database.get());
      tracking::scan(database.get(), depot, parcels);
      std::cout << "ok" << std::endl;
    } catch (const outrider::SqlError& error) {
      report(error.what());
      std::cout << "failed" << std::endl;
    }
  }
}

void relay_to_redis(outrider::EmbeddedRelay& relay, const std::string& host, int port) {
  tracking::RedisStreams redis(host, port);
  relay.serve(tracking::StreamHandler(redis, report));
}

}  // namespace

int main(int count, char** arguments) try {
  if (count != 6) {
    std::cerr << "usage: parcel_service RELAY_FILE DSN REDIS_HOST REDIS_PORT HEALTH_PORT\n";
    return 64;
  }
  const std::string dsn = arguments[2], redis_host = arguments[3];
  const int redis_port = std::stoi(arguments[4]);

  std::signal(SIGPIPE, SIG_IGN);  // hiredis raises it when Redis has gone.
  sigset_t shutdown;
  sigemptyset(&shutdown);
  sigaddset(&shutdown, SIGINT);
  sigaddset(&shutdown, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &shutdown, nullptr);

  outrider::EmbeddedOptions options;
  options.config_file = arguments[1];
  // The service goes on taking requests, whose events wait in the outbox.
  options.on_failure = [](const outrider::PipelineStatus& failed) {
    report("the relay needs an operator: " + failed.reason);
  };
  outrider::EmbeddedRelay relay(options);
  tracking::HealthServer health(static_cast<std::uint16_t>(std::stoi(arguments[5])), relay);
  std::vector<std::thread> workers(kWorkers);
  for (std::thread& worker : workers) {
    worker = std::thread([&] { relay_to_redis(relay, redis_host, redis_port); });
  }
  std::thread(take_requests, dsn).detach();

  int received = 0;
  sigwait(&shutdown, &received);
  health.begin_shutdown();
  relay.stop();
  for (std::thread& worker : workers) worker.join();
  const outrider::RelayEnd end = relay.wait();
  report(end.reason);
  return end.exit_code;
} catch (const outrider::RelayError& error) {
  report(error.what());
  return error.exit_code();
} catch (const std::exception& error) {
  report(error.what());
  return 1;
}
