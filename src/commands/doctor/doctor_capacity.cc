// Doctor's check 23, and the part of checks 15 and 16 that concerns the whole file: whether a
// server has room for all pipelines that use it.
#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/text.h"
#include "commands/doctor/doctor_input.h"
#include "postgres/client/connection_share.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/platform.h"

namespace outrider {
namespace {

/// A server or a database must keep one part in so many of its connections for applications.
constexpr std::int64_t kApplicationsPart = 10;
/// An advised limit leaves room for a standby server, a backup or doctor itself.
constexpr std::int64_t kSpareSlotsOrSenders = 4;

std::string pipelines_need(std::size_t count) {
  return count == 1 ? "this pipeline needs" : fmt::format("{} pipelines of this file need", count);
}

std::int64_t at_peak(const ConnectionBudget& budget) {
  return budget.lasting + budget.passing + budget.of_others;
}

/// The lowest limit that gives no warning, with as much again for a standby relay.
std::int64_t advised_limit(const ConnectionBudget& budget) {
  return at_peak(budget) + budget.lasting;
}

/// `is_shared`: the limit also applies to the applications, unlike that of the relay's role.
Outcome judge_budget(const ConnectionBudget& budget, const std::string& whose, bool is_shared) {
  const std::string found = fmt::format(
      "{} {} lasting and up to {} passing connections, other clients have {}, and {} allows {}",
      pipelines_need(budget.pipelines.size()), budget.lasting, budget.passing, budget.of_others,
      whose, budget.limit);
  if (budget.lasting > budget.limit) return {Verdict::fail, found + ": the relay would not fit"};
  if (is_shared && (budget.limit - budget.lasting) * kApplicationsPart < budget.limit) {
    return {Verdict::fail, found + ": the relay would lock the applications out"};
  }
  if (at_peak(budget) > budget.limit) return {Verdict::warn, found + ": logins may be refused"};
  if (is_shared && is_most_of(budget.lasting, budget.limit)) {
    return {Verdict::warn, found + ": the relay would hold most of them"};
  }
  return passed(found);
}

/// Doctor's SQL is meant for the source's server, so a fix for another one is only described.
Fix fix_on(bool is_source, const std::string& sql) {
  if (is_source) return {FixKind::sql, sql, {}};
  return {FixKind::none, {}, "on the server of the dead letters or checkpoints, run " + sql};
}

/// One outcome for each limit that the pipeline's connections to this server count against.
std::vector<Outcome> judge_limits(const DoctorInput& in, const ServerCapacity& server) {
  const std::string& pipeline = in.pipeline.name;
  if (!server.connections.pipelines.contains(pipeline)) return {};
  const bool is_source = server.sources.contains(pipeline);
  std::vector<Outcome> outcomes = {judge_budget(
      server.connections,
      fmt::format("{} (max_connections less the reserved ones)",
                  is_source ? "the server" : "the server of the dead letters or checkpoints"),
      true)};
  const std::int64_t reserved = server.max_connections - server.connections.limit;
  const std::string advised = std::to_string(advised_limit(server.connections) + reserved);
  outcomes.back().fix =
      is_source ? setting_fix(in, {"max_connections", advised},
                              "restart PostgreSQL afterwards, its standby servers first; or put "
                              "the outboxes of one database into one pipeline")
                : Fix{FixKind::none, {}, "raise max_connections on that server to " + advised};
  const auto add = [&](const std::map<std::string, ConnectionBudget>& budgets, bool of_database) {
    for (const auto& [name, budget] : budgets) {
      if (!budget.pipelines.contains(pipeline)) continue;
      const std::string whose = fmt::format("{} \"{}\"", of_database ? "database" : "role", name);
      outcomes.push_back(judge_budget(budget, whose, of_database));
      outcomes.back().fix =
          fix_on(is_source,
                 fmt::format("ALTER {} {} CONNECTION LIMIT {}", of_database ? "DATABASE" : "ROLE",
                             quote_always(name), advised_limit(budget)));
    }
  };
  add(server.by_database, true);
  add(server.by_role, false);
  return outcomes;
}

std::optional<Outcome> lack_of(const DoctorInput& in, const ServerCapacity& server,
                               std::int64_t needed, const char* things, const char* setting,
                               std::int64_t most) {
  // The checks' own figures are exact for a single pipeline.
  if (server.wanted_slots.size() < 2 || needed <= most) return std::nullopt;
  return Outcome{Verdict::fail,
                 fmt::format("{} {} {} on this server, others use {}, and {} is {}",
                             pipelines_need(server.wanted_slots.size()), server.wanted_slots.size(),
                             things, needed - std::ssize(server.wanted_slots), setting, most),
                 setting_fix(in, {setting, std::to_string(needed + kSpareSlotsOrSenders)},
                             "restart PostgreSQL afterwards")};
}

}  // namespace

Outcome check_connections(const DoctorInput& in) {
  std::vector<Outcome> outcomes;
  for (const auto& [identity, server] : in.capacity.servers) {
    for (Outcome& outcome : judge_limits(in, server)) outcomes.push_back(std::move(outcome));
  }
  if (outcomes.empty()) {
    return skipped(in.capacity.pooled.contains(in.pipeline.name)
                       ? "a pooler decides how many connections the server gets"
                       : "not checked: the server did not tell its sessions and limits");
  }
  std::ranges::stable_sort(outcomes, std::greater(), &Outcome::verdict);
  Outcome worst = outcomes.front();
  if (worst.verdict == Verdict::pass) worst = passed(join(outcomes, "; ", &Outcome::found));
  if (!in.capacity.unreached.empty()) {
    worst.found += "; not counted, because a server did not answer: pipeline " +
                   join(in.capacity.unreached, ", ");
  }
  return worst;
}

std::optional<Outcome> lack_of_senders(const DoctorInput& in) {
  const ServerCapacity* server = in.capacity.source_of(in.pipeline.name);
  if (server == nullptr) return std::nullopt;
  return lack_of(in, *server, server->senders_needed(), "walsenders", "max_wal_senders",
                 in.server.senders_max);
}

std::optional<Outcome> lack_of_slots(const DoctorInput& in) {
  const ServerCapacity* server = in.capacity.source_of(in.pipeline.name);
  if (server == nullptr) return std::nullopt;
  return lack_of(in, *server, server->slots_needed(), "replication slots", "max_replication_slots",
                 in.server.slots_max);
}

}  // namespace outrider
