// java.util.Date as text, in UTC: Date.toString, and the three forms that Kafka Connect's headers
// use. Pure. Errors: none; years have as many digits as they need, at least four.
#pragma once

#include <cstdint>
#include <string>

namespace outrider {

/// "Sun Mar 24 20:52:59 UTC 2019"; days before 15 October 1582 by the Julian calendar.
std::string java_date_text(std::int64_t epoch_ms);

/// Kafka Connect picks the form by the size of the number: a time alone before 1970-01-02, a date
/// alone at midnight, else both.
std::string java_header_date(std::int64_t epoch_ms);

}  // namespace outrider
