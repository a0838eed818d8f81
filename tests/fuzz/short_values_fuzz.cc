// Any text as a time of the command line, a header's constant and a snapshot override.
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/check.h"
#include "config/time_argument.h"
#include "formats/debezium/connect/header_literal.h"
#include "formats/debezium/import/syntax/snapshot_override.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace outrider;
  const std::string text(reinterpret_cast<const char*>(data), size);
  if (const auto time = parse_time(text, WallTime())) {
    const std::string printed = sql_time_text(*time);
    OUTRIDER_CHECK(
        printed.ends_with("infinity") || parse_time(printed, WallTime()).value() ==
                                             std::chrono::floor<std::chrono::milliseconds>(*time),
        "a printed time can be read back");
  }
  if (const auto literal = parse_header_literal(text)) {
    const auto* kept = literal->value.get<std::string>();
    OUTRIDER_CHECK(kept == nullptr || *kept == text, "a text is not changed");
  }
  if (selects_whole_table(text, "public.outbox")) {
    OUTRIDER_CHECK(!selects_whole_table(text + " LIMIT 1", "public.outbox"), "a limit is a filter");
  }
  return 0;
}
