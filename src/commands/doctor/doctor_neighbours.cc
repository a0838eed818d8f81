// Doctor's checks 55 to 57: whether the pipeline's database objects could break logical replication
// subscribers or backups, and whether published tables lack a replica identity.
#include <fmt/core.h>

#include <array>
#include <functional>

#include "base/text.h"
#include "commands/doctor/doctor_input.h"

namespace outrider {
namespace {

/// Runs `advice_for` on each database and reports the first problem, with the fixes for all
/// databases. Passes with the text `fine` if there is no problem.
Outcome first_advice(const DoctorInput& in, Verdict verdict, FixKind kind, std::string fine,
                     const std::function<NeighbourAdvice(const Neighbours&)>& advice_for) {
  if (in.neighbours.empty()) return skipped("not checked: the catalog could not be read");
  Outcome outcome = passed(std::move(fine));
  for (const Neighbours& each : in.neighbours) {
    const NeighbourAdvice advice = advice_for(each);
    if (advice.problem.empty()) continue;
    if (outcome.verdict == Verdict::pass) {
      outcome = {verdict, advice.problem, {kind, join(advice.sql, "; "), advice.note}};
    } else {
      outcome.fix.note +=
          fmt::format(". Likewise for database \"{}\": {}", each.database, join(advice.sql, "; "));
    }
  }
  return outcome;
}

// Warns if a publication also sends the pipeline's tables to logical replication subscribers. The
// publisher cannot see whether they already have those tables, so it warns even then.
Outcome other_subscribers(const DoctorInput& in) {
  return first_advice(in, Verdict::warn, FixKind::subscriber_sql,
                      "no publication of all tables, or of a schema, sends these tables to others",
                      [&](const Neighbours& each) { return subscriber_advice(each, in.pipeline); });
}

Outcome replica_identity(const DoctorInput& in) {
  return first_advice(in, Verdict::fail, FixKind::sql,
                      "no publication keeps the relay from marking or removing rows",
                      replica_identity_advice);
}

Outcome owners_backups(const DoctorInput& in) {
  std::string fine = "the database's owner may dump the outbox and Outrider's own tables";
  const bool trigger = !in.neighbours.empty() && in.neighbours.front().has_event_trigger;
  Outcome outcome = first_advice(in, Verdict::warn, FixKind::sql, std::move(fine),
                                 [](const Neighbours& each) { return backup_advice(each, false); });
  if (trigger) outcome.found += fmt::format("; {}", kRestoreAdvice);
  return outcome;
}

constexpr char kNeighbours[] = "Neighbours";

constexpr std::array kNeighbourRows = {
    CheckRow{55, kNeighbours, "other subscribers", other_subscribers, Needs::server},
    CheckRow{56, kNeighbours, "replica identity", replica_identity, Needs::server},
    CheckRow{57, kNeighbours, "backups", owners_backups, Needs::server},
};

}  // namespace

std::span<const CheckRow> neighbour_checks() { return kNeighbourRows; }

}  // namespace outrider
