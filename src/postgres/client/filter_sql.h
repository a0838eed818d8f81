// A pipeline's filter as an SQL condition, for polling, `republish` and the clean-up.
//
// It must select exactly the rows that route/event_filter.h selects. Pure.
#pragma once

#include <string>
#include <string_view>

#include "core/route/event_filter.h"

namespace outrider {

/// The condition is never NULL. `row` is a prefix such as "o.", or empty.
std::string filter_sql(const FilterConfig& filter, const TypePlace& place, std::string_view row);

}  // namespace outrider
