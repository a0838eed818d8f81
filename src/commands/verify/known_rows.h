// Finds the outbox rows that are known to have been published, by the same rule that the clean-up
// uses before it deletes rows (published_rows.h).
//
// After retention or compaction, this separates records that Kafka has dropped from events that may
// never have been sent. The call blocks, and returns connection errors.
#pragma once

#include <map>
#include <string>

#include "commands/verify/database.h"
#include "config/config.h"
#include "core/model/change.h"
#include "postgres/catalog/coverage.h"

namespace outrider::verify {

/// Maps a table to an SQL condition for its published rows. If a table is absent, none of its rows
/// is known to be published. In place of a condition, receipts give an expression for Row::known.
using KnownRows = std::map<QualifiedName, std::string>;

Result<KnownRows> find_known_rows(const PipelineConfig& config, const Coverage& coverage,
                                  Database& database);

}  // namespace outrider::verify
