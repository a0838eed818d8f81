// MessageParts: cuts a record whose value is too large for the broker into several messages.
//
// The whole message is tried first, and the size is halved each time the broker rejects it as too
// large. Each part has the record's key and headers, a piece of its value, and the header
// kPartHeader, by which a consumer joins the pieces (docs/reference/records.md). Thread: loop.
// Pure.
#pragma once

#include <cstddef>
#include <string_view>

#include "sinks/keyed/identity.h"
#include "sinks/keyed/transport.h"

namespace outrider {

/// The header on each part of a split record. Its value is "OFFSET/TOTAL": the part's offset and
/// the size of the whole value, in bytes.
inline constexpr std::string_view kPartHeader = "outrider.part";

class MessageParts {
 public:
  /// Splitting stops at this size: if so small a part is rejected, the headers must be too large.
  static constexpr std::size_t kPartBytesMin = 256;

  explicit MessageParts(MessagePtr whole);

  /// Returns the current part of the record as a message. `identities` makes the part's
  /// deduplication id, and is null if the broker does not deduplicate.
  MessagePtr current(IdentityMaker* identities) const;
  /// Halves the part size after a rejection. Returns false if it is already at the minimum.
  bool halve();
  /// Moves to the next part after a delivery. Returns false if no part is left.
  bool advance();

 private:
  std::string_view piece() const;

  MessagePtr whole_;
  std::string_view value_;  ///< A view of the unsplit message's value.
  std::size_t offset_ = 0;
  std::size_t part_bytes_;
};

}  // namespace outrider
