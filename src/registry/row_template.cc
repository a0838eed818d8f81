#include "registry/row_template.h"

#include <algorithm>
#include <utility>

namespace outrider {

Result<RowTemplate> RowTemplate::parse(std::string option, std::string_view text) {
  constexpr std::string_view kHeader = "header:";
  RowTemplate made;
  made.option_ = std::move(option);
  for (std::size_t open = text.find("${"); open != text.npos; open = text.find("${")) {
    made.parts_.push_back({Kind::text, std::string(text.substr(0, open))});
    const std::size_t close = text.find('}', open);
    const std::string_view name = close == text.npos ? "" : text.substr(open + 2, close - open - 2);
    if (name == "topic") {
      made.parts_.push_back({Kind::topic, {}});
    } else if (name == "event_type") {
      made.parts_.push_back({Kind::event_type, {}});
    } else if (name.starts_with(kHeader) && name != kHeader) {
      made.parts_.push_back({Kind::header, std::string(name.substr(kHeader.size()))});
    } else {
      return fail(ErrorKind::configuration, made.option_ + " has an unknown placeholder",
                  "use ${topic}, ${event_type} or ${header:NAME}");
    }
    text.remove_prefix(close + 1);
  }
  made.parts_.push_back({Kind::text, std::string(text)});
  return made;
}

Result<std::string_view> RowTemplate::fill(const MappedRow& row) {
  filled_.clear();
  for (const Part& part : parts_) {
    if (part.kind == Kind::text) filled_ += part.text;
    if (part.kind == Kind::topic) filled_ += row.record.topic;
    if (part.kind == Kind::event_type) filled_ += row.event.event_type;
    if (part.kind != Kind::header) continue;
    const std::vector<RecordHeader>& headers = row.record.headers;
    const auto header =
        std::ranges::find(headers, std::string_view(part.text), &RecordHeader::name);
    if (header == headers.end() || !header->value) {
      return fail(ErrorKind::poison,
                  "the event has no header \"" + part.text + "\", which " + option_ + " names",
                  "list its column in outbox.headers, and fill it", "NO_SUBJECT");
    }
    filled_ += *header->value;
  }
  return std::string_view(filled_);
}

}  // namespace outrider
