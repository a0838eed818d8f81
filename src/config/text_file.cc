#include "config/text_file.h"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "base/text.h"
#include "base/utf8.h"

namespace outrider {

Result<std::string> utf8_file_text(const std::string& path, std::string_view bytes) {
  const auto convert_from = [&path](std::string_view encoding) {
    return fmt::format("iconv -f {} -t UTF-8 {} > {}", encoding, shell_word(path),
                       shell_word(path + ".utf8"));
  };
  // Zero bytes are valid UTF-8, but a YAML parser would take them for another encoding.
  if (bytes.find('\0') != std::string_view::npos) {
    return fail(ErrorKind::configuration, path + " is not UTF-8: it has zero bytes, as UTF-16 has",
                "save it as UTF-8, or convert it: " + convert_from("UTF-16"));
  }
  if (is_utf8(bytes)) return std::string(without_byte_order_mark(bytes));
  const std::vector<std::string_view> lines = split_at(bytes, '\n');
  const auto number = std::ranges::find_if_not(lines, is_utf8) - lines.begin() + 1;
  return fail(ErrorKind::configuration, fmt::format("{}: line {} is not UTF-8", path, number),
              "retype that line, or convert the whole file from its encoding, as in: " +
                  convert_from("ISO-8859-1"));
}

}  // namespace outrider
