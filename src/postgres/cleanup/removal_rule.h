// The rule that decides whether the clean-up may delete a row.
//
// It combines SQL conditions that are never NULL, and folds the constants "true" and "false". So
// the server evaluates no more than it has to, and the simulator, which knows every fact, gets its
// answer from this same rule. Pure.
#pragma once

#include <span>
#include <string>

namespace outrider {

/// What one reader of the table knows of the row.
struct RowEvidence {
  std::string is_selected;
  std::string is_sent;  ///< The row has that reader's receipt, or polling's mark.
};

/// Each reader that selects the row has sent it.
std::string removal_condition(std::span<const RowEvidence> readers);

std::string sql_and(const std::string& a, const std::string& b);
std::string sql_or(const std::string& a, const std::string& b);

}  // namespace outrider
