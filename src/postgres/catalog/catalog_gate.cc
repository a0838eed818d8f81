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

Lsn CatalogGate::admit_position(Lsn position) {
  check_.wanted_position = std::max(check_.wanted_position, position);
  return std::min(position, checked_until());
}

bool CatalogGate::admits_message(Lsn position, MonoTime now) {
  if (position <= checked_until()) return true;
  if (std::exchange(check_.waiting_position, position) != position) waiting_since_ = now;
  return false;
}

std::optional<MonoTime> CatalogGate::waiting_since() const {
  return blocks() ? std::optional(waiting_since_) : std::nullopt;
}

// Back off while a streamed transaction is not yet visible to catalog queries. That can last long:
// a commit that waits for a synchronous standby is already in the stream, but still invisible.
std::optional<MonoTime> CatalogGate::deadline() const {
  if (blocks()) return asked_ + std::max<MonoTime::duration>(pause_, (asked_ - waiting_since_) / 4);
  const bool is_wanted = check_.wanted || check_.wanted_position > checked_until();
  return is_wanted ? std::optional(asked_ + long_pause_) : std::nullopt;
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

void CatalogGate::checked(const std::string& snapshot, const std::string& digest,
                          Lsn vouched_until) {
  std::optional<XidSnapshot> seen = XidSnapshot::parse(snapshot);
  check_.snapshot = snapshot;
  check_.digest = digest;
  check_.has_looked = seen.has_value();
  check_.vouched_until = std::max(check_.vouched_until, vouched_until);
  if (vouched_until.is_valid()) {
    check_.unvouched_since.reset();
  } else if (!check_.unvouched_since) {
    check_.unvouched_since = asked_;
  }
  check_.is_stuck = check_.unvouched_since && asked_ - *check_.unvouched_since >= kVouchTimeout;
  // The position is read after the snapshot, so it lies behind every commit that the snapshot sees.
  if (guards_positions_ && !vouched_until.is_valid()) return;
  check_.seen = std::move(seen);
  if (check_.wanted && sees(*check_.wanted)) check_.wanted.reset();
  if (check_.waiting && sees(*check_.waiting)) check_.waiting.reset();
}

}  // namespace outrider
