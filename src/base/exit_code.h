// The exit codes of every command, one table: --help and docs/reference/commands.md come from it.
//
// 64, 65, 69, 75 and 78 are sysexits(3)'s numbers for the same ideas.
#pragma once

#include <array>

#include "base/result.h"

namespace outrider {

enum ExitCode : int {
  kExitOk = 0,
  kExitChecksFailed = 1,
  kExitIncomplete = 2,
  kExitDecision = 3,
  kExitUsage = 64,
  kExitPoison = 65,
  kExitFatal = 69,
  kExitUnconfirmed = 75,
  kExitFenced = 76,
  kExitConfiguration = 78,
  kExitInterrupted = 130,
};

struct ExitCodeHelp {
  int code;
  const char* meaning;
};

inline constexpr std::array<ExitCodeHelp, 12> kExitCodes = {{
    {kExitOk, "success; for run: all records sent were acknowledged and confirmed"},
    {kExitChecksFailed, "doctor and verify only: a check failed"},
    {kExitIncomplete,
     "verify: some events are not yet relayed, dead-lettered or undecidable; reload: some changes "
     "are not applied yet; repair: the plan needs --apply; trace: the event's state is unknown"},
    {kExitDecision, "repair only: it names a decision that is the operator's"},
    {kExitUsage, "the command line is wrong, or names an event that does not exist"},
    {kExitPoison, "a row cannot be decoded, routed or sent; nothing after it was confirmed"},
    {kExitFatal, "a slot, table or server needs an operator's attention, or a command timed out"},
    {kExitUnconfirmed,
     "stopped before everything was confirmed (shutdown timeout, or a second signal): nothing is "
     "lost, duplicates are possible after the next start"},
    {kExitFenced,
     "exactly once: another relay took over the slot's transactions; restart it as a standby"},
    {kExitConfiguration, "a setting, a grant or a database object must be corrected"},
    {kExitInterrupted, "verify was interrupted"},
    {134, "a bug was caught (SIGABRT); a restart continues from the confirmed position"},
}};

/// librdkafka's name of the error that tells a producer it was fenced.
inline constexpr const char* kFencedCode = "_FENCED";

inline ExitCode exit_code_of(const Error& error) {
  if (error.code == kFencedCode) {
    return kExitFenced;
  }
  switch (error.kind) {
    case ErrorKind::configuration:
      return kExitConfiguration;
    case ErrorKind::poison:
      return kExitPoison;
    case ErrorKind::transient:
    case ErrorKind::fatal:
      return kExitFatal;
  }
  return kExitFatal;
}

}  // namespace outrider
