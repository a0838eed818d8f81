// Doctor's check 47: whether the tables that match a pattern in outbox.tables can be relayed.
#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "commands/doctor/doctor_input.h"
#include "commands/shared/start/match_faults.h"

namespace outrider {
namespace {

void add_unreadable_matches(const DoctorInput& in, std::vector<Error>& faults) {
  const std::vector<std::string> needed = running_privileges(in.pipeline);
  for (const TableUse& table : in.more.tables) {
    if (in.server.rule.lists(table.name)) continue;
    if (std::optional<Error> fault = missing_grant(in, table, needed)) faults.push_back(*fault);
  }
}

Outcome faulty_matches(const std::vector<Error>& faults) {
  Outcome outcome =
      failed(faults, "outrider init --apply publishes and grants on all matches at once");
  outcome.fix.note += fmt::format("{}put a table that is not an outbox in outbox.exclude_tables",
                                  outcome.fix.note.empty() ? "" : "; ");
  return outcome;
}

}  // namespace

Outcome check_matches(const DoctorInput& in) {
  if (!in.server.rule.has_patterns()) return skipped("outbox.tables has no pattern");
  // Ignore the publication if the relay cannot read the slot's output plugin: such a slot uses no
  // publication until `outrider take-over` converts it.
  ServerFacts facts = in.server;
  if (facts.slot && has_foreign_plugin(*facts.slot)) facts.publication.reset();
  const Plugin plugin = slot_plugin(in) == "wal2json" ? Plugin::wal2json : Plugin::pgoutput;
  std::vector<Error> faults = match_faults(in.pipeline, facts, plugin);
  add_unreadable_matches(in, faults);
  if (!in.near_matches.empty() && faults.empty()) {
    return as_warning(failed(in.near_matches, ""));
  }
  faults.insert(faults.begin(), in.near_matches.begin(), in.near_matches.end());
  if (!faults.empty()) return faulty_matches(faults);
  if (const std::vector<Error> idle = idle_patterns(in.pipeline, facts); !idle.empty()) {
    return as_warning(failed(idle, ""));
  }
  const bool is_polled = in.pipeline.source.mode == SourceMode::polling;
  return passed(fmt::format("{} found; {}", facts.wanted.size() - facts.rule.names().size(),
                            is_polled ? "check 43 covers their columns" : "all can be relayed"));
}

}  // namespace outrider
