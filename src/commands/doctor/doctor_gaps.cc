// Check 110: the open gaps. They come from the relay that holds the slot, or else from the
// checkpoint, so doctor finds them from any host and while no relay runs.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "commands/doctor/doctor_input.h"
#include "commands/shared/terminal/shown_text.h"
#include "postgres/checkpoints/checkpoint_contents.h"
#include "service/admin/gap_words.h"

namespace outrider {
namespace {

Outcome gaps_outcome(std::size_t count, bool are_rows_missing, const std::string& first,
                     const std::string& advice) {
  const std::string found =
      (count == 1 ? "a gap is open: " : fmt::format("{} gaps are open, the first: ", count)) +
      shown_text(first);
  return are_rows_missing ? failed(found, advice) : warned(found, advice);
}

Outcome check_open_gaps(const DoctorInput& in) {
  if (in.pipeline.source.mode == SourceMode::polling) return skipped("polling has no gaps");
  const JsonDom status = in.relay.pipeline.value_or(JsonDom());
  if (const std::vector<JsonDom> gaps = status["gaps"].elements();
      in.relay.running && !gaps.empty()) {
    const auto is_missing = [](const JsonDom& gap) { return gap["kind"].text() == "missing"; };
    return gaps_outcome(gaps.size(), std::ranges::any_of(gaps, is_missing),
                        gaps.front()["message"].text(), shown_text(gaps.front()["hint"].text()));
  }
  const std::optional<StoredPosition> stored = in.checkpoint.value_or(std::nullopt);
  if (!stored) return skipped("not checked: no checkpoint was read");
  const std::vector<Gap> gaps = CheckpointContents::of(stored).gaps;
  if (gaps.empty()) return {Verdict::pass, "no gap is open"};
  return gaps_outcome(gaps.size(), std::ranges::count(gaps, Gap::Kind::missing, &Gap::kind) > 0,
                      gap_message(gaps.front()), gap_remedy(gaps.front()).text);
}

constexpr std::array kGapRows = {CheckRow{110, "Gaps", "open gaps", check_open_gaps}};

}  // namespace

std::span<const CheckRow> gap_checks() { return kGapRows; }

}  // namespace outrider
