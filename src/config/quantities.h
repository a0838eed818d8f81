// Quantities: a number as people write it, with a unit of time or size where the option has one.
//
// "5000", "10_000", "5s", "1m 30s", "PT5S", "10MiB", "1.5 GB"; units in any letter case. Exact:
// what is no whole number of the option's own unit is refused, never rounded. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace outrider {

enum class Measure : std::uint8_t { count, milliseconds, microseconds, bytes };

/// By an option's name, in which its unit stands.
Measure measure_of(std::string_view key);

std::optional<std::int64_t> parse_quantity(std::string_view text, Measure measure);

}  // namespace outrider
