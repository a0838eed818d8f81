// ForeignLanes tells a relay that sends missed rows which keys the slot's holder has parked.
//
// A row of such a key goes to the dead-letter writer with the reason `key_parked`. Thread: loop.
#pragma once

#include <string_view>

#include "core/model/kafka_record.h"

namespace outrider {

class ForeignLanes {
 public:
  virtual ~ForeignLanes() = default;

  /// Also true while that is not known. The writer is then busy, and the row is offered again.
  virtual bool holds_back(std::string_view key, std::string_view topic) const = 0;
  /// False while the holder could still send a dead letter of this event after it. The row is then
  /// offered again.
  virtual bool lets_pass(const OutboxEvent& event, const Record& record) = 0;
};

}  // namespace outrider
