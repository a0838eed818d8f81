// What `outrider inbox` prints about a letter: a line of a table, or of JSON.
//
// The rows are those of InboxLetters::page(). Their texts come from events and exceptions, so
// control characters are shown as escapes. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "postgres/client/query_result.h"

namespace outrider {

std::string inbox_table_head();

/// Shortens long texts.
std::string inbox_table_line(const QueryResult& letters, std::size_t row);

/// Has every column, and each of them whole.
std::string inbox_json_line(const QueryResult& letters, std::size_t row);

/// "1 dead letter", "2 dead letters".
std::string inbox_letters_words(std::int64_t count);

}  // namespace outrider
