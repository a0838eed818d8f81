// Expands ${env:NAME} and ${file:/path} in options that are not secrets, at load time.
//
// Any other "${" is plain text, since topic names and SQL use it too. But an upper-case ${NAME}
// looks like an unexpanded variable and is refused, unless the option has placeholders of its own.
// Doubling the "$" makes any of these three forms literal. Errors are of kind `configuration`. The
// references of one option may expand to at most kExpandedBytesMax bytes.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.h"
#include "config/options.h"

namespace outrider {

inline constexpr std::size_t kExpandedBytesMax = std::size_t{64} * 1024;

/// Expands ${env:…} and ${file:…} in `text`. `bytes_read` accumulates over all values of the
/// option, for the size limit; each reference counts as at least 1 KiB.
Result<std::string> expand_references(const Option& option, std::string_view text,
                                      std::size_t& bytes_read);

/// Escapes `value` so that expand_references() reproduces it literally.
std::string escape_references(const Option& option, std::string_view value);

}  // namespace outrider
