#include "core/route/field_number.h"

#include <chrono>
#include <limits>

#include "base/parse_number.h"
#include "base/timestamp_text.h"

namespace outrider {
namespace {

std::optional<std::int64_t> epoch_ms(std::string_view text, bool is_utc) {
  if (const std::optional<std::int64_t> number = parse_number(text)) {
    return number;
  }
  std::optional<WallTime> time = parse_timestamptz(text);
  if (!time && is_utc) {
    time = parse_timestamp(text);
  }
  if (!time) {
    return std::nullopt;
  }
  return std::chrono::floor<std::chrono::milliseconds>(*time).time_since_epoch().count();
}

}  // namespace

Result<std::optional<std::int64_t>> field_epoch_ms(const Field& field, bool is_utc) {
  OUTRIDER_TRY(const std::optional<std::string_view> text, field_text(field));
  if (!text) {
    return std::optional<std::int64_t>();
  }
  const std::optional<std::int64_t> time = epoch_ms(*text, is_utc);
  if (!time && parse_timestamp(*text)) {
    return refuse_field(field, "holds a time without a zone", kTimestampZoneHint);
  }
  if (!time) {
    return refuse_field(field, "does not hold a finite date and time",
                        "write a date and time, or NULL for the time of the commit");
  }
  if (*time <= 0) {
    return refuse_field(field, "is not after 1970-01-01 00:00 UTC, where Kafka's time begins",
                        "write a later time, or NULL for the time of the commit");
  }
  return time;
}

Result<std::optional<std::int32_t>> field_partition(const Field& field) {
  OUTRIDER_TRY(const std::optional<std::string_view> text, field_text(field));
  if (!text) {
    return std::optional<std::int32_t>();
  }
  const std::optional<std::int64_t> number = parse_number(*text);
  if (!number || *number < 0 || *number > std::numeric_limits<std::int32_t>::max()) {
    return refuse_field(field, "is not a valid partition number",
                        "write 0 or more, or NULL to let the key decide");
  }
  return std::optional(static_cast<std::int32_t>(*number));
}

}  // namespace outrider
