#include "core/relay/destination.h"

#include <functional>
#include <optional>
#include <string_view>

namespace outrider {

Destination destination_of(const Record& record, FaultScope scope) {
  constexpr std::uint64_t kFnvPrime = 0x100000001b3U;
  Destination name = 0;
  const auto add = [&name](std::optional<std::string_view> part) {
    name = name * kFnvPrime + (part ? std::hash<std::string_view>()(*part) : 0);
  };
  add(record.topic);
  if (scope == FaultScope::topic) return name;
  add(record.key);
  for (const RecordHeader& header : record.headers) {
    if (header.name == "id") continue;
    add(header.name);
    add(header.value);
  }
  return name;
}

}  // namespace outrider
