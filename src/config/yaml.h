// YAML text to Node, one document, aliases expanded; the door of the YAML library.
//
// Errors: not YAML, more than one document, an alias of something unfinished, or past a limit
// below. Their message has line and column and no content.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/result.h"
#include "config/node.h"

namespace outrider {

/// These two count every copy that an anchor or an alias makes.
inline constexpr std::size_t kYamlNodesMax = 100'000;
inline constexpr std::size_t kYamlTextBytesMax = std::size_t{16} << 20U;
inline constexpr std::size_t kYamlDepthMax = 32;

struct YamlFault {
  std::string message;
  int line = 0;
  int column = 0;
};

enum class YamlDocuments : std::uint8_t { one, all };

/// The document, a Node of kind nothing if there is none; or a list of all documents.
tl::expected<Node, YamlFault> parse_yaml(const std::string& written,
                                         YamlDocuments documents = YamlDocuments::one);

}  // namespace outrider
