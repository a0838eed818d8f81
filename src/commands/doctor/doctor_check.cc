#include "commands/doctor/doctor_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <initializer_list>
#include <iterator>

#include "base/text.h"
#include "commands/doctor/doctor_input.h"
#include "commands/shared/start/match_faults.h"
#include "postgres/client/advice.h"
#include "service/pipeline/pipeline_sink.h"

namespace outrider {
namespace {

Outcome run_check(const CheckRow& row, const DoctorInput& input) {
  if (row.needs != Needs::nothing && !input.has_server()) return skipped(kNoServer);
  if (row.needs == Needs::slot && !input.server.slot) return skipped(kNoSlot);
  return row.judge(input);
}

std::vector<CheckRow> common_checks() {
  std::vector<CheckRow> rows;
  for (const std::span<const CheckRow> some :
       {configuration_checks(), relay_checks(), server_checks(), slot_checks(), outbox_checks(),
        neighbour_checks(), checkpoint_checks(), gap_checks(), receipt_checks(), recovery_checks(),
        pause_checks(), unread_slot_checks(), owner_checks()}) {
    rows.insert(rows.end(), some.begin(), some.end());
  }
  return rows;
}

}  // namespace

std::vector<Check> all_checks() {
  std::vector<Check> checks;
  for (const CheckRow& row : common_checks()) {
    checks.push_back({row.number, row.group, row.name, {}});
  }
  for (const SinkKind sink : kSinkKinds) {
    std::ranges::move(driver_of(sink).doctor_checks(), std::back_inserter(checks));
  }
  std::ranges::sort(checks, {}, &Check::number);
  return checks;
}

std::vector<Check> judge_all(const DoctorInput& input) {
  // These checks judge only a relay that reads the log.
  constexpr std::array kOfTheLog = {12, 13, 14, 15, 16, 17, 20, 21, 22, 30, 31, 32,
                                    33, 34, 35, 36, 37, 38, 39, 41, 42, 44, 50, 51, 69,
                                    151};
  const bool polling = input.pipeline.source.mode == SourceMode::polling;
  std::vector<Check> checks;
  for (const CheckRow& row : common_checks()) {
    const bool skip =
        polling && std::find(kOfTheLog.begin(), kOfTheLog.end(), row.number) != kOfTheLog.end();
    checks.push_back({row.number, row.group, row.name,
                      skip ? skipped("source.mode is polling") : run_check(row, input)});
  }
  checks.insert(checks.end(), input.sink_checks.begin(), input.sink_checks.end());
  std::ranges::stable_sort(checks, {}, &Check::number);
  // A configuration problem, such as a secret that this shell lacks, is no fault of a server.
  for (Check& check : checks) {
    const std::string& advice = check.outcome.fix.note;
    if (check.number != kConfigurationCheck && check.outcome.verdict == Verdict::fail &&
        !advice.empty() && std::ranges::count(input.config_problems, advice, &Error::hint) > 0) {
      check.outcome = skipped("not checked: the configuration has a problem (check 1)");
    }
  }
  return checks;
}

Outcome failed(const Error& error) {
  if (error.fix.empty()) return failed_with_hint(error);
  const bool says_more = error.hint != Advice::run(error.fix).text();
  return {Verdict::fail, error.message, {FixKind::sql, error.fix, says_more ? error.hint : ""}};
}

Outcome failed(std::string found, std::string advice) {
  return {Verdict::fail, std::move(found), {FixKind::none, {}, std::move(advice)}};
}

Outcome warned(std::string found, std::string advice) {
  return as_warning(failed(std::move(found), std::move(advice)));
}

Outcome as_warning(Outcome outcome) {
  outcome.verdict = Verdict::warn;
  return outcome;
}

Outcome failed(const std::vector<Error>& faults, const std::string& for_the_rest) {
  const std::size_t shown = std::min(faults.size(), kMatchFaultsShown);
  std::vector<std::string> messages;
  std::vector<std::string> statements;
  std::vector<std::string> notes;
  for (std::size_t i = 0; i < shown; ++i) {
    const Fix fix = failed(faults[i]).fix;
    messages.push_back(faults[i].message);
    if (fix.kind == FixKind::sql) statements.push_back(fix.text);
    if (!fix.note.empty() && std::ranges::count(notes, fix.note) == 0) notes.push_back(fix.note);
  }
  if (shown < faults.size()) {
    messages.push_back(fmt::format("and {} more", faults.size() - shown));
    if (!for_the_rest.empty()) notes.push_back(for_the_rest);
  }
  return {Verdict::fail,
          join(messages, "; "),
          {statements.empty() ? FixKind::none : FixKind::sql, join(statements, "; "),
           join(notes, "; ")}};
}

}  // namespace outrider
