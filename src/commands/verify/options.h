// The command-line options of `outrider verify`.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace outrider::verify {

struct ScopedRows {
  std::string condition;
  /// If not, rows may be older than the pipeline or have new ids, so only those after one that
  /// Kafka has are sent.
  bool is_bounded = false;
};
/// By the quoted names of the tables.
using Scope = std::map<std::string, ScopedRows>;

struct Options {
  std::string pipeline;     ///< The pipeline to verify; empty means all.
  std::string since;        ///< The inclusive start of the time range; empty means no bound.
  std::string until;        ///< The exclusive end of the time range; empty means no bound.
  std::string time_column;  ///< The column with a row's time; empty means cleanup.time_column.
  /// For `outrider trace`: read only the rows with these ids, and their dead letters or the key's.
  std::optional<std::vector<std::string>> event_ids;
  std::string event_key;
  Scope scope;  ///< For `outrider repair`: read only these rows, unless it is empty.
  /// Likewise: judge the rows as if the relay had passed them all.
  bool ignores_slot = false;
  std::string spill_directory;
  /// How long to wait for the relay to catch up, and for open Kafka transactions to end.
  std::int64_t wait_seconds = 30;
  std::int64_t timeout_seconds = 30;  ///< A Kafka operation fails after this long without progress.
  bool receipts = false;              ///< Compare with the receipts even if the broker can be read.
  bool json = false;
  bool quiet = false;
  bool republish_missing = false;
  bool include_undecidable = false;
  bool allow_compacted = false;
};

}  // namespace outrider::verify
