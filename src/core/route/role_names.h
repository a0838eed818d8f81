// The names by which the columns of an outbox table, and the members of a message, are recognised.
// Of several that are there the first one counts. A column may have them in any letter case.
#pragma once

#include <array>
#include <string_view>

namespace outrider {

inline constexpr std::array<std::string_view, 1> kIdNames = {"id"};
inline constexpr std::array<std::string_view, 3> kEventTypeNames = {"event_type", "type",
                                                                    "eventtype"};
inline constexpr std::array<std::string_view, 2> kAggregateTypeNames = {"aggregate_type",
                                                                        "aggregatetype"};
inline constexpr std::array<std::string_view, 2> kAggregateIdNames = {"aggregate_id",
                                                                      "aggregateid"};
inline constexpr std::array<std::string_view, 1> kPayloadNames = {"payload"};

}  // namespace outrider
