// Resender: collects the rows that --republish-missing may send, then sends them in batches.
//
// The rows are selected by key and sent through pipeline/republish.h, whose producer has no
// transactional id and writes no checkpoint, so it cannot fence a running relay. Calls block. They
// fail if Republish or ExternalSort fails, or if Kafka acknowledges nothing for
// Options::timeout_seconds.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "commands/shared/terminal/activity.h"
#include "commands/verify/external_sort.h"
#include "commands/verify/options.h"
#include "commands/verify/verdict.h"
#include "config/config.h"
#include "postgres/snapshot/table_pages.h"
#include "service/observe/log.h"

namespace outrider::verify {

struct ResendCounts {
  std::uint64_t selected = 0;
  /// How many of the rows selected for resending are definitely missing from Kafka.
  std::uint64_t selected_missing = 0;
  std::uint64_t republished = 0;  ///< Resent rows that Kafka has acknowledged.
  std::uint64_t refused = 0;
  std::uint64_t behind_parked_key = 0;  ///< Those of the refused that only wait for their key.
  /// Counts the rows not resent because their topic may be compacted and --allow-compacted is off.
  std::uint64_t held_back = 0;
};

class Resender {
 public:
  static constexpr std::size_t kBatchRows = 2'000;

  Resender(const PipelineConfig& config, const Options& options, Activity& activity, Log& log);

  /// Queues the row for republishing if it is missing, or possibly missing, and the options allow
  /// it.
  Result<> consider(const Row& row, Verdict verdict, bool may_compact);
  /// Republishes the queued rows. The first `listed` tables are configured by name. The rest
  /// matched a name pattern, and a configuration error in such a table is only a warning.
  Result<> run(const std::vector<PagedTable>& tables, std::size_t listed);

  const ResendCounts& counts() const { return counts_; }

 private:
  Result<> send(const PagedTable& table, const std::vector<std::string>& keys);

  const PipelineConfig& config_;
  const Options& options_;
  Activity& activity_;
  Log& log_;
  ExternalSort selected_;
  ResendCounts counts_;
};

}  // namespace outrider::verify
