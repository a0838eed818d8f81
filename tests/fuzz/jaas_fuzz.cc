// Any text as a JAAS line, and as the password in one: it comes out as it went in, and adds no
// option. The mapping to the client's properties takes any line.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "base/text.h"
#include "formats/debezium/import/import_login.h"
#include "formats/debezium/import/syntax/jaas_line.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  outrider::ImportDraft draft;
  static_cast<void>(outrider::take_jaas(draft, text));
  for (const char quote : {'"', '\''}) {
    const auto line = outrider::JaasLine::parse(
        "a.Module required password = " + outrider::quote_escaping(text, quote) + " username=me;");
    OUTRIDER_CHECK(line.options.size() == 2 && line.option("password") == text &&
                       line.option("username") == "me",
                   "a quoted value stays one value");
  }
  return 0;
}
