// The report of `outrider doctor`: checks as text for people, or as one JSON object for programs.
//
// Pure. The JSON carries a version; fields are only ever added. Verdicts and numbers mean the same
// in both.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "commands/doctor/doctor_check.h"

namespace outrider {

std::uint64_t count(const std::vector<Check>& checks, Verdict verdict);

/// The warnings and failures with their repairs, or `all` checks; then a summary.
std::string doctor_text(const std::string& pipeline, const std::vector<Check>& checks,
                        bool all = false);

/// One line.
std::string doctor_json(const std::string& pipeline, const std::vector<Check>& checks);

/// Numbers, groups and names of all checks.
std::string doctor_list();

}  // namespace outrider
