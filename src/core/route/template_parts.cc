#include "core/route/template_parts.h"

namespace outrider {

Result<std::vector<TemplatePart>> parse_template_parts(std::string_view option,
                                                       std::string_view text,
                                                       TemplatePart::Kind other) {
  using Kind = TemplatePart::Kind;
  constexpr std::string_view kHeaderPrefix = "header:";
  const std::string other_name = other == Kind::key ? "key" : "event_type";
  std::vector<TemplatePart> parts;
  for (std::size_t open = text.find("${"); open != text.npos; open = text.find("${")) {
    parts.push_back({Kind::text, std::string(text.substr(0, open))});
    const std::size_t close = text.find('}', open);
    const std::string_view name = close == text.npos ? "" : text.substr(open + 2, close - open - 2);
    if (name == "topic") {
      parts.push_back({Kind::topic, {}});
    } else if (name == other_name) {
      parts.push_back({other, {}});
    } else if (name.starts_with(kHeaderPrefix) && name != kHeaderPrefix) {
      parts.push_back({Kind::header, std::string(name.substr(kHeaderPrefix.size()))});
    } else {
      return fail(ErrorKind::configuration, std::string(option) + " has an unknown placeholder",
                  "use ${topic}, ${" + other_name + "} or ${header:NAME}");
    }
    text.remove_prefix(close + 1);
  }
  parts.push_back({Kind::text, std::string(text)});
  return parts;
}

}  // namespace outrider
