// The open gaps as an operator reads them: in the status, /readyz, doctor and `outrider gaps`.
//
// All of them use the same sentences. Pure. Thread: any.
#pragma once

#include <span>
#include <string>

#include "base/json.h"
#include "core/model/remedy.h"
#include "postgres/gaps/gap_book.h"

namespace outrider {

/// What is or may be missing, where, when and why.
std::string gap_message(const Gap& gap);
Remedy gap_remedy(const Gap& gap);
/// Writes the array `steps` into the open JSON object.
void append_steps(JsonWriter& json, std::span<const RemedyStep> steps);
/// Such as "2 open gaps, in which at least 5 rows are missing".
std::string gaps_summary(std::span<const Gap> gaps);

/// Writes the array `gaps` into the open JSON object.
void append_gaps(JsonWriter& json, std::span<const Gap> gaps);
/// Likewise for a book, which may be null.
void append_gaps(JsonWriter& json, const GapBook* book);
/// Returns the suffix for the pipeline's line in /readyz; empty if no gap is open.
std::string readiness_gap_words(const GapBook* book);

}  // namespace outrider
