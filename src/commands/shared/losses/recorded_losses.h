// What the database and the checkpoint say about missing events, for a command that has no relay
// to ask.
//
// The words are those of the log, doctor and `repair`. It changes nothing. Blocks; errors are those
// of the session. If only the checkpoint cannot be read, the slot and the receipts still tell.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"

namespace outrider {

struct RecordedLoss {
  std::string table;  ///< As quote_table_name() gives it; empty: all tables of the pipeline.
  std::string message;
  std::string remedy;  ///< Its commands lack their flags.
};

struct RecordedLosses {
  std::vector<RecordedLoss> losses;  ///< That of the slot comes first, and then the open gaps.
  bool is_slot_read = false;         ///< Some process holds the slot.
  Trouble checkpoint;                ///< Why it could not be read.
};

Result<RecordedLosses> read_recorded_losses(const PipelineConfig& pipeline);

}  // namespace outrider
