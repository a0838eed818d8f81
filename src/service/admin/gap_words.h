// The open gaps in the status, /readyz and the answers of `outrider gaps`.
//
// The words of a single gap are those of postgres/gaps/gap_diagnosis.h. Pure. Thread: any.
#pragma once

#include <span>
#include <string>

#include "base/json.h"
#include "postgres/gaps/gap_diagnosis.h"

namespace outrider {

class RelayLog;

/// Writes the array `steps` into the open JSON object.
void append_steps(JsonWriter& json, std::span<const RemedyStep> steps);
/// Such as "2 open gaps, in which at least 5 rows are missing".
std::string gaps_summary(std::span<const Gap> gaps);

/// Writes the array `gaps` into the open JSON object. `adviser` completes their commands.
void append_gaps(JsonWriter& json, std::span<const Gap> gaps, const RelayLog* adviser = nullptr);
/// Likewise for a book, which may be null.
void append_gaps(JsonWriter& json, const GapBook* book, const RelayLog* adviser);
/// Reads an element of that array.
Gap gap_from_status(const JsonDom& json, WallTime now);
/// Returns the suffix for the pipeline's line in /readyz; empty if no gap is open.
std::string readiness_gap_words(const GapBook* book);

}  // namespace outrider
