// Layers: file, then environment and flags, written one over the other into a LoadedConfig.
//
// Owns nothing; a layer writes what it understands and adds a problem for the rest. Cross-checks
// between values come last, in validate(). load_config_text() is the whole without opening a
// file, for tests and the fuzzer.
#pragma once

#include <string>
#include <string_view>

#include "config/load.h"
#include "config/node.h"
#include "config/options.h"
#include "config/problems.h"

namespace outrider {

/// Load `text` as if it were the file `name`; `request.path` is not opened.
Result<LoadedConfig> load_config_text(const std::string& name, const std::string& text,
                                      const LoadRequest& request = {});

/// The root of the file's tree.
void apply_file(const std::string& name, const Node& root, LoadedConfig& loaded,
                Problems& problems);

/// Environment, then --set. A variable that names no option is a problem, unless `file_text` or an
/// override refers to it.
void apply_overrides(const LoadRequest& request, std::string_view file_text, LoadedConfig& loaded,
                     Problems& problems);

/// Whether the value of `--set path=…` must not be shown. Only an option that holds no secret may
/// be: a section, an entry of a map and a misspelt path may not.
bool override_may_be_secret(std::string_view path);

/// The "path=value" of a valid `--set`, with its secrets masked.
std::string shown_override(std::string_view text);

/// Whether some section has a secret option of that name, such as "dsn".
bool is_secret_key(std::string_view key);

/// What cannot be seen in one value alone. `source` is the place for what stands nowhere;
/// `complete` as in LoadRequest.
void validate(const std::string& source, bool complete, LoadedConfig& loaded, Problems& problems);

/// The variable that names the file.
inline constexpr char kConfigVariable[] = "OUTRIDER_CONFIG";
/// The same for a file that need not be there, as in the image.
inline constexpr char kOptionalConfigVariable[] = "OUTRIDER_CONFIG_IF_EXISTS";

}  // namespace outrider
