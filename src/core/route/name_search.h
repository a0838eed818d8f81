// Decides whether regular expressions leave any table name, by searching their automaton for one.
//
// The expressions are in the syntax of portable_regex(), and are matched against "schema.table".
// Pure. The search has a budget, and if that runs out it assumes that there is such a name. So
// only the answer "none" is a proof.
#pragma once

#include <string>
#include <vector>

namespace outrider {

/// Whether some text may match every expression of `wanted` as a whole, and none of `unwanted`.
bool some_name_may_match(const std::vector<std::string>& wanted,
                         const std::vector<std::string>& unwanted);

}  // namespace outrider
