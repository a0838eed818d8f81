// Finds the entries of a table list that no table can ever match, and says why.
//
// A relay with only such entries would be ready, and confirm its way past every event. An entry is
// reported only with a proof, so one that is merely misspelt is not. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "config/config.h"

namespace outrider {

/// A setting that leaves tables out.
struct TableExclusion {
  std::string words;                 ///< Names the setting in a message.
  std::vector<std::string> entries;  ///< What it leaves out, written as in outbox.exclude_tables.
};

/// Returns why no table can match `entry`, which is written as in outbox.tables. The message begins
/// with `words`, which name that entry.
std::optional<Error> why_entry_cannot_match(const std::string& entry, std::string_view words,
                                            std::span<const TableExclusion> exclusions);
/// The same for an entry of outbox.tables. A name can always match.
std::optional<Error> why_entry_cannot_match(const std::string& entry, const OutboxConfig& outbox);

/// The refusal of a list in which no entry can match. Requires a cause.
Error no_table_can_match(const std::vector<Error>& causes);

}  // namespace outrider
