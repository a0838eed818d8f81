#include "admin/gap_words.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

#include "admin/letter_jobs.h"
#include "outrider/base/text.h"
#include "outrider/relay/slot_judge.h"

namespace outrider {
namespace {

bool has_known_start(const Gap& gap) { return gap.from != WallTime(); }

std::string missing_rows_words(std::int64_t rows) {
  return fmt::format("{} {} missing", rows, rows == 1 ? "row is" : "rows are");
}

}  // namespace

std::string gap_message(const Gap& gap) {
  const std::string table = gap.table.empty() ? "any outbox table" : gap.table;
  const std::string span = (has_known_start(gap) ? "from " + time_text(gap.from) + " " : "") +
                           "until " + time_text(gap.until);
  if (gap.kind == Gap::Kind::missing) {
    return fmt::format("{} from {}, dated {}: {}", missing_rows_words(gap.rows), table, span,
                       gap.cause);
  }
  return fmt::format("events of {} may be missing, written {}: {}", table, span, gap.cause);
}

std::string gap_remedy(const Gap& gap, bool is_reconciled) {
  if (gap.is_accepted) return "nothing: it is accepted, and ends once the receipts record that";
  const std::string accept = fmt::format("outrider gaps accept --number {}", gap.number);
  if (gap.kind == Gap::Kind::missing && gap.rows_may_be_gone) {
    return "insert the rows again from a backup, or accept their loss with " + accept;
  }
  if (gap.kind == Gap::Kind::missing && is_reconciled) {
    return fmt::format(
        "send them with outrider republish --missing; or give them up with {}, after which the "
        "clean-up may delete them unsent",
        accept);
  }
  if (is_reconciled && !gap.rows_may_be_gone) {
    return "wait for the receipts to settle it; if it stays, send the rows from before the "
           "receipts began with outrider republish --where, have the application write deleted "
           "events again, then run " +
           accept;
  }
  const std::string by_time =
      "outrider republish" +
      (has_known_start(gap) ? " --since " + safe_since(gap.from) + kLocalTimeAdvice : "");
  const std::string send =
      is_reconciled
          ? "outrider republish --missing if there are receipts from before the gap, or else " +
                by_time
          : "outrider verify --republish-missing (Kafka) or " + by_time;
  return fmt::format("send the rows that are still in the outbox with {}{}; then run {}", send,
                     gap.rows_may_be_gone
                         ? "; other events may be in no outbox table, and have to be written again"
                         : "",
                     accept);
}

std::string gaps_summary(std::span<const Gap> gaps) {
  std::int64_t rows = 0;
  for (const Gap& gap : gaps) rows += gap.rows;
  const bool has_possible = std::ranges::count(gaps, Gap::Kind::possible, &Gap::kind) > 0;
  return fmt::format("{} open gap{}, in which {}", gaps.size(), gaps.size() == 1 ? "" : "s",
                     rows == 0 ? "events may be missing"
                               : (has_possible ? "at least " : "") + missing_rows_words(rows));
}

void append_gaps(JsonWriter& json, std::span<const Gap> gaps, bool is_reconciled) {
  json.name("gaps").open_array();
  for (const Gap& gap : gaps) {
    json.open_object().name("number").number(gap.number).name("kind").text(to_string(gap.kind));
    json.name("table").text(gap.table).name("from");
    has_known_start(gap) ? json.text(time_text(gap.from)) : json.null();
    json.name("republish_since");
    has_known_start(gap) ? json.text(safe_since(gap.from)) : json.null();
    json.name("until").text(time_text(gap.until)).name("found_at").text(time_text(gap.found_at));
    json.name("rows").number(gap.rows).name("rows_found").number(gap.rows_found);
    json.name("cause").text(gap.cause).name("rows_may_be_gone").boolean(gap.rows_may_be_gone);
    json.name("accepted").boolean(gap.is_accepted).name("message").text(gap_message(gap));
    json.name("hint").text(gap_remedy(gap, is_reconciled)).close_object();
  }
  json.close_array();
}

void append_gaps(JsonWriter& json, const GapBook* book) {
  if (book == nullptr) {
    append_gaps(json, {}, false);
  } else {
    append_gaps(json, book->gaps(), book->is_reconciled());
  }
}

std::string readiness_gap_words(const GapBook* book) {
  if (book == nullptr || book->gaps().empty()) return {};
  return "; " + gaps_summary(book->gaps()) + " (outrider gaps list)";
}

}  // namespace outrider
