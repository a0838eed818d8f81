// The warnings that `outrider init` prints before it changes anything: how its new objects affect
// subscribers, backups and writers, and the remedies.
//
// Prose is wrapped, and statements stand indented on lines of their own so that they can be copied.
// Each line begins with `prefix`, which makes it a comment in a script. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "postgres/schema/neighbours.h"

namespace outrider {

/// Returns the warnings to print before the statements in `adding` run. `neighbours` describes the
/// database's subscribers and backups, and is null if there is no connection.
std::string init_notice(std::string_view prefix, const Neighbours* neighbours,
                        const PipelineConfig& pipeline, const std::vector<InitStatement>& adding);

/// Says why `source.plugin: auto` gives a new slot wal2json, and what that costs.
std::string plugin_notice(std::string_view prefix, const SourceConfig& source,
                          const std::string& reason);

/// Returns what is left to do for subscribers and backups after init; empty if nothing is.
std::string init_reminder(const Neighbours& before, const Neighbours& after,
                          const PipelineConfig& pipeline);

/// Says what receipts need and cost, or why the pipeline gets none.
std::string receipts_notice(std::string_view prefix, const ReceiptPlan& plan);

}  // namespace outrider
