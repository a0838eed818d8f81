// PolledMarks: how the clean-up knows a row that polling has sent.
//
// A mark counts only while a new row cannot have it by default. Pure: the functions build SQL, in
// which `c` is the table's row of pg_class and `o` one of its own rows.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "base/result.h"
#include "config/config.h"
#include "postgres/client/query_result.h"

namespace outrider {

struct PolledMarks {
  std::string column;
  std::string is_sent;  ///< A condition on `o`.
  /// A condition on the column's row `a` of pg_attribute: a new row does not look sent.
  std::string starts_unsent;
  std::string sent_at;  ///< When `o` was sent; empty if no column has that.
};

/// The columns of a query over `c` that take_polled_marks() reads. `polls`: a pipeline is known to
/// poll the table. Their names end in `number`, so that one query can ask for several pipelines.
std::string polled_marks_sql(const MarkConfig& marks, bool polls, std::size_t number);
/// Nothing if the table has no marks that can be trusted.
std::optional<PolledMarks> take_polled_marks(const MarkConfig& marks, const QueryResult& rows,
                                             std::size_t row, std::size_t number);
Error untrusted_marks_error(const MarkConfig& marks, const std::string& table);

}  // namespace outrider
