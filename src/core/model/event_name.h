// How a message for the operator names an event. It leaves out the event's key, which must not be
// exposed: such messages appear on the status page. Thread: any. Pure.
#pragma once

#include <string>

#include "base/text.h"
#include "core/model/kafka_record.h"

namespace outrider {

/// Returns the text for Error::event, which is empty if the event has no id.
inline std::string event_name(const OutboxEvent& event) {
  if (event.event_id.empty()) return {};
  return quote_escaping(event.event_id, '"') + " (type " + quote_escaping(event.event_type, '"') +
         ")";
}

}  // namespace outrider
