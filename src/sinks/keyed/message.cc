#include <algorithm>

#include "base/text.h"
#include "base/utf8.h"
#include "sinks/keyed/transport.h"

namespace outrider {

std::string start_of_answer(std::string_view answer) {
  std::string start;
  while (!answer.empty() && start.size() < kAnswerBytesKept) {
    const Utf8Character character = front_character(answer);
    const bool control = character.code < 0x20 || (character.code >= 0x7F && character.code < 0xA0);
    start += control ? " " : character.bytes;
    answer.remove_prefix(character.size);
  }
  return std::string(trim(start, " "));
}

std::string_view event_id_in(const Record& record) {
  const auto id = std::ranges::find(record.headers, "id", &RecordHeader::name);
  return id == record.headers.end() ? "" : id->value.value_or("");
}

}  // namespace outrider
