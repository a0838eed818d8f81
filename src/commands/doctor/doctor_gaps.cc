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

Outcome gaps_outcome(const std::vector<Gap>& gaps) {
  const std::string found =
      (gaps.size() == 1 ? "a gap is open: "
                        : fmt::format("{} gaps are open, the first: ", gaps.size())) +
      shown_text(gap_message(gaps.front()));
  const std::string advice = gap_remedy(gaps.front()).text;
  return std::ranges::count(gaps, Gap::Kind::missing, &Gap::kind) > 0 ? failed(found, advice)
                                                                      : warned(found, advice);
}

Outcome check_open_gaps(const DoctorInput& in) {
  if (in.pipeline.source.mode == SourceMode::polling) return skipped("polling has no gaps");
  std::vector<Gap> gaps;
  for (const JsonDom& gap : in.relay.pipeline.value_or(JsonDom())["gaps"].elements()) {
    gaps.push_back(gap_from_status(gap, WallTime()));
  }
  if (!gaps.empty()) return gaps_outcome(gaps);
  const std::optional<StoredPosition> stored = in.checkpoint.value_or(std::nullopt);
  if (!stored) return skipped("not checked: no checkpoint was read");
  gaps = CheckpointContents::of(stored).gaps;
  if (!gaps.empty()) return gaps_outcome(gaps);
  return tells_of_incident(in) ? skipped("the slot itself has a gap (check 69)")
                               : passed("no gap is open");
}

constexpr std::array kGapRows = {CheckRow{110, "Gaps", "open gaps", check_open_gaps}};

}  // namespace

std::span<const CheckRow> gap_checks() { return kGapRows; }

}  // namespace outrider
