#include "formats/registry/row_template.h"

#include <algorithm>
#include <utility>

namespace outrider {

Result<RowTemplate> RowTemplate::parse(std::string option, std::string_view text) {
  RowTemplate made;
  OUTRIDER_TRY(made.parts_, parse_template_parts(option, text, Kind::event_type));
  made.option_ = std::move(option);
  return made;
}

Result<std::string_view> RowTemplate::fill(const MappedRow& row) {
  filled_.clear();
  for (const TemplatePart& part : parts_) {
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
