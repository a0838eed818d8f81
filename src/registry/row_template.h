// RowTemplate: an option's text in which ${topic}, ${event_type} and ${header:NAME} stand for parts
// of an event.
//
// Pure. parse() fails with a `configuration` error, and fill() with a `poison` error if a header is
// missing or null.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "outrider/base/result.h"
#include "outrider/model/kafka_record.h"

namespace outrider {

class RowTemplate {
 public:
  /// Parses a template. `option` is the configuration option's name, for error messages.
  static Result<RowTemplate> parse(std::string option, std::string_view text);

  bool is_constant() const { return parts_.size() == 1; }

  /// Expands the placeholders for `row`. The returned view is valid until the next call.
  Result<std::string_view> fill(const MappedRow& row);

 private:
  enum class Kind : std::uint8_t { text, topic, event_type, header };
  struct Part {
    Kind kind = Kind::text;
    std::string text;
  };

  std::string option_;
  std::vector<Part> parts_;
  std::string filled_;
};

}  // namespace outrider
