// The current change and the transaction that it belongs to. Plain data.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "outrider/base/result.h"
#include "outrider/model/change.h"
#include "outrider/ports/sink.h"
#include "outrider/relay/annotations.h"
#include "outrider/route/record_mapper.h"

namespace outrider {

/// The change that was last read from the source.
struct PendingChange {
  struct Undecodable {
    Error error;
    std::string bytes;
  };

  Change change;
  std::optional<Undecodable> undecodable;  ///< If set, it replaces `change`.
  bool held = false;                       ///< The change must be offered again.

  bool is_row() const {
    return undecodable || std::holds_alternative<Insert>(change) ||
           std::holds_alternative<LogicalMessage>(change);
  }
};

/// The state of the transaction being read, which is reset at each Begin.
struct OpenTransaction {
  /// A non-transactional message is a transaction of its own.
  enum class Lone : std::uint8_t { no, begun, settled };

  RowContext context;
  ProduceOptions produce_options;
  bool settled_before = false;  ///< The transaction is a replay and is skipped.
  std::uint64_t rows = 0;
  std::uint64_t digest = 0;  ///< Covers the rows so far; see ResumePoint::partial_digest.
  Lone lone = Lone::no;
  Annotations annotations;
};

}  // namespace outrider
