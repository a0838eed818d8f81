#include "postgres/gaps/gap_diagnosis.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/model/slot_loss.h"

namespace outrider {

std::string missing_rows_words(std::int64_t rows) {
  return fmt::format("{} {} missing", rows, rows == 1 ? "row is" : "rows are");
}

std::string gap_message(const Gap& gap) {
  const std::string table = gap.table.empty() ? "any outbox table" : gap.table;
  const std::string span = (has_known_start(gap) ? "from " + gap_time_text(gap.from) + " " : "") +
                           "until " + gap_time_text(gap.until);
  if (gap.kind == Gap::Kind::missing) {
    return fmt::format("{} from {}, dated {}: {}", missing_rows_words(gap.rows), table, span,
                       gap.cause);
  }
  return fmt::format("events of {} may be missing, written {}: {}", table, span, gap.cause);
}

Remedy gap_remedy(const Gap& gap) {
  if (gap.is_accepted) return {"nothing: it is accepted, and ends once the receipts record that"};
  const std::string number = std::to_string(gap.number);
  const RemedyStep accept{"Give the events up", {"gaps", "accept", "--number", number}, true};
  const std::string command = "\"outrider gaps accept --number " + number + "\"";
  const bool are_rows_gone = gap.kind == Gap::Kind::missing && gap.rows_may_be_gone;
  if (are_rows_gone || gap.decision == Gap::Decision::rewrite) {
    return {
        "no row is left to send: have the application write any lost events again, and then "
        "close the gap with " +
            command,
        {accept}};
  }
  if (gap.decision == Gap::Decision::withheld) {
    return {
        "some rows were held back: send them by a command that the repair has printed, or "
        "give them up with " +
            command,
        {accept}};
  }
  return {kRepairAdvice, {repair_step(), accept}};
}

bool has_only_rewrites(std::span<const Gap> gaps) {
  const auto is_rewrite = [](const Gap& gap) { return gap.decision == Gap::Decision::rewrite; };
  return !gaps.empty() && std::ranges::all_of(gaps, is_rewrite);
}

SourceNote gap_alarm(const Gap& gap, std::string message) {
  return {LogLevel::warn,
          std::move(message),
          {{"table", gap.table},
           {"rows", std::to_string(gap.rows)},
           {"from", has_known_start(gap) ? gap_time_text(gap.from) : ""},
           {"until", gap_time_text(gap.until)},
           {"hint", gap_remedy(gap).text}},
          ErrorCause::other,
          true};
}

}  // namespace outrider
