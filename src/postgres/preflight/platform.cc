#include "postgres/preflight/platform.h"

#include <algorithm>

#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

std::string edit_config(const ServerFacts& facts) {
  const std::string scope = facts.cluster_name.empty() ? "" : " " + shell_word(facts.cluster_name);
  return "patronictl edit-config" + scope + " --force";
}

/// Returns "<setting> to <value>" for a hint. For wal_level on RDS and Cloud SQL, it names the
/// service's own parameter instead, such as rds.logical_replication.
std::string service_setting(Platform platform, const ServerSetting& change) {
  if (change.name == "wal_level" && platform == Platform::rds) {
    return "rds.logical_replication to 1";
  }
  if (change.name == "wal_level" && platform == Platform::cloud_sql) {
    return "cloudsql.logical_decoding to on";
  }
  return change.name + " to " + (change.value.empty() ? "''" : change.value);
}

}  // namespace

std::string setting_command(const ServerFacts& facts, const ServerSetting& change) {
  if (facts.platform == Platform::patroni) {
    return edit_config(facts) + " --pg " + change.name + "=" + change.value;
  }
  if (facts.platform != Platform::plain) {
    return {};
  }
  const bool number = !change.value.empty() && std::ranges::all_of(change.value, is_digit);
  return "ALTER SYSTEM SET " + change.name + " = " +
         (number ? change.value : quote_literal(change.value)) +
         (change.needs_restart ? "" : "; SELECT pg_reload_conf()");
}

Advice setting_hint(const ServerFacts& facts, const ServerSetting& change) {
  const std::string restart = change.needs_restart ? " and restart PostgreSQL" : "";
  const Advice set = Advice::words("set " + service_setting(facts.platform, change));
  switch (facts.platform) {
    case Platform::rds:
      return set + " in the parameter group" + restart;
    case Platform::cloud_sql:
      return set + " in the instance's flags" + restart;
    case Platform::azure:
      return set + " in the server parameters" + restart;
    case Platform::patroni:
      return Advice::words("run " + setting_command(facts, change) + restart);
    case Platform::plain:
      break;
  }
  return Advice::run(setting_command(facts, change)) + restart;
}

std::string grant_replication_sql(const ServerFacts& facts) {
  const std::string role = quote_identifier(facts.role);
  return facts.lends_replication ? "GRANT rds_replication TO " + role
                                 : "ALTER ROLE " + role + " REPLICATION";
}

// The database name is quoted, since patronictl parses YAML, where a bare on or 1 is not a string.
std::string patroni_keep_slot_command(const ServerFacts& facts, const std::string& slot,
                                      const std::string& plugin) {
  return edit_config(facts) + " --set " +
         shell_word("slots." + slot + "={type: logical, database: " +
                    quote_escaping(facts.database, '"') + ", plugin: " + plugin + "}");
}

std::string patroni_sync_slots_command(const ServerFacts& facts) {
  return edit_config(facts) + " --pg sync_replication_slots=on --pg hot_standby_feedback=on";
}

std::string make_failover_slot_command(const ServerFacts& facts, const std::string& slot) {
  const std::string database =
      is_alnum_or(facts.database, "_") ? facts.database : quote_escaping(facts.database, '\'');
  return "psql -d " + shell_word("dbname=" + database + " replication=database") + " -c " +
         shell_word("ALTER_REPLICATION_SLOT " + quote_identifier(slot) + " (FAILOVER true)");
}

}  // namespace outrider
