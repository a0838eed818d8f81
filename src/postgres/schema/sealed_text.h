// Seals SQL against the tools that carry it to the server.
//
// Drivers replace what looks like a parameter, even within quotes. Editors and templates indent
// lines and change their ends, and a client may assume any encoding. A sealed text is plain ASCII
// that gives none of them a hold, and the server restores it byte for byte. Pure.
#pragma once

#include <string>
#include <string_view>

namespace outrider {

/// Returns an SQL expression whose value is `text`, which must be UTF-8. Each line of the text gets
/// a margin that ends with "|", and a byte that a tool may change becomes "#" and three octal
/// digits. The expression expects pg_catalog at the head of the search path.
std::string sealed_text_sql(std::string_view text);

}  // namespace outrider
