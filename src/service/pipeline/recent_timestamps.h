// Gives the records of polled rows a timestamp that a broker accepts.
//
// A polled row has no commit time, and its `created_at` may be anything that the application wrote.
// The source clamps a future time to the present, and this mapper limits the timestamp's age. The
// ages in the metrics still count from the row's own time. Thread: loop.
#pragma once

#include <chrono>
#include <memory>

#include "base/clock.h"
#include "core/route/record_mapper.h"

namespace outrider {

inline constexpr std::chrono::minutes kPolledTimestampAgeMax{1};

/// Wraps `inner` to limit the age of record timestamps. `clock` must outlive the mapper.
std::unique_ptr<RecordMapper> with_recent_timestamps(std::unique_ptr<RecordMapper> inner,
                                                     const Clock& clock);

}  // namespace outrider
