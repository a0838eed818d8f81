// The remedy for events that are or may be missing, as every message gives it.
//
// No message chooses how rows are sent. `outrider repair` does that, since only it sees the slot,
// the receipts and the sink together. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace outrider {

inline constexpr char kRepairAdvice[] =
    "run \"outrider repair --apply\" to send the missed rows that the outbox still has (without "
    "--apply it only shows its plan)";
inline constexpr char kCommitsSkippedCode[] = "COMMITS_SKIPPED";
/// Comes before kRepairAdvice for that code, because a repair moves the slot past those commits.
inline constexpr char kSnapshotAdvice[] =
    "another server's snapshot file can bring deleted rows back, but only before a repair (see "
    "\"Commits that the server skips\" in docs/manual/missing-events.md)";
inline constexpr char kAdoptAdvice[] =
    "if this server replaces the former one, and is no clone, run \"outrider adopt --apply\"";

struct RemedyStep {
  std::string purpose;
  std::vector<std::string> command;  ///< The words after "outrider".
  bool gives_up = false;             ///< It needs the running relay, and sends nothing.
};

struct Remedy {
  std::string text;
  std::vector<RemedyStep> steps = {};
};

inline Remedy lost_slot_remedy() {
  return {kRepairAdvice, {{"Send the missed rows", {"repair", "--apply"}}}};
}

/// `are_rows_gone`: the gap is known to have no row left in the outbox.
inline Remedy open_gap_remedy(std::int64_t number, bool are_rows_gone) {
  const std::string name = std::to_string(number);
  Remedy remedy =
      are_rows_gone ? Remedy{"write these events again, as from a backup"} : lost_slot_remedy();
  remedy.text += "; \"outrider gaps accept --number " + name + "\" gives up what is still missing";
  remedy.steps.push_back({"Give the events up", {"gaps", "accept", "--number", name}, true});
  return remedy;
}

}  // namespace outrider
