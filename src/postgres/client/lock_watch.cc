#include "postgres/client/lock_watch.h"

#include <fmt/core.h>

#include <cstdio>
#include <utility>
#include <vector>

#include "base/loop/shown_wait.h"
#include "base/text.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kBlockerLookInterval{2};
constexpr std::chrono::seconds kBlockerLookTimeout{10};
constexpr std::size_t kBlockersNamedMax = 5;

ConnectionOptions watch_options(ConnectionOptions options) {
  options.replication = false;
  options.pin_settings = true;
  options.on_lock_wait = nullptr;
  options.gives_way = false;
  return options;
}

/// Picks the watched backend from pg_stat_activity, whose alias is w.
std::string watched_backend_sql(std::optional<int> pid) {
  if (pid) return fmt::format("w.pid = {}", *pid);
  return R"(w.usename = session_user
  AND w.datname = current_database()
  AND w.application_name = current_setting('application_name'))";
}

// Returns the query for the sessions that block the watched backend. Any role can read their user,
// application and xid, but the transaction's age needs pg_read_all_stats. A prepared transaction
// appears as pid 0, and autovacuum has no user.
std::string lock_holders_sql(std::optional<int> pid) {
  return fmt::format(
      R"(SELECT DISTINCT b.pid,
  quote_ident(a.usename) AS role,
  a.application_name, a.backend_xid,
  floor(extract(epoch FROM now() - a.xact_start)) AS seconds,
  a.pid IS NOT NULL AND a.usesysid IS NULL AS autovacuum
FROM pg_stat_activity w
CROSS JOIN LATERAL unnest(pg_blocking_pids(w.pid)) b(pid)
LEFT JOIN pg_stat_activity a ON a.pid = b.pid
WHERE w.wait_event_type = 'Lock' AND {watched}
ORDER BY seconds DESC NULLS LAST, b.pid)",
      fmt::arg("watched", watched_backend_sql(pid)));
}

std::string lock_holder_text(const QueryResult& rows, std::size_t row) {
  const std::string pid = rows.text(row, "pid");
  if (pid == "0") return "a prepared transaction (see pg_prepared_xacts)";
  std::vector<std::string> facts;
  const auto add = [&](const char* column, fmt::format_string<const std::string&> form) {
    const std::string value = rows.text(row, column);
    if (!value.empty()) facts.push_back(fmt::format(form, value));
  };
  if (rows.is_true(row, "autovacuum")) facts.emplace_back("autovacuum");
  add("role", "role {}");
  add("application_name", "application \"{}\"");
  add("backend_xid", "transaction {}");
  add("seconds", "open for {} s");
  return facts.empty() ? "process " + pid : fmt::format("process {} ({})", pid, join(facts, ", "));
}

}  // namespace

std::string blocks_others_sql(Held held, std::string_view pid) {
  return fmt::format(
      R"(EXISTS (
  SELECT FROM pg_catalog.pg_locks l
  WHERE CASE
    WHEN NOT l.granted AND l.locktype = '{lock_type}'
      THEN {pid} = ANY (pg_catalog.pg_blocking_pids(l.pid))
  END))",
      fmt::arg("lock_type", held == Held::table ? "relation" : "virtualxid"), fmt::arg("pid", pid));
}

LockWatch::LockWatch(EventLoop& loop, const ConnectionOptions& watched)
    : tell_(watched.on_lock_wait),
      gives_way_(watched.gives_way),
      runner_(libpq_connector(loop, watch_options(watched))) {}

void LockWatch::begin(std::optional<int> pid, MonoTime first_look) {
  pid_ = pid;
  next_look_ = first_look;
  if (first_look > looked_at_ + kBlockerLookTimeout) runner_.close();  // It is seldom needed.
  if (!runner_.closed()) runner_.connection().wake();
}

// drive() is not called between statements, so the monitoring connection's socket must stop waking
// the event loop.
std::string LockWatch::end() {
  next_look_.reset();
  is_in_the_way_ = false;
  runner_.cancel();
  if (runner_.connection().state() == SqlConnection::State::connecting) runner_.close();
  runner_.connection().rest();
  return std::exchange(holders_, {});
}

void LockWatch::close() {
  end();
  runner_.close();
}

void LockWatch::drive(Now now) {
  if (next_look_ && !advance(now)) next_look_ = now.mono + kBlockerLookTimeout;
}

Result<> LockWatch::advance(Now now) {
  const bool due = now.mono >= *next_look_;
  if (runner_.closed() && !due) return {};
  OUTRIDER_TRY(runner_.drive(now));
  if (!due || !runner_.idle()) return {};
  looked_at_ = now.mono;
  next_look_ = now.mono + kBlockerLookInterval;
  return runner_.submit(lock_holders_sql(pid_), now, kBlockerLookTimeout,
                        [this](const Answer& answer, Now at) -> Result<> {
                          if (answer.error) return {};
                          if (answer.rows.rows.empty()) return ask_for_waiters(at);
                          take(answer.rows);
                          return {};
                        });
}

Result<> LockWatch::ask_for_waiters(Now now) {
  if (!gives_way_) return {};
  // Without that check the server would go on with the statement after its socket is closed.
  const bool cancels = runner_.connection().missing_settings().contains(kClientCheckSetting);
  const std::string sql =
      fmt::format("SELECT {} FROM pg_stat_activity w WHERE {} AND {}",
                  cancels ? "pg_cancel_backend(w.pid)" : "w.pid", watched_backend_sql(pid_),
                  blocks_others_sql(Held::table, "w.pid"));
  return runner_.submit(sql, now, kBlockerLookTimeout, [this](const Answer& answer, Now) {
    is_in_the_way_ = !answer.error && !answer.rows.rows.empty();
    return Result<>();
  });
}

void LockWatch::take(const QueryResult& rows) {
  if (!tell_) return;
  LockWait wait;
  std::vector<std::string> holders;
  std::string which;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    wait.autovacuum = wait.autovacuum || rows.is_true(row, "autovacuum");
    if (row >= kBlockersNamedMax) continue;
    holders.push_back(lock_holder_text(rows, row));
    which += fmt::format("{}/{} ", rows.text(row, "pid"), rows.text(row, "backend_xid"));
  }
  if (rows.rows.size() > holders.size()) {
    holders.push_back(fmt::format("and {} more", rows.rows.size() - holders.size()));
  }
  wait.holders = holders_ = join(holders, ", ");
  wait.repeated = std::exchange(told_, which) == which;
  tell_(wait);
}

std::optional<MonoTime> LockWatch::deadline() const {
  if (!next_look_ || runner_.closed() || runner_.idle()) return next_look_;
  return runner_.deadline();
}

OnLockWait noted_lock_waits(std::string who, NoteSink note) {
  return [who = std::move(who), note = std::move(note)](const LockWait& wait) {
    note({wait.repeated ? LogLevel::debug : LogLevel::warn,
          fmt::format("{} waits for a lock of {}", who, wait.holders),
          {},
          ErrorCause::lock});
  };
}

void print_lock_wait(const LockWait& wait) {
  if (wait.repeated) return;
  std::fflush(stdout);
  ShownWait::print(fmt::format("outrider: waiting for {} to end its transaction\n", wait.holders));
}

}  // namespace outrider
