// Parses a number with an optional unit of time or size.
//
// Examples: "5000", "10_000", "5s", "1m 30s", "PT5S", "10MiB", "1.5 GB"; units ignore case. A value
// that is not a whole number of the option's own unit is refused, never rounded. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace outrider {

enum class Measure : std::uint8_t { count, milliseconds, microseconds, bytes };

/// Derives the unit from an option's name, such as its suffix `_ms`.
Measure measure_of(std::string_view key);

std::optional<std::int64_t> parse_quantity(std::string_view text, Measure measure);

}  // namespace outrider
