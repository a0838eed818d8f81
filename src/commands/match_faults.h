// What is wrong with the tables that match a pattern of outbox.tables.
//
// Such a fault never refuses the start, so doctor, check-config and take-over name it instead.
// Pure.
#pragma once

#include <string>
#include <vector>

#include "outrider/base/result.h"
#include "outrider/config/config.h"
#include "postgres/preflight/preflight_judge.h"

namespace outrider {

/// At most one for each table, with its remedy. Polling has rules of its own, and gets none.
std::vector<Error> match_faults(const PipelineConfig& pipeline, const ServerFacts& facts,
                                Plugin plugin);

/// The first few as lines for a person, and then how many more there are.
std::vector<std::string> match_fault_lines(const std::vector<Error>& faults);

/// How many faults are spelled out, however many tenants have one.
inline constexpr std::size_t kMatchFaultsShown = 5;

}  // namespace outrider
