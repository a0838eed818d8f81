#include "service/pipeline/connection_needs.h"

#include "postgres/checkpoints/checkpoint_sql.h"
#include "postgres/receipts/receipt_registry.h"
#include "service/pipeline/pipeline.h"

namespace outrider {

std::vector<ConnectionNeed> connection_needs(const PipelineConfig& config, bool may_keep_receipts) {
  // The lasting one is the control connection, or the one that polls.
  std::vector<ConnectionNeed> needs = {
      {.dsn = &config.source.dsn, .lasting = 1, .passing = 2, .streams = !polls(config)}};
  const auto add_writer = [&needs](const SecretText& own_dsn) {
    if (own_dsn.empty()) {
      ++needs.front().lasting;
    } else {
      needs.push_back({.dsn = &own_dsn, .lasting = 1, .passing = 1});
    }
  };
  // One connection writes the receipts, and another compares them with the tables.
  if (wants_receipts(config) && may_keep_receipts) needs.front().lasting += 2;
  if (config.cleanup.retention_ms > 0) ++needs.front().lasting;
  if (needs_dead_letter_table(config)) add_writer(config.dead_letters.dsn);
  if (uses_checkpoint_table(config)) add_writer(config.delivery.checkpoint_dsn);
  return needs;
}

}  // namespace outrider
