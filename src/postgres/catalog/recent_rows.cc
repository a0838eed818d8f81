#include "postgres/catalog/recent_rows.h"

#include <algorithm>
#include <set>

#include "outrider/base/xid.h"

namespace outrider {

std::uint64_t row_digest(std::string_view id) {
  if (id.starts_with("\\x")) id.remove_prefix(2);  // The stream gives a bytea without its prefix.
  return id.empty() ? 0 : std::hash<std::string_view>()(id) | 1U;
}

std::uint32_t RecentRows::number_of(const QualifiedName& name) {
  const auto [known, is_new] = numbers_.try_emplace(name);
  if (is_new) {
    known->second = ++last_number_;
    tables_.try_emplace(last_number_);
  }
  return known->second;
}

void RecentRows::add(const Insert& insert, std::uint32_t xid) {
  if (insert.change != nullptr) return;
  const Relation& relation = *insert.relation;
  const auto [known, is_new] = layouts_.try_emplace(relation.layout_id);
  Layout& layout = known->second;
  if (is_new) {
    layout = {number_of(insert.root != nullptr ? *insert.root : relation.name),
              find_id_(relation.columns)};
  }
  const Entry entry{row_digest(insert.text_or_empty(layout.id)), xid, layout.table};
  ++tables_[entry.table].held;
  if (ring_.size() < kRowsMax) {
    ring_.push_back(entry);
    return;
  }
  const Entry gone = std::exchange(ring_[oldest_], entry);
  oldest_ = (oldest_ + 1) % kRowsMax;
  Table& table = tables_[gone.table];
  --table.held;
  ++table.forgotten;
  table.newest_forgotten = std::max(table.newest_forgotten, gone.xid, xid_precedes);
}

// The stream may already have delivered rows under the new name, so the two records are merged.
void RecentRows::rename(std::uint32_t table, const QualifiedName& name) {
  const std::uint32_t number = number_of(name);
  if (number == table) return;
  const Table moved = std::exchange(tables_[table], {});
  Table& target = tables_[number];
  target.held += moved.held;
  target.forgotten += moved.forgotten;
  target.newest_forgotten = std::max(target.newest_forgotten, moved.newest_forgotten, xid_precedes);
  for (Entry& entry : ring_) {
    if (entry.table == table) entry.table = number;
  }
}

void RecentRows::follow(const CatalogFacts& facts) {
  layouts_.clear();  // A table may have become a partition of another.
  std::map<std::string, std::uint32_t> by_oid;
  for (auto& [number, table] : tables_) by_oid[std::exchange(table.oid, {})] = number;
  for (const auto* tables : {&facts.tables, &facts.matches}) {
    for (const CatalogTable& table : *tables) {
      if (table.oid.empty()) continue;
      if (by_oid.contains(table.oid)) rename(by_oid[table.oid], table.name);
      tables_[number_of(table.name)].oid = table.oid;
    }
  }
  std::erase_if(tables_,
                [](const auto& each) { return each.second.oid.empty() && each.second.held == 0; });
  std::erase_if(numbers_, [this](const auto& each) { return !tables_.contains(each.second); });
}

std::optional<DeliveredRows> RecentRows::of(const std::string& oid) const {
  const auto known =
      std::ranges::find_if(tables_, [&oid](const auto& each) { return each.second.oid == oid; });
  if (known == tables_.end()) return std::nullopt;
  const std::uint32_t own = known->first;
  DeliveredRows rows;
  rows.forgotten = known->second.forgotten;
  rows.newest_forgotten = known->second.newest_forgotten;
  std::set<std::uint32_t> nameless;
  for (const auto& [number, table] : tables_) {
    if (table.oid.empty()) nameless.insert(number);
  }
  for (const Entry& entry : ring_) {
    if (entry.table == own) {
      rows.own.emplace(entry.digest, entry.xid);
    } else if (nameless.contains(entry.table)) {
      rows.strays.emplace(entry.digest, entry.xid);
    }
  }
  return rows;
}

}  // namespace outrider
