#include "service/admin/gap_words.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

#include "base/text.h"
#include "core/relay/slot_judge.h"
#include "service/admin/letter_jobs.h"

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

Remedy gap_remedy(const Gap& gap) {
  if (gap.is_accepted) return {"nothing: it is accepted, and ends once the receipts record that"};
  return open_gap_remedy(gap.number, gap.kind == Gap::Kind::missing && gap.rows_may_be_gone);
}

void append_steps(JsonWriter& json, std::span<const RemedyStep> steps) {
  json.name("steps").open_array();
  for (const RemedyStep& step : steps) {
    json.open_object().name("purpose").text(step.purpose).name("command").open_array();
    for (const std::string& word : step.command) json.text(word);
    json.close_array().name("gives_up").boolean(step.gives_up).close_object();
  }
  json.close_array();
}

std::string gaps_summary(std::span<const Gap> gaps) {
  std::int64_t rows = 0;
  for (const Gap& gap : gaps) rows += gap.rows;
  const bool has_possible = std::ranges::count(gaps, Gap::Kind::possible, &Gap::kind) > 0;
  return fmt::format("{} open gap{}, in which {}", gaps.size(), gaps.size() == 1 ? "" : "s",
                     rows == 0 ? "events may be missing"
                               : (has_possible ? "at least " : "") + missing_rows_words(rows));
}

void append_gaps(JsonWriter& json, std::span<const Gap> gaps) {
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
    const Remedy remedy = gap_remedy(gap);
    append_steps(json, remedy.steps);
    json.name("hint").text(remedy.text).close_object();
  }
  json.close_array();
}

void append_gaps(JsonWriter& json, const GapBook* book) {
  append_gaps(json, book != nullptr ? std::span(book->gaps()) : std::span<const Gap>());
}

std::string readiness_gap_words(const GapBook* book) {
  if (book == nullptr || book->gaps().empty()) return {};
  return "; " + gaps_summary(book->gaps()) + " (outrider gaps list)";
}

}  // namespace outrider
