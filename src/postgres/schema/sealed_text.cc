#include "postgres/schema/sealed_text.h"

#include <fmt/format.h>

#include <cstddef>

#include "base/text.h"
#include "postgres/schema/script_block.h"

namespace outrider {
namespace {

// The expression has no backslash either, so that it can be pasted into a program's string.
constexpr char kUnsealSql[] = R"(convert_from(decode(replace(regexp_replace({sealed},
    '^[^|]*[|]|[^!-~]+$', '', 'gn'), '#', chr(92)), 'escape'), 'UTF8'))";

bool needs_sealing(std::string_view line, std::size_t at) {
  const char previous = at > 0 ? line[at - 1] : '\n';
  const char next = at + 1 < line.size() ? line[at + 1] : '\n';
  switch (line[at]) {
    case '#':
    case '%':
    case '?':
    case '\\':
    case '`':
      return true;
    case ':':
      return previous != ':' && next != ':' && next != '=' && next != ' ' && next != '\n';
    case '$':
      return is_digit(next) || next == '{' || next == '(';
    case '@':
      return is_alnum(next) || next == '_';
    case ' ':
      return next == '\n';
    default:
      return line[at] < ' ' || line[at] > '~';
  }
}

}  // namespace

std::string sealed_text_sql(std::string_view text) {
  const auto seal = [](std::string_view line) {
    std::string sealed = "|";
    for (std::size_t at = 0; at < line.size(); ++at) {
      if (needs_sealing(line, at)) {
        sealed += fmt::format("#{:03o}", static_cast<unsigned char>(line[at]));
      } else {
        sealed += line[at];
      }
    }
    return sealed;
  };
  const std::string lines = join(split_at(text, '\n'), "\n", seal);
  return fmt::format(kUnsealSql, fmt::arg("sealed", dollar_quoted("sealed", lines)));
}

}  // namespace outrider
