// Runs a file of sql/ as psql would, so that `outrider init --apply` needs neither psql nor a
// second copy of the SQL.
//
// It supports what those files use: \set, \if, \else, \endif, \gset, \gexec, and variables as
// :name, :'name', :"name" and :{?name}. A variable's value is never parsed as script. It does no
// I/O itself. It returns the first server error, or a `fatal` error for an unsupported feature.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/result.h"
#include "postgres/client/query_result.h"

namespace outrider {

using PsqlVariables = std::map<std::string, std::string, std::less<>>;
using RunStatement = std::function<Result<QueryResult>(const std::string&)>;

Result<> run_psql_script(std::string_view script, PsqlVariables variables, const RunStatement& run);

/// Returns a PL/pgSQL block, without its final semicolon, that does what psql would do with the
/// script. plpgsql_writer.h has the limits.
Result<std::string> psql_as_plpgsql(std::string_view script, PsqlVariables variables);

/// Returns the \set lines that give psql these variables.
std::string psql_set_lines(const PsqlVariables& variables);

}  // namespace outrider
