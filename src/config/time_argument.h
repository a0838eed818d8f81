// Points in time and durations on the command line, in one grammar for all commands.
//
// Durations are those of the configuration file (quantities.h). The functions are pure, and their
// errors are of kind `configuration`.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"

namespace outrider {

/// Parses a duration such as "90s" or "1h30m". A number without a unit is refused.
std::optional<std::chrono::milliseconds> parse_duration(std::string_view text);

/// Reads an ISO 8601 date with an optional time and offset (default UTC), "@SECONDS" since 1970,
/// "now", or an age such as "1h", which counts back from `now`.
Result<WallTime> parse_time(const std::string& text, WallTime now);

/// Formats the time as a PostgreSQL timestamp in UTC.
std::string sql_time_text(WallTime time);

}  // namespace outrider
