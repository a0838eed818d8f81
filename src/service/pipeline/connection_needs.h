// The connections to PostgreSQL that a running pipeline needs.
//
// This file alone has those numbers. tests/e2e/footprint/test_capacity.py compares them with
// pg_stat_activity, so a part that keeps a new connection open has to be added here. Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "config/config.h"

namespace outrider {

/// What a pipeline needs through one of its DSNs.
struct ConnectionNeed {
  const SecretText* dsn = nullptr;  ///< Points into the pipeline's settings.
  std::int64_t lasting = 0;         ///< Ordinary connections that stay open.
  /// Those that come and go, such as for a snapshot, a probe or a question about locks.
  std::int64_t passing = 0;
  /// The pipeline's slot and its WAL sender, which max_connections does not count.
  bool streams = false;
};

/// The first is that of source.dsn. `may_keep_receipts`: that database has their tables.
std::vector<ConnectionNeed> connection_needs(const PipelineConfig& config, bool may_keep_receipts);

}  // namespace outrider
