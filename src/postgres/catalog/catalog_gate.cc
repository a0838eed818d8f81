#include "postgres/catalog/catalog_gate.h"

#include <algorithm>
#include <utility>

#include "outrider/base/parse_number.h"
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
    if (const auto xid = parse_number<std::uint64_t>(item)) {
      snapshot.running.push_back(static_cast<std::uint32_t>(*xid));
    } else if (!item.empty()) {
      return std::nullopt;
    }
  }
  return snapshot;
}

bool XidSnapshot::sees(std::uint32_t xid) const {
  return xid_precedes(xid, xmax) && std::find(running.begin(), running.end(), xid) == running.end();
}

void CatalogGate::reset() {
  digest_.reset();
  checked_.reset();
  probed_.reset();
  waiting_.reset();
}

bool CatalogGate::admits(std::uint32_t xid, MonoTime now) {
  if (checked_ && checked_->sees(xid)) {
    return true;
  }
  if (std::exchange(waiting_, xid) != xid) {
    waiting_since_ = now;
  }
  return false;
}

std::optional<MonoTime> CatalogGate::waiting_since() const {
  return waiting_ ? std::optional(waiting_since_) : std::nullopt;
}

std::optional<MonoTime> CatalogGate::deadline() const {
  return waiting_ && !probed_ ? std::optional(next_probe_) : std::nullopt;
}

std::string CatalogGate::ask(const std::string& probe, MonoTime now) {
  // A commit that waits for a synchronous standby is in the stream long before it is visible.
  next_probe_ = now + std::max<MonoTime::duration>(pause_, (now - waiting_since_) / 4);
  std::string sql;
  if (prepared_ != probe) {
    prepared_ = probe;
    sql = "DEALLOCATE ALL; SET LOCAL jit = off; PREPARE outrider_probe AS " + probe + "; ";
  }
  return sql + "EXECUTE outrider_probe";
}

bool CatalogGate::take(const Answer& answer) {
  if (answer.error || answer.rows.rows.empty()) {
    // The event trigger's log may have been dropped: a look finds that out.
    prepared_.clear();
    digest_.reset();
    return true;
  }
  probed_ = XidSnapshot::parse(answer.rows.text(0, "snapshot"));
  const std::string digest = answer.rows.text(0, "digest");
  if (std::exchange(digest_, digest) != digest) {
    return true;
  }
  looked();
  return false;
}

// A periodic look drops the snapshot, so none gets old enough for xids to wrap around it.
void CatalogGate::looked() {
  if (waiting_ && probed_ && probed_->sees(*waiting_)) {
    waiting_.reset();
  }
  checked_ = std::exchange(probed_, std::nullopt);
}

}  // namespace outrider
