// Finds faults in the tables that match a pattern in outbox.tables.
//
// The relay starts despite such faults, so the commands doctor, check-config and take-over report
// them. Pure.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "postgres/preflight/preflight_judge.h"

namespace outrider {

/// Returns at most one fault per table, with its remedy. Returns none in polling mode, where tables
/// have different requirements.
std::vector<Error> match_faults(const PipelineConfig& pipeline, const ServerFacts& facts,
                                Plugin plugin);

/// Formats the first kMatchFaultsShown faults as lines, followed by a count of the rest.
std::vector<std::string> match_fault_lines(const std::vector<Error>& faults);

/// At most this many faults are printed in full.
inline constexpr std::size_t kMatchFaultsShown = 5;

/// Returns a warning for each pattern that matches none of the database's tables.
std::vector<Error> idle_patterns(const PipelineConfig& pipeline, const ServerFacts& facts);

}  // namespace outrider
