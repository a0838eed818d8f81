// The callback through which init's steps ask the database, so that they need no session of their
// own. Its errors are those of the session behind it.
#pragma once

#include <functional>
#include <string>

#include "base/result.h"
#include "postgres/client/query_result.h"

namespace outrider {

using RunStatement = std::function<Result<QueryResult>(const std::string&)>;

}  // namespace outrider
