// The change at hand and the transaction that it belongs to. Plain data.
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

/// The change that was pulled last.
struct PendingChange {
  struct Undecodable {
    Error error;
    std::string bytes;
  };

  Change change;
  std::optional<Undecodable> undecodable;  ///< In place of `change`.
  bool held = false;                       ///< It could not be taken and is offered again.

  bool is_row() const {
    return undecodable || std::holds_alternative<Insert>(change) ||
           std::holds_alternative<LogicalMessage>(change);
  }
};

/// Replaced whole when a transaction begins.
struct OpenTransaction {
  /// A non-transactional message is a transaction of its own.
  enum class Lone : std::uint8_t { no, begun, settled };

  RowContext context;
  ProduceOptions produce_options;
  bool settled_before = false;  ///< It is replayed, and left out.
  std::uint64_t rows = 0;
  std::uint64_t digest = 0;  ///< Of those rows, as in ResumePoint::partial_digest.
  Lone lone = Lone::no;
  Annotations annotations;
};

}  // namespace outrider
