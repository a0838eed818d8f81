#include "commands/doctor/server_capacity.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "base/text.h"
#include "commands/shared/database/admin_session.h"
#include "config/secrets.h"
#include "postgres/client/connection_share.h"
#include "postgres/receipts/receipt_registry.h"
#include "service/pipeline/connection_needs.h"

namespace outrider {
namespace {

/// Another pipeline's dead server should not hold up the report for long.
constexpr std::chrono::seconds kCapacityConnectTimeout{3};

// A standby or a restored copy has the system identifier of its origin, but limits of its own. So
// the start time, in microseconds, identifies the server. No limit of a role or a database applies
// to a superuser.
std::string capacity_sql() {
  return fmt::format(
      R"(WITH others AS (SELECT a.datid, a.usesysid {sessions} AND NOT {is_ours})
SELECT pg_postmaster_start_time() || ' ' || current_setting('port') AS server,
  current_setting('max_connections') AS max_connections,
  {usable} AS server_limit,
  (SELECT count(*) FROM others) AS server_others,
  d.datname AS database,
  CASE WHEN r.rolsuper THEN -1 ELSE d.datconnlimit END AS database_limit,
  (SELECT count(*) FROM others WHERE datid = d.oid) AS database_others,
  r.rolname AS role,
  CASE WHEN r.rolsuper THEN -1 ELSE r.rolconnlimit END AS role_limit,
  (SELECT count(*) FROM others WHERE usesysid = r.oid) AS role_others,
  (SELECT string_agg(slot_name, ' ')
    FROM pg_replication_slots
    WHERE plugin IS DISTINCT FROM 'pgrepack') AS present_slots,
  (SELECT string_agg(slot_name, ' ')
    FROM pg_replication_slots
    WHERE active_pid IN (SELECT pid FROM pg_stat_replication)) AS active_slots,
  (SELECT count(*)
    FROM pg_stat_replication
    WHERE application_name IS DISTINCT FROM 'outrider_doctor') AS senders,
  {may_keep_receipts} AS may_keep_receipts
FROM pg_database d, pg_roles r
WHERE d.datname = current_database() AND r.rolname = session_user)",
      fmt::arg("sessions", kClientSessionsSql), fmt::arg("is_ours", kIsOurSessionSql),
      fmt::arg("usable", kUsableConnectionsSql),
      fmt::arg("may_keep_receipts", receipts_usable_sql()));
}

std::set<std::string> slot_names_in(const std::string& list) {
  std::set<std::string> names;
  for (const std::string_view name : split_at(list, ' ')) {
    if (!name.empty()) names.emplace(name);
  }
  return names;
}

/// What one DSN has answered.
struct CapacityAnswer {
  QueryResult row;
  bool is_pooled = false;

  std::int64_t number(const std::string& column) const { return row.number(0, column).value_or(0); }
};

class CapacitySurveyor {
 public:
  void add(const PipelineConfig& pipeline);
  CapacitySurvey take() { return std::move(survey_); }

 private:
  const CapacityAnswer* ask(const SecretText& dsn);
  void add_need(const PipelineConfig& pipeline, const ConnectionNeed& need,
                const CapacityAnswer& answer);

  std::map<std::string, std::optional<CapacityAnswer>> by_conninfo_;
  CapacitySurvey survey_;
};

const CapacityAnswer* CapacitySurveyor::ask(const SecretText& dsn) {
  const Result<std::string> conninfo = resolve_conninfo(dsn);
  if (!conninfo) return nullptr;
  const auto [entry, is_new] = by_conninfo_.try_emplace(*conninfo);
  std::optional<CapacityAnswer>& answer = entry->second;
  if (!is_new) return answer ? &*answer : nullptr;
  const auto session = SqlSession::open(*conninfo, {.application_name = "outrider_doctor",
                                                    .connect_timeout = kCapacityConnectTimeout});
  if (!session) return nullptr;
  Result<QueryResult> row = (*session)->query(capacity_sql());
  if (!row || row->rows.empty()) return nullptr;
  return &answer.emplace(CapacityAnswer{std::move(*row), (*session)->pooled()});
}

void CapacitySurveyor::add(const PipelineConfig& pipeline) {
  const CapacityAnswer* source = ask(pipeline.source.dsn);
  const bool may_keep_receipts = source != nullptr && source->row.is_true(0, "may_keep_receipts");
  for (const ConnectionNeed& need : connection_needs(pipeline, may_keep_receipts)) {
    if (const CapacityAnswer* answer = ask(*need.dsn)) {
      add_need(pipeline, need, *answer);
    } else {
      survey_.unreached.insert(pipeline.name);
    }
  }
}

void CapacitySurveyor::add_need(const PipelineConfig& pipeline, const ConnectionNeed& need,
                                const CapacityAnswer& answer) {
  ServerCapacity& server = survey_.servers[answer.row.text(0, "server")];
  server.max_connections = answer.number("max_connections");
  server.present_slots = slot_names_in(answer.row.text(0, "present_slots"));
  server.active_slots = slot_names_in(answer.row.text(0, "active_slots"));
  server.senders = answer.number("senders");
  if (need.dsn == &pipeline.source.dsn) server.sources.insert(pipeline.name);
  if (need.streams) server.wanted_slots.insert(pipeline.source.slot);
  if (answer.is_pooled) {
    survey_.pooled.insert(pipeline.name);
    return;
  }
  const auto charge = [&](ConnectionBudget& budget, const std::string& scope, int senders) {
    budget.limit = answer.number(scope + "_limit");
    budget.of_others = answer.number(scope + "_others");
    budget.lasting += need.lasting;
    budget.passing += need.passing + senders;
    budget.pipelines.insert(pipeline.name);
  };
  charge(server.connections, "server", 0);
  // Whether these limits count a WAL sender depends on the server's release.
  const int senders = need.streams ? 1 : 0;
  if (answer.number("database_limit") >= 0) {
    charge(server.by_database[answer.row.text(0, "database")], "database", senders);
  }
  if (answer.number("role_limit") >= 0) {
    charge(server.by_role[answer.row.text(0, "role")], "role", senders);
  }
}

std::int64_t count_absent(const std::set<std::string>& wanted, const std::set<std::string>& from) {
  return std::ranges::count_if(wanted, [&from](const auto& name) { return !from.contains(name); });
}

}  // namespace

std::int64_t ServerCapacity::slots_needed() const {
  return std::ssize(present_slots) + count_absent(wanted_slots, present_slots);
}

std::int64_t ServerCapacity::senders_needed() const {
  return senders + count_absent(wanted_slots, active_slots);
}

const ServerCapacity* CapacitySurvey::source_of(const std::string& pipeline) const {
  for (const auto& [identity, server] : servers) {
    if (server.sources.contains(pipeline)) return &server;
  }
  return nullptr;
}

CapacitySurvey survey_capacity(const std::vector<PipelineConfig>& pipelines) {
  CapacitySurveyor surveyor;
  for (const PipelineConfig& pipeline : pipelines) surveyor.add(pipeline);
  unblock_signals();
  return surveyor.take();
}

}  // namespace outrider
