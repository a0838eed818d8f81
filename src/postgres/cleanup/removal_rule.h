// The rule that decides, from a row's receipts, whether the clean-up may delete it.
//
// It combines SQL conditions that are never NULL, and folds the constants "true" and "false". So
// the server evaluates no more than it has to, and the simulator, which knows every fact, gets its
// answer from this same rule. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>

namespace outrider {

/// What becomes of a row that a pipeline selects and has no receipt for. Unless it is an earlier
/// row, from before the receipts began, it stays.
enum class Unreceipted : std::uint8_t {
  earlier_inferred,  ///< The pipeline is the one that cleans up, or is in cleanup.other_slots.
  earlier_go,        ///< It is neither, so the clean-up would not have waited for it.
  all_inferred,      ///< It is in cleanup.other_slots, and its relay writes no receipts just now.
};

/// What one pipeline with receipts knows of the row.
struct RowEvidence {
  std::string is_selected;
  std::string has_receipt;
  std::string is_earlier;
  Unreceipted unreceipted = Unreceipted::earlier_inferred;
};

/// `inferred` says that the slots have passed the row, and are not known to have missed it.
std::string removal_condition(std::span<const RowEvidence> pipelines, bool needs_inference,
                              const std::string& inferred);

}  // namespace outrider
