// The state of the replication stream's current change and of its transaction. Plain data.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "base/result.h"
#include "core/model/change.h"
#include "core/ports/sink.h"
#include "core/relay/annotations.h"
#include "core/route/record_mapper.h"

namespace outrider {

/// The change that was last read from the source.
struct PendingChange {
  struct Undecodable {
    Error error;
    std::string bytes;
  };

  Change change;
  /// The error and the raw bytes of a change that could not be decoded; set instead of `change`.
  std::optional<Undecodable> undecodable;
  bool held = false;  ///< True if the change could not be handled yet and must be retried.

  bool is_row() const {
    return undecodable || std::holds_alternative<Insert>(change) ||
           std::holds_alternative<LogicalMessage>(change);
  }
};

/// The state of the transaction being read, which is reset at each Begin.
struct OpenTransaction {
  /// The progress of a non-transactional logical message, which is treated as its own transaction.
  enum class Lone : std::uint8_t { no, begun, settled };

  RowContext context;
  ProduceOptions produce_options;
  /// True if the transaction was already published, so that this replay of it is skipped.
  bool settled_before = false;
  std::uint64_t rows = 0;
  /// A hash of the tables and event ids of the rows so far. A relay that resumes in mid-transaction
  /// uses it to check that the rows it skips are those already published.
  std::uint64_t digest = 0;
  Lone lone = Lone::no;
  Annotations annotations;
};

}  // namespace outrider
