// RowTemplate: an option's text in which ${topic}, ${event_type} and ${header:NAME} stand for parts
// of an event.
//
// Pure. parse() fails with a `configuration` error, and fill() with a `poison` error if a header is
// missing or null.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "core/model/kafka_record.h"
#include "core/route/template_parts.h"

namespace outrider {

class RowTemplate {
 public:
  /// Parses a template. `option` is the configuration option's name, for error messages.
  static Result<RowTemplate> parse(std::string option, std::string_view text);

  bool is_constant() const { return parts_.size() == 1; }

  /// Expands the placeholders for `row`. The returned view is valid until the next call.
  Result<std::string_view> fill(const MappedRow& row);

 private:
  using Kind = TemplatePart::Kind;

  std::string option_;
  std::vector<TemplatePart> parts_;
  std::string filled_;
};

}  // namespace outrider
