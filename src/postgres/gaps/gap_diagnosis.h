// The diagnosis of an open gap: what is missing, since when and why, and the next step.
//
// The log, the status, the page, doctor, `gaps` and `repair` all take their words from here. Pure.
#pragma once

#include <span>
#include <string>

#include "core/model/remedy.h"
#include "postgres/client/notes.h"
#include "postgres/gaps/gap_book.h"

namespace outrider {

inline bool has_known_start(const Gap& gap) { return gap.from != WallTime(); }

/// Such as "5 rows are missing".
std::string missing_rows_words(std::int64_t rows);
/// What is or may be missing, where, when and why.
std::string gap_message(const Gap& gap);
/// Its text is the one next step. Its steps also offer to give the events up.
Remedy gap_remedy(const Gap& gap);
/// Whether there are gaps, and a repair has sent all that it can for each of them.
bool has_only_rewrites(std::span<const Gap> gaps);
/// The log's line about a gap that has opened or changed.
SourceNote gap_alarm(const Gap& gap, std::string message);

}  // namespace outrider
