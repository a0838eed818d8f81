#include "postgres/client/side_connection.h"

#include <random>

namespace outrider {
namespace {

/// What a session's commits wait for.
enum class SideCommits : std::uint8_t { as_role, local, durable };

struct SidePolicy {
  const char* name = "";
  std::chrono::milliseconds statement_timeout{0};
  /// Nothing: source.lock_timeout_ms.
  std::optional<std::chrono::milliseconds> lock_timeout = std::nullopt;
  SideCommits commits = SideCommits::as_role;
  bool gives_way = false;
};

SidePolicy side_policy(SideConnection::Purpose purpose, const SourceConfig& source) {
  using namespace std::chrono_literals;
  using Purpose = SideConnection::Purpose;
  switch (purpose) {
    case Purpose::control:
      return {.name = "control", .statement_timeout = 1min + source.lock_timeout_ms * 1ms};
    case Purpose::claim:
      return {.name = "reconnect", .statement_timeout = 1min};
    case Purpose::probe:
      return {.name = "probe"};
    case Purpose::pause:  // A failover has to keep the pause.
      return {.name = "pause", .statement_timeout = 20s, .commits = SideCommits::durable};
    case Purpose::request:
      return {.name = "request", .statement_timeout = 20s};
    case Purpose::checkpoints:
      return {.name = "checkpoints",
              .statement_timeout = 30s,
              .lock_timeout = 10s,
              .commits = SideCommits::durable};
    case Purpose::dead_letters:
      return {.name = "dead_letters",
              .statement_timeout = 1min,
              .lock_timeout = 10s,
              .commits = SideCommits::durable};
    case Purpose::receipts:  // A longer lock is shown as the reason why nothing is confirmed.
      return {.name = "receipts",
              .statement_timeout = 30s,
              .lock_timeout = 2s,
              .commits = SideCommits::local};
    case Purpose::reconcile:  // It gives up before deadlock_timeout, and so ends no migration.
      return {.name = "reconcile",
              .statement_timeout = 1h,
              .lock_timeout = 100ms,
              .commits = SideCommits::local,
              .gives_way = true};
    case Purpose::recovery:
      return {.name = "recovery",
              .statement_timeout = 30min,
              .commits = SideCommits::local,
              .gives_way = true};
    case Purpose::cleanup:
      return {.name = "cleanup", .statement_timeout = 10min, .lock_timeout = 1s, .gives_way = true};
    case Purpose::polling:
      return {.name = "polling", .statement_timeout = 1min};
    case Purpose::first_snapshot:
      return {.name = "snapshot", .statement_timeout = 5min};
    case Purpose::snapshot:  // One statement sorts all the rows that are left.
      return {.name = "snapshot", .statement_timeout = 1h, .gives_way = true};
    case Purpose::trace:  // Each search brings its own timeout.
      return {.name = "trace"};
    case Purpose::verify:  // One statement counts the rows of a whole table.
      return {.name = "verify", .statement_timeout = 30min};
  }
  return {};
}

}  // namespace

ConnectionOptions SideConnection::options_for(Purpose purpose, const SourceConfig& source,
                                              const DsnProvider& dsn) {
  const SidePolicy policy = side_policy(purpose, source);
  ConnectionOptions options =
      source_connection(source, dsn, std::string("outrider_") + policy.name);
  options.pin_settings = purpose != Purpose::probe;
  options.statement_timeout = policy.statement_timeout;
  options.lock_timeout = policy.lock_timeout.value_or(options.lock_timeout);
  options.local_writes = policy.commits == SideCommits::local;
  options.durable_writes = policy.commits == SideCommits::durable;
  options.gives_way = policy.gives_way;
  options.retry_first = std::chrono::milliseconds(source.reconnect_first_ms);
  options.retry_max = std::chrono::milliseconds(source.reconnect_max_ms);
  return options;
}

SideConnection::SideConnection(EventLoop& loop, const ConnectionOptions& options,
                               const Connector& connector)
    : SqlRunner(connector(loop, options),
                Backoff(options.retry_first, options.retry_max, std::random_device{}())),
      timeout_(options.statement_timeout) {}

void SideConnection::follow_stream(Now now) {
  close();
  retry_at(now.mono);
}

bool SideConnection::note_failure(Error error, Now now) {
  close();
  back_off(now);
  const bool is_news = describe(error) != describe(trouble_);
  trouble_ = std::move(error);
  return is_news;
}

bool SideConnection::note_success() {
  reset_backoff();
  return std::exchange(trouble_, {}).has_value();
}

}  // namespace outrider
