// Formats an event's state for `trace` and `tail`. Each result ends with a line break. Ids, types
// and topics come from applications, so their control characters are shown as escapes.
#pragma once

#include <string>

#include "service/admin/event_answer.h"

namespace outrider::trace {

std::string answer_json(const EventAnswer& answer);
/// Formats an event's state as a sentence, followed by one line per known field.
std::string answer_paragraph(const EventAnswer& answer);
std::string answer_line(const EventAnswer& answer);

}  // namespace outrider::trace
