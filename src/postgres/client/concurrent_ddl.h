// Recognises those of our own statements that the server refuses inside a transaction.
//
// Several statements in one text are a transaction too, so nothing may be sent with them. Pure.
#pragma once

#include <string_view>

namespace outrider {

inline bool is_concurrent_ddl(std::string_view sql) {
  return sql.starts_with("CREATE INDEX CONCURRENTLY ") ||
         sql.starts_with("DROP INDEX CONCURRENTLY ");
}

}  // namespace outrider
