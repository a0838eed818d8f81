// The mark of a dead letter whose row may have been sent since, perhaps corrected.
//
// A republish stores this code in the letter before it sends the row. No later refusal replaces it.
#pragma once

namespace outrider {

inline constexpr char kRepublishedCode[] = "REPUBLISHED";
inline constexpr char kRepublishedMessage[] =
    "its row was given to a republish, so this older copy could undo a correction: discard it if "
    "outrider trace shows the event as delivered, or retry it by its number to send it as well";

}  // namespace outrider
