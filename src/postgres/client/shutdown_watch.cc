#include "postgres/client/shutdown_watch.h"

#include <fmt/core.h>

#include <chrono>
#include <utility>

#include "postgres/client/connection_share.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kShutdownProbeInterval{10};
/// A login that fails for another reason, such as a changed password, should not fill the logs.
constexpr std::chrono::minutes kShutdownProbePause{5};
constexpr char kCannotConnectNow[] = "57P03";

/// A snapshot or a recovery is not listed, so that it may finish like any other client.
constexpr char kIsRelaySessionSql[] =
    "a.application_name IN ('outrider_control', 'outrider_dead_letters', 'outrider_checkpoints', "
    "'outrider_cleanup', 'outrider_receipts', 'outrider_reconcile', 'outrider_probe', "
    "'outrider_polling', 'outrider_locks')";

}  // namespace

std::string ShutdownWatch::ask() const {
  if (!may_ask_) return ", false AS only_relays";
  return fmt::format(
      R"(,
  NOT EXISTS (
    SELECT {sessions}
      AND NOT {is_relay}) AS only_relays)",
      fmt::arg("sessions", kClientSessionsSql), fmt::arg("is_relay", kIsRelaySessionSql));
}

void ShutdownWatch::take(const Answer& answer, Now asked) {
  if (answer.error && answer.error->sqlstate == "42501") may_ask_ = false;
  if (answer.error || answer.rows.rows.empty() || !answer.rows.is_true(0, "only_relays")) {
    next_probe_.reset();
  } else if (!next_probe_) {
    next_probe_ = asked.mono + kShutdownProbeInterval;
  }
}

// Any role may end its own sessions. The session that runs the statement has to be the last.
// Another poller that has locked a batch leaves by itself when it has marked the rows.
std::optional<std::string> ShutdownWatch::next_statement() {
  if (!std::exchange(is_shutting_down_, false)) return std::nullopt;
  note_({LogLevel::info,
         "PostgreSQL is shutting down and waits only for relays, so this one disconnects; the "
         "database keeps the events that are not sent yet",
         {}});
  return fmt::format(
      R"(SELECT pg_catalog.pg_terminate_backend(a.pid)
FROM pg_catalog.pg_stat_get_activity(NULL) a
WHERE {is_relay}
  AND pg_catalog.pg_get_userbyid(a.usesysid) = session_user
  AND (a.application_name <> 'outrider_polling' OR a.backend_xid IS NULL)
ORDER BY a.pid = pg_catalog.pg_backend_pid())",
      fmt::arg("is_relay", kIsRelaySessionSql));
}

void ShutdownWatch::connection_lost() {
  probe_.close();
  next_probe_.reset();
  may_ask_ = true;
  is_shutting_down_ = false;
}

void ShutdownWatch::drive(Now now) {
  if (probe_.closed()) {
    if (!next_probe_ || now.mono < *next_probe_) return;
    next_probe_ = now.mono + kShutdownProbeInterval;
  }
  if (const Result<> polled = probe_.poll(now); !polled) on_failed_login(polled.error(), now);
  if (probe_.idle()) probe_.close();
}

void ShutdownWatch::on_failed_login(const Error& error, Now now) {
  if (!next_probe_) return;
  is_shutting_down_ = error.code == kCannotConnectNow;
  if (!is_shutting_down_) next_probe_ = now.mono + kShutdownProbePause;
}

std::optional<MonoTime> ShutdownWatch::deadline() const {
  return probe_.closed() ? next_probe_ : probe_.deadline();
}

}  // namespace outrider
