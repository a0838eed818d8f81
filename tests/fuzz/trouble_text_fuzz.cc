// Any text as a trouble, and as the key of the event that waits, which must change no part.
#include <cstddef>
#include <cstdint>
#include <string>

#include "admin/trouble_text.h"
#include "outrider/base/check.h"
#include "outrider/base/text.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string text(reinterpret_cast<const char*>(data), size);
  static_cast<void>(outrider::network_failure_in(text));
  OUTRIDER_CHECK(text.starts_with(outrider::split_trouble(text).detail), "the detail is unchanged");
  const outrider::TroubleParts parts =
      outrider::split_trouble(R"(m; hint: h; the first event that waits is "1" (type "t", key )" +
                              outrider::quote_escaping(text, '"') + ")");
  OUTRIDER_CHECK(parts.message == "m" && parts.hint == "h" && parts.event == "\"1\"" &&
                     parts.detail == "m; hint: h",
                 "a key is in no part");
  return 0;
}
