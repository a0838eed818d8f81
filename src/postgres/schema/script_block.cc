#include "postgres/schema/script_block.h"

#include <fmt/core.h>

#include "base/check.h"
#include "base/json.h"
#include "postgres/client/embedded_sql.h"
#include "postgres/client/sql_text.h"

namespace outrider {

std::string dollar_quoted(std::string_view name, std::string_view text) {
  std::string tag = fmt::format("${}", name);
  const std::string closed = fmt::format("{}$", text);
  while (closed.find(tag + "$") != std::string::npos) tag += '_';
  return fmt::format("{0}${1}{0}$", tag, text);
}

std::string script_block_sql(std::string_view file, const ScriptSettings& settings) {
  constexpr std::string_view kInstallQuote = "$install$";
  const std::string_view script = sql_file_text(file);
  const std::size_t opening = script.find(kInstallQuote);
  const std::size_t closing = script.rfind(kInstallQuote);
  OUTRIDER_CHECK(opening < closing, "the script has a block");
  JsonWriter given(JsonEscapes{.sanitize = false});
  given.open_object();
  for (const auto& [name, value] : settings) given.name(name).text(value);
  given.close_object();
  const std::string block =
      fmt::format("\nDECLARE\n  given CONSTANT jsonb := {};{}", quote_literal(given.json()),
                  script.substr(0, closing).substr(opening + kInstallQuote.size()));
  return "DO " + dollar_quoted("install", block);
}

}  // namespace outrider
