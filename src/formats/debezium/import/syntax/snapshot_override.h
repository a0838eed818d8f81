// Recognises a Debezium snapshot override (a custom SELECT statement) that reads a whole table.
//
// Any other statement is assumed to filter rows, since a snapshot must not publish rows that the
// connector excluded. The function is pure and accepts any text.
#pragma once

#include <string_view>

namespace outrider {

/// Whether the statement is SELECT * FROM `table` ("schema.name"), with an optional ORDER BY of
/// columns.
bool selects_whole_table(std::string_view statement, std::string_view table);

}  // namespace outrider
