#include "postgres/catalog/catalog_checkpoint.h"

#include <algorithm>
#include <vector>

#include "outrider/base/parse_number.h"
#include "postgres/client/sql_text.h"

namespace outrider {

Traces parse_traces(std::string_view text) {
  Traces traces;
  for (const std::string_view item : split_at(text, ',')) {
    if (!item.empty()) {
      traces.emplace(item);
    }
  }
  return traces;
}

bool has_trace(const Traces& traces, TraceKind kind, const Traces& other) {
  return std::any_of(traces.begin(), traces.end(), [&](const std::string& trace) {
    return trace.front() == static_cast<char>(kind) && !other.contains(trace);
  });
}

std::string CatalogCheckpoint::to_string() const {
  return ';' + join({traces.begin(), traces.end()}, ",") + ';' + recorded_since.to_string() + ';' +
         bookmark + ';' + lsn.to_string() + ';' + std::to_string(xid);
}

std::optional<CatalogCheckpoint> CatalogCheckpoint::parse(std::string_view text) {
  const std::vector<std::string_view> fields = split_at(text, ';');
  if (fields.size() < 6) {
    return std::nullopt;
  }
  const std::optional<Lsn> since = Lsn::parse(fields[2]);
  const std::optional<Lsn> seen_at = Lsn::parse(fields[4]);
  const auto oldest = parse_number<std::uint32_t>(fields[5]);
  if (!since || !seen_at || !oldest ||
      fields[3].find_first_not_of("0123456789:,/.") != std::string_view::npos) {
    return std::nullopt;
  }
  return CatalogCheckpoint{parse_traces(fields[1]), *since, std::string(fields[3]), *seen_at,
                           *oldest};
}

}  // namespace outrider
