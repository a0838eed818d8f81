// The forms in which `trace` and `tail` print an answer. Each ends with a line break. Ids, types
// and topics come from applications, so their control characters are shown as escapes.
#pragma once

#include <string>

#include "admin/event_answer.h"

namespace outrider::trace {

std::string answer_json(const EventAnswer& answer);
/// A sentence, and then a line for each fact.
std::string answer_paragraph(const EventAnswer& answer);
std::string answer_line(const EventAnswer& answer);

}  // namespace outrider::trace
