// Which references of a connection string say where to connect, or as whom.
//
// libpq replaces an empty host, user or database by a default of its own, so an empty secret there
// would lead to another database without a word. Pure; any thread.
#pragma once

#include <cstddef>
#include <vector>

#include "config/references.h"

namespace outrider {

/// Whether glyph `index` is by itself a host, user or database; `values` are conninfo_values().
bool is_connection_target(const Glyphs& glyphs, const std::vector<ConninfoValue>& values,
                          std::size_t index);

/// The error for a reference that is such a part and stands for nothing.
Error empty_target_error(const Glyph& reference);

/// The error for a connection string that is blank once its references are resolved.
Error blank_conninfo_error(const Glyphs& glyphs);

}  // namespace outrider
