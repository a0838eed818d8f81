// The next step for events that are or may be missing, as every message gives it.
//
// No message chooses how rows are sent. `outrider repair` does that, since only it sees the slot,
// the receipts and the sink together. A command stands in double quotes and without the flags that
// lead to its pipeline, which whoever shows it adds by AdvisedCommands. Pure.
#pragma once

#include <string>
#include <vector>

namespace outrider {

inline constexpr char kRepairAdvice[] = "send the missed rows with \"outrider repair --apply\"";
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

inline RemedyStep repair_step() { return {"Send the missed rows", {"repair", "--apply"}}; }

}  // namespace outrider
