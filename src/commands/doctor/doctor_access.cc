// Doctor's checks 48 and 49: whether the role has the rights on the outbox tables that the
// configuration needs.
#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "commands/doctor/doctor_input.h"
#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

std::vector<Error> hidden_rows(const DoctorInput& in) {
  std::vector<Error> faults;
  for (const OutboxAccess& table : in.access) {
    if (!table.hides_rows) continue;
    const Advice bypass =
        Advice::run("ALTER ROLE " + quote_identifier(in.server.role) + " BYPASSRLS");
    faults.push_back(bypass.error(ErrorKind::configuration,
                                  fmt::format("row security may hide rows of {} from role \"{}\"",
                                              quote_table_name(table.name), in.server.role)));
  }
  return faults;
}

}  // namespace

std::optional<Error> missing_grant(const DoctorInput& in, const TableUse& table,
                                   const std::vector<std::string>& needed) {
  const auto is_held = [&table](const std::string& privilege) {
    return table.privileges.find(privilege) != std::string::npos;
  };
  if (std::ranges::all_of(needed, is_held)) return std::nullopt;
  const std::string list = join(needed, ", ");
  const std::string name = quote_table_name(table.name);
  return grant_hint(list, table.name, in.server.role)
      .error(ErrorKind::configuration,
             fmt::format("role \"{}\" needs {} on {} and USAGE on its schema", in.server.role, list,
                         name));
}

Outcome check_grants(const DoctorInput& in) {
  if (in.more.tables.empty()) return skipped("not checked: no outbox table exists");
  const std::vector<std::string> needed = outbox_privileges(in.pipeline);
  const bool relay_needs_them = !running_privileges(in.pipeline).empty();
  std::vector<Error> faults;
  for (const TableUse& table : in.more.tables) {
    // Skip tables found only by a pattern: doctor_matches.cc reports their missing grants.
    if (relay_needs_them && !in.server.rule.lists(table.name)) continue;
    if (std::optional<Error> fault = missing_grant(in, table, needed)) faults.push_back(*fault);
  }
  if (faults.empty()) faults = hidden_rows(in);
  if (faults.empty() && in.snapshot_fault) return failed(*in.snapshot_fault);
  if (faults.empty()) return passed(fmt::format("the role has {}", join(needed, ", ")));
  Outcome outcome = failed(faults, "outrider init --apply grants on all tables at once");
  if (!relay_needs_them) {
    // Only warn: streaming works without SELECT, which --minimal-grants leaves out.
    outcome.verdict = Verdict::warn;
    outcome.found += ": events are relayed, but verify and republish fail";
  }
  return outcome;
}

Outcome check_cleanup(const DoctorInput& in) {
  if (in.pipeline.cleanup.retention_ms == 0) return skipped("cleanup.retention_ms is 0");
  if (in.server.in_recovery) {
    return {Verdict::fail,
            "the server is a standby, where nothing can be removed",
            {FixKind::config, "cleanup.retention_ms: 0", "or point source.dsn at the primary"}};
  }
  if (in.access.empty()) return skipped("not checked: no outbox table exists");
  std::vector<Error> misfits;
  for (const OutboxAccess& table : in.access) {
    if (std::optional<Error> misfit = cleanup_misfit(in.pipeline, table)) {
      misfits.push_back(*misfit);
    }
  }
  if (!misfits.empty()) return failed(misfits, "");
  const auto foreign = std::ranges::find(in.access, false, &OutboxAccess::manages_partitions);
  if (in.other_slots && (!ends_partitions(in.pipeline) || foreign == in.access.end())) {
    return as_warning(failed(*in.other_slots));
  }
  if (!ends_partitions(in.pipeline)) return passed("each table has the time column");
  if (foreign == in.access.end()) return passed("the role may end and create daily partitions");
  return {
      Verdict::fail,
      fmt::format("role \"{}\" may not end or create the partitions of {}", in.server.role,
                  quote_table_name(foreign->name)),
      {FixKind::shell,
       fmt::format("outrider init --apply --role {} -c FILE --dsn DSN", shell_word(in.server.role)),
       "with this configuration's file and an administrator's DSN; the role then shares the "
       "ownership of the outbox, and of nothing else"}};
}

}  // namespace outrider
