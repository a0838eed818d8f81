// Commands of the replication connection, what is asked about it, and the name our walsender
// carries.
#include "base/text.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/preflight.h"

namespace outrider {

namespace {

constexpr std::size_t kNameBytesMax = 63;  // NAMEDATALEN - 1: the server cuts what is longer.
constexpr int kOptionListServer = 150000;

}  // namespace

std::string start_replication_sql(const std::string& slot, Lsn from, const StartPlan& plan) {
  const auto text = [](const auto& option) {
    return quote_always(option.first) + " " + quote_replication_literal(option.second);
  };
  return "START_REPLICATION SLOT " + quote_always(slot) + " LOGICAL " + from.to_string() + " (" +
         join(plan.plugin_options, ", ", text) + ")";
}

std::string create_slot_sql(const std::string& slot, const StartPlan& plan, bool temporary,
                            bool export_snapshot) {
  std::string options = export_snapshot ? " EXPORT_SNAPSHOT" : " NOEXPORT_SNAPSHOT";
  if (plan.server_version_num >= kOptionListServer) {
    options = std::string(" (SNAPSHOT ") + (export_snapshot ? "'export'" : "'nothing'") +
              (plan.failover && !temporary ? ", FAILOVER true)" : ")");
  }
  return "CREATE_REPLICATION_SLOT " + quote_always(slot) + (temporary ? " TEMPORARY" : "") +
         " LOGICAL " + quote_always(to_string(plan.plugin)) + options;
}

std::string blockers_sql(int pid) {
  return "SELECT a.pid, a.usename, a.application_name, a.state, a.xact_start "
         "FROM pg_catalog.pg_stat_activity a WHERE a.pid = ANY (pg_catalog.pg_blocking_pids(" +
         std::to_string(pid) + "))";
}

std::string holder_sql(const std::string& slot, std::int64_t evict_after_ms) {
  std::string columns =
      "s.active, s.active_pid, a.application_name, a.usename, a.client_addr, r.reply_time, "
      "a.wait_event, s.confirmed_flush_lsn IS NULL AS unfinished";
  std::string from =
      "pg_catalog.pg_replication_slots s LEFT JOIN pg_catalog.pg_stat_activity a ON a.pid = "
      "s.active_pid LEFT JOIN pg_catalog.pg_stat_replication r ON r.pid = s.active_pid";
  if (evict_after_ms != 0) {
    columns += ", h.silent_ms, CASE WHEN h.silent_ms >= " + std::to_string(evict_after_ms) +
               " THEN pg_catalog.pg_terminate_backend(s.active_pid) END AS evicted";
    from +=
        ", LATERAL (SELECT (EXTRACT(EPOCH FROM pg_catalog.clock_timestamp() - r.reply_time) * "
        "1000)::bigint AS silent_ms) h";
  }
  return "SELECT " + columns + " FROM " + from + " WHERE s.slot_name = " + quote_literal(slot);
}

std::string walsender_application_name(const std::string& slot) {
  return ("outrider_" + slot).substr(0, kNameBytesMax);
}

}  // namespace outrider
