#include "service/admin/gap_words.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

#include "base/parse_number.h"
#include "config/time_argument.h"
#include "core/relay/slot_judge.h"
#include "service/admin/letter_jobs.h"
#include "service/pipeline/relay_log.h"

namespace outrider {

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

void append_gaps(JsonWriter& json, std::span<const Gap> gaps, const RelayLog* adviser) {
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
    json.name("decision").text(to_string(gap.decision));
    const Remedy remedy = gap_remedy(gap);
    append_steps(json, remedy.steps);
    json.name("hint").text(adviser != nullptr ? adviser->advice(remedy.text) : remedy.text);
    json.close_object();
  }
  json.close_array();
}

void append_gaps(JsonWriter& json, const GapBook* book, const RelayLog* adviser) {
  append_gaps(json, book != nullptr ? std::span(book->gaps()) : std::span<const Gap>(), adviser);
}

Gap gap_from_status(const JsonDom& json, WallTime now) {
  return {.number = parse_number(json["number"].text()).value_or(0),
          .kind = json["kind"].text() == "missing" ? Gap::Kind::missing : Gap::Kind::possible,
          .table = json["table"].text(),
          .from = parse_time(json["from"].text(), now).value_or(WallTime()),
          .until = parse_time(json["until"].text(), now).value_or(now),
          .found_at = parse_time(json["found_at"].text(), now).value_or(now),
          .rows = parse_number(json["rows"].text()).value_or(0),
          .cause = json["cause"].text(),
          .rows_may_be_gone = json["rows_may_be_gone"].is_true(),
          .is_accepted = json["accepted"].is_true(),
          .decision = gap_decision_of(json["decision"].text())};
}

std::string readiness_gap_words(const GapBook* book) {
  if (book == nullptr || book->gaps().empty()) return {};
  return "; " + gaps_summary(book->gaps()) + " (outrider gaps list)";
}

}  // namespace outrider
