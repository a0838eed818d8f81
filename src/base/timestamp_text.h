// Timestamps as text: PostgreSQL's ISO style to microseconds since 1970, and RFC 3339 back.
//
// `YYYY-MM-DD HH:MM:SS[.f{1,6}][+HH[:MM[:SS]]][ BC]`, with four or more digits of year. Exact, no
// locale, no time zone data. Nothing is returned for another form, for a date that does not exist,
// for "infinity", and for an instant outside WallTime. Source: server, datetime.c, EncodeDateTime.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"

namespace outrider {

std::optional<WallTime> parse_timestamptz(std::string_view text);
/// Of a `timestamp`, which has no zone: read as UTC.
std::optional<WallTime> parse_timestamp(std::string_view text);

/// "2026-12-24T18:00:00.123Z", for years 0 to 9999; nothing for others.
std::optional<std::string> rfc3339_text(std::int64_t epoch_ms);

}  // namespace outrider
