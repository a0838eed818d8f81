// Recognises the columns and status values of an application's outbox by their usual names.
//
// Case and underscores do not count. These are guesses, so they only ever lead to advice. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "postgres/table/table_description.h"

namespace outrider {

bool means_success(std::string_view value);
bool means_waiting(std::string_view value);
bool means_creation(std::string_view name);

bool looks_like_status(const ColumnTraits& column);
bool looks_like_mark(const ColumnTraits& column);
/// Whether the two belong together, as `is_published` and `published_at` do.
bool looks_like_flag_and_time(const ColumnTraits& flag, const ColumnTraits& time);
bool looks_like_due_time(const ColumnTraits& column);
bool looks_like_attempts(const ColumnTraits& column);
/// Returns the columns that may say when a row was written, the likeliest first.
std::vector<const ColumnTraits*> creation_time_candidates(const TableDescription& table);

/// Returns the SQL condition that a row was cancelled or has failed for good, or nothing if no
/// column seems to tell.
std::string given_up_sql(const std::vector<ColumnTraits>& columns);

}  // namespace outrider
