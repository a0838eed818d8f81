// Gives the records of polled rows a timestamp that a broker accepts.
//
// A polled row has no commit time, and its `created_at` may be anything that the application wrote.
// The source brings it back to the present if it lies ahead, and this keeps it from lying far back.
// The ages in the metrics still count from the row's own time. Thread: loop.
#pragma once

#include <chrono>
#include <memory>

#include "outrider/base/clock.h"
#include "outrider/route/record_mapper.h"

namespace outrider {

inline constexpr std::chrono::minutes kPolledTimestampAgeMax{1};

/// `clock` outlives the mapper.
std::unique_ptr<RecordMapper> with_recent_timestamps(std::unique_ptr<RecordMapper> inner,
                                                     const Clock& clock);

}  // namespace outrider
