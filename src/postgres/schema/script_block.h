// Turns a script of sql/ into one DO statement, which needs no psql.
//
// Such a script has its PL/pgSQL between two $install$ quotes. Under psql, the lines around them
// hand the -v variables to the block as the JSON constant `given`, and here we do the same. Pure.
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace outrider {

/// The members of `given`. No default of the script's psql lines applies.
using ScriptSettings = std::map<std::string, std::string>;

/// Returns the statement without its final semicolon.
std::string script_block_sql(std::string_view file, const ScriptSettings& settings);

/// Returns `text` between dollar quotes whose tag begins with `name` and does not occur in it.
std::string dollar_quoted(std::string_view name, std::string_view text);

}  // namespace outrider
