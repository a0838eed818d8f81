// The names and the sentence by which `trace` and the status page tell an event's fate. Pure.
#pragma once

#include "service/admin/event_fate.h"

namespace outrider {

/// The members are those of EventAnswer.
struct FateWords {
  const char* state;
  const char* reason;
  const char* source;
  /// May have {broker}, and for a dead letter {why} it is one and where it is {kept}.
  const char* message;
};

FateWords words_of(Fate fate);

}  // namespace outrider
