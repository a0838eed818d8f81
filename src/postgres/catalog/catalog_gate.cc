#include "postgres/catalog/catalog_gate.h"

#include <algorithm>
#include <utility>

#include "base/parse_number.h"
#include "postgres/catalog/catalog_facts.h"
#include "postgres/client/sql_text.h"

namespace outrider {

std::optional<XidSnapshot> XidSnapshot::parse(std::string_view text) {
  const std::vector<std::string_view> fields = split_at(text, ':');
  const auto xmax = fields.size() == 3 ? parse_number<std::uint64_t>(fields[1]) : std::nullopt;
  if (!xmax) {
    return std::nullopt;
  }
  XidSnapshot snapshot{static_cast<std::uint32_t>(*xmax), {}};
  for (const std::string_view item : split_at(fields[2], ',')) {
    const auto xid = parse_number<std::uint64_t>(item);
    if (!xid && !item.empty()) return std::nullopt;
    if (xid) snapshot.running.push_back(static_cast<std::uint32_t>(*xid));
  }
  return snapshot;
}

bool XidSnapshot::sees(std::uint32_t xid) const {
  return xid_precedes(xid, xmax) && std::find(running.begin(), running.end(), xid) == running.end();
}

bool CatalogGate::admits(std::uint32_t xid, MonoTime now) {
  if (!sees(xid) && std::exchange(check_.waiting, xid) != xid) waiting_since_ = now;
  return sees(xid);
}

bool CatalogGate::admits_later(std::uint32_t xid) {
  if (!sees(xid)) check_.wanted = xid;
  return sees(xid);
}

std::optional<MonoTime> CatalogGate::waiting_since() const {
  return check_.waiting ? std::optional(waiting_since_) : std::nullopt;
}

// Back off while a streamed transaction is not yet visible to catalog queries. That can last long:
// a commit that waits for a synchronous standby is already in the stream, but still invisible.
std::optional<MonoTime> CatalogGate::deadline() const {
  if (check_.waiting)
    return asked_ + std::max<MonoTime::duration>(pause_, (asked_ - waiting_since_) / 4);
  return check_.wanted ? std::optional(asked_ + long_pause_) : std::nullopt;
}

std::string CatalogGate::ask(const std::string& probe, MonoTime now, bool is_pooled) {
  asked_ = now;
  const auto since = [&probe](const std::string& snapshot) {
    return "SELECT probe.* FROM (SELECT " + snapshot + "::pg_snapshot AS since) seen, LATERAL (" +
           probe + ") probe";
  };
  if (is_pooled) return since(quote_literal(check_.snapshot));
  std::string sql = "EXECUTE outrider_probe(" + quote_literal(check_.snapshot) + ")";
  if (std::exchange(prepared_, probe) == probe) return sql;
  return "DEALLOCATE ALL; PREPARE outrider_probe(pg_snapshot) AS " + since("$1") + "; " + sql;
}

void CatalogGate::checked(const std::string& snapshot, const std::string& digest) {
  check_ = {snapshot, digest, XidSnapshot::parse(snapshot), check_.waiting, check_.wanted};
  if (check_.wanted && sees(*check_.wanted)) check_.wanted.reset();
  if (check_.waiting && sees(*check_.waiting)) check_.waiting.reset();
}

}  // namespace outrider
