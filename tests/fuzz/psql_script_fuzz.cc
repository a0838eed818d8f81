// Any text as a psql script: run or refused, never a crash or an endless loop.
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "postgres/schema/psql_script.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view script(reinterpret_cast<const char*>(data), size);
  const auto server = [](const std::string& sql) -> outrider::Result<outrider::QueryResult> {
    if (sql.ends_with('!')) return outrider::fail(outrider::ErrorKind::configuration, "refused");
    return outrider::QueryResult{{"flag", "none"}, {{"t", std::nullopt}}};
  };
  (void)outrider::run_psql_script(script, {{"table", "a'\"\\;"}}, server).has_value();
  (void)outrider::psql_as_plpgsql(script, {{"table", "$sql$"}}).has_value();
  return 0;
}
