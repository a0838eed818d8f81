// What a session or a transaction is set to, so that values have one text everywhere.
#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "postgres/client/connection.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kHoldMaxLeast{10'000};
constexpr std::chrono::milliseconds kHoldMaxMost{60'000};
/// A client that runs reports its own timeout first. The server's is for one that is frozen.
constexpr std::chrono::milliseconds kServerTimeoutMargin{5'000};

/// A durable write has none: a cancelled wait for a standby would pass for a successful commit.
std::chrono::milliseconds server_statement_timeout(const ConnectionOptions& options) {
  if (options.durable_writes || options.statement_timeout.count() == 0) return {};
  return options.statement_timeout + kServerTimeoutMargin;
}

struct SessionSetting {
  const char* name;
  std::string value;
  /// No event's text or safety depends on it, so a session goes on if the server refuses it.
  bool is_convenience = false;
};

constexpr bool kConvenience = true;

std::vector<SessionSetting> settings_of(const ConnectionOptions& options,
                                        const SettingNames& left_out = {}) {
  std::vector<SessionSetting> settings = {
      {"datestyle", "ISO, MDY"},
      {"intervalstyle", "postgres"},
      {"timezone", "UTC"},
      {"extra_float_digits", "3"},  // Shortest exact since 12; before that enough to round-trip.
      {"bytea_output", "hex"},
      {"lc_monetary", "C"},
      {"quote_all_identifiers", "off"},  // Changes how regclass and its kin are printed.
      {"search_path", "pg_catalog"},     // So does this.
      {"standard_conforming_strings", "on"},
      // A walsender names its consistent point only at this level.
      {"client_min_messages", options.replication ? "log" : "warning", !options.replication},
      // Compiling a query of the catalog takes far longer than running it.
      {"jit", "off", kConvenience},
      {"default_transaction_isolation", "read committed"},
      {"statement_timeout", std::to_string(server_statement_timeout(options).count())},
      {"transaction_timeout", "0", kConvenience},
      {"idle_in_transaction_session_timeout", std::to_string(options.hold_max.count())},
      {"idle_session_timeout", "0", kConvenience},
      {"lock_timeout", std::to_string(options.lock_timeout.count())},
      // A backend that waits for a lock notices that its client is gone, so that a slot half made
      // by a killed relay does not come to life later.
      {kClientCheckSetting, "1000", kConvenience},
  };
  // No timeout of PostgreSQL applies while a backend waits to write, so the kernel has to end that.
  // A walsender waits so under ordinary backpressure.
  if (options.hold_max.count() > 0 && !options.replication) {
    settings.push_back(
        {"tcp_user_timeout", std::to_string(options.hold_max.count()), kConvenience});
  }
  if (options.durable_writes) {
    settings.push_back({"synchronous_commit", "on"});
  }
  if (options.local_writes) {
    settings.push_back({"synchronous_commit", "local"});
    settings.push_back({"default_transaction_read_only", "off", kConvenience});
  }
  if (options.replication && options.wal_sender_timeout.count() > 0) {
    settings.push_back({"wal_sender_timeout", std::to_string(options.wal_sender_timeout.count())});
  }
  if (options.replication && options.decoding_work_mem_mb > 0) {
    settings.push_back({"logical_decoding_work_mem",
                        fmt::format("{}MB", options.decoding_work_mem_mb), kConvenience});
  }
  std::erase_if(settings, [&](const SessionSetting& each) { return left_out.contains(each.name); });
  return settings;
}

}  // namespace

ConnectionOptions source_connection(const SourceConfig& source, const DsnProvider& dsn,
                                    std::string application_name) {
  using std::chrono::milliseconds;
  ConnectionOptions options;
  options.dsn = dsn;
  options.application_name = std::move(application_name);
  options.connect_timeout = milliseconds(source.connect_timeout_ms);
  options.dead_after = milliseconds(2 * source.silence_probe_ms);
  options.lock_timeout = milliseconds(source.lock_timeout_ms);
  // A relay that has been silent for this long has also lost its slot.
  const milliseconds silence(2 * source.wal_sender_timeout_ms);
  options.hold_max =
      silence.count() > 0 ? std::clamp(silence, kHoldMaxLeast, kHoldMaxMost) : kHoldMaxMost;
  return options;
}

SettingNames convenient_settings(const ConnectionOptions& options) {
  SettingNames names;
  for (const SessionSetting& setting : settings_of(options)) {
    if (setting.is_convenience) names.insert(setting.name);
  }
  return names;
}

// As SELECT, not SET: one statement is all that a walsender before 15 takes, and a setting that
// this version does not have drops out of the join instead of failing.
std::string pin_settings_sql(const ConnectionOptions& options, const SettingNames& left_out,
                             int pid_at_login) {
  // A pooler makes up the process id that it names at login. It never shares a walsender, but may
  // ignore the request for one.
  const std::string own_process = options.replication
                                      ? "IN (SELECT pid FROM pg_catalog.pg_stat_replication)"
                                      : fmt::format("= {}", pid_at_login);
  const auto row = [](const SessionSetting& setting) {
    return fmt::format("('{}', '{}')", setting.name, setting.value);
  };
  return fmt::format(
      R"(SELECT v.name, p.is_own, p.pid, pg_catalog.set_config(s.name, v.value, NOT p.is_own)
FROM (VALUES {settings}) AS v(name, value)
JOIN pg_catalog.pg_settings s ON pg_catalog.lower(s.name) = v.name
CROSS JOIN (SELECT pid, pid {own_process} AS is_own FROM pg_catalog.pg_backend_pid() pid) p
WHERE s.context = 'user')",
      fmt::arg("settings", join(settings_of(options, left_out), ", ", row)),
      fmt::arg("own_process", own_process));
}

PinnedSettings take_pinned_settings(const ConnectionOptions& options, const QueryResult& rows) {
  PinnedSettings pinned;
  pinned.is_pooled = rows.rows.empty() || !rows.is_true(0, "is_own");
  if (!pinned.is_pooled) pinned.pid = static_cast<int>(rows.number(0, "pid").value_or(0));
  pinned.missing = convenient_settings(options);
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    pinned.missing.erase(rows.text(row, "name"));
  }
  return pinned;
}

// Comes with each transaction, so it does without the join.
std::string local_settings_sql(const ConnectionOptions& options, const SettingNames& missing) {
  return "SELECT " + join(settings_of(options, missing), ", ", [](const SessionSetting& setting) {
           return fmt::format("pg_catalog.set_config('{}', '{}', true)", setting.name,
                              setting.value);
         });
}

std::string set_local_sql(const ConnectionOptions& options, const SettingNames& missing) {
  std::string sql;
  for (const SessionSetting& setting : settings_of(options, missing)) {
    sql += fmt::format("SET LOCAL {} = '{}'; ", setting.name, setting.value);
  }
  return sql;
}

}  // namespace outrider
