// The syntax of options in which ${topic} and the like stand for parts of an event.
//
// Pure. The caller fills the parts in, since a missing value means something else to each.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace outrider {

struct TemplatePart {
  enum class Kind : std::uint8_t { text, topic, key, event_type, header };

  Kind kind = Kind::text;
  std::string text;  ///< The literal text, or the header's name.
};

/// Splits the text of `option` at ${topic}, ${header:NAME} and `other`, which is the key or the
/// event type. Any other placeholder is a `configuration` error.
Result<std::vector<TemplatePart>> parse_template_parts(std::string_view option,
                                                       std::string_view text,
                                                       TemplatePart::Kind other);

}  // namespace outrider
