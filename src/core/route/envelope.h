// Envelope: the value as a JSON object of the payload and further columns (outbox.envelope).
//
// json and jsonb stand in it as they are, numbers and booleans as such, everything else as text;
// NULL is null, and a column that is ignored because it is missing has no member. Owns the
// object's text. Pure. Errors: `poison`, naming the column.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/large_buffers.h"
#include "config/config.h"
#include "core/route/field_bytes.h"
#include "core/route/outbox_layout.h"

namespace outrider {

class Envelope {
 public:
  /// Errors are `configuration`: two members of one name.
  static Result<Envelope> create(const std::vector<HeaderColumn>& members);

  bool is_used() const { return !names_.empty(); }

  /// Begins the object; add() then takes the members in the order of the configuration.
  Result<> begin(const Field& payload);
  Result<> add(std::size_t member, const Field& field);
  /// Valid until the next begin().
  std::string_view end();
  void release() { release_if_large(text_); }

 private:
  Result<> value(const Field& field);

  std::vector<std::string> names_;  ///< `,"name":`
  std::string text_;
};

}  // namespace outrider
