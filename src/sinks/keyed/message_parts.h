// MessageParts: cuts a record whose value is too large for the broker into several messages.
//
// The first part to try is the whole message, and halve() follows each refusal for size. A real
// part has the record's key and headers, a piece of its value, and the header kPartHeader, by which
// a consumer joins the pieces (docs/reference/records.md). Thread: loop. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "sinks/keyed/identity.h"
#include "sinks/keyed/transport.h"

namespace outrider {

/// "OFFSET/TOTAL": where the piece begins, and the size of the whole value, in bytes.
inline constexpr std::string_view kPartHeader = "outrider.part";

class MessageParts {
 public:
  /// If a value of this size is refused, the headers are too large.
  static constexpr std::size_t kPartBytesMin = 256;

  explicit MessageParts(MessagePtr whole);

  /// Returns the part to send now. `identities` is null unless the broker deduplicates.
  MessagePtr current(IdentityMaker* identities) const;
  /// Halves the part size after a rejection. Returns false if it is already at the minimum.
  bool halve();
  /// Moves on after a delivery. Returns false if that was the last part.
  bool advance();

 private:
  std::string_view piece() const;

  MessagePtr whole_;
  std::string_view value_;  ///< Points into `whole_`.
  std::size_t offset_ = 0;
  std::size_t part_bytes_;
};

}  // namespace outrider
