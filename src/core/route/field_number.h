// Numbers from columns: a record's timestamp and its partition. Pure. Errors: `poison`, naming the
// column and never its value.
#pragma once

#include <cstdint>
#include <optional>

#include "core/route/field_bytes.h"

namespace outrider {

inline constexpr char kTimestampZoneHint[] =
    "if the application writes UTC there, set outbox.timestamp_is_utc: true; otherwise remove "
    "outbox.columns.timestamp, so that records get the time of their commit";

/// Milliseconds since 1970, rounded down, from a timestamptz, a timestamp (if in UTC) or a whole
/// number. Nothing for NULL. Refused before 1970 and at its first millisecond: Kafka's clients take
/// these for "now".
Result<std::optional<std::int64_t>> field_epoch_ms(const Field& field, bool is_utc);

/// Nothing for NULL. Whether the topic has such a partition is the sink's to say.
Result<std::optional<std::int32_t>> field_partition(const Field& field);

}  // namespace outrider
