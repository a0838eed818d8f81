#include "postgres/replication/wal_only_watch.h"

#include <fmt/core.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/parse_number.h"
#include "base/text.h"
#include "core/route/outbox_layout.h"
#include "postgres/catalog/catalog_watch.h"

namespace outrider {

std::string WalOnlyRisk::words() const {
  const std::string cause = deleting_table.empty()
                                ? "they are logical messages"
                                : fmt::format("the rows of {} are deleted at once", deleting_table);
  const char* protection = "No standby is known, and a promotion would lose the slot";
  if (is_failover_slot) {
    protection = "It is a failover slot, which survives a promotion if the standby synchronises it";
  } else if (is_under_patroni) {
    protection = "Patroni keeps the slot through a promotion if it is listed under slots:";
  } else if (has_standby) {
    protection = "The server has a standby, and nothing is known to keep the slot in a promotion";
  }
  const std::string limit =
      keep_mb < 0 ? "max_slot_wal_keep_size is unlimited; a limit would protect the disk, but an "
                    "outage that exceeds it would destroy all events that wait"
                  : fmt::format(
                        "An outage with more than {} of WAL (max_slot_wal_keep_size) destroys all "
                        "events that wait",
                        bytes_words(keep_mb * 1'024 * 1'024));
  return fmt::format(
      "events exist only in the WAL, because {}, so what a lost slot misses cannot be sent later. "
      "{}. {}",
      cause, protection, limit);
}

std::string WalOnlyWatch::ask() {
  std::string columns = fmt::format(
      R"(,
  {standbys} AS standbys,
  pg_catalog.to_jsonb(s) ->> 'failover' AS is_failover,
  pg_catalog.pg_size_bytes(pg_catalog.current_setting('max_slot_wal_keep_size')) AS keep)",
      fmt::arg("standbys", kStandbyCountSql));
  const std::optional<CatalogFacts>& facts = catalog_.facts();
  if (!facts) {
    tables_.clear();
    return columns;
  }
  std::map<std::string, Table> asked;
  for (const CatalogTable& table : facts->tables) {
    if (asked.size() == kTablesMax) break;
    if (table.oid.empty()) continue;
    asked[table.oid] = tables_[table.oid];
    asked[table.oid].name = quote_table_name(table.name);
    // The catalog watch knows the partitions, so this query need not look for them.
    const std::string members = join(
        table.members, ",", [](const CatalogMember& member) { return std::to_string(member.oid); });
    columns += fmt::format(
        R"(,
  (SELECT pg_catalog.concat_ws(
     ',',
     pg_catalog.sum(pg_catalog.pg_stat_get_tuples_inserted(member)),
     pg_catalog.sum(pg_catalog.pg_stat_get_tuples_deleted(member)),
     pg_catalog.sum(pg_catalog.pg_stat_get_live_tuples(member)))
   FROM pg_catalog.unnest('{{{members}}}'::pg_catalog.oid[]) member) AS rows_{oid})",
        fmt::arg("members", members.empty() ? table.oid : members), fmt::arg("oid", table.oid));
  }
  tables_ = std::move(asked);
  return columns;
}

void WalOnlyWatch::take(const QueryResult& rows) {
  if (rows.rows.empty()) return;
  risk_.has_standby = rows.number(0, "standbys").value_or(0) > 0;
  risk_.is_failover_slot = rows.text(0, "is_failover") == "true";
  const std::int64_t keep = rows.number(0, "keep").value_or(-1);
  risk_.keep_mb = keep < 0 ? -1 : keep / 1'024 / 1'024;
  risk_.deleting_table.clear();
  for (auto& [oid, table] : tables_) {
    const std::string text = rows.text(0, "rows_" + oid);
    const std::vector<std::string_view> counts = split_at(text, ',');
    if (counts.size() != 3) continue;
    const Table before = table;
    table.inserted = parse_number(counts[0]).value_or(0);
    table.deleted = parse_number(counts[1]).value_or(0);
    table.live = parse_number(counts[2]).value_or(0);
    // ANALYZE changes the number of live rows too, and a rollback that of the inserted ones.
    const std::int64_t inserted = table.inserted - before.inserted;
    const std::int64_t deleted = table.deleted - before.deleted;
    if (table.live != before.live && inserted != deleted) {
      table.intervals = 0;
    } else if (inserted > 0 && deleted > 0) {
      table.intervals = std::min(table.intervals + 1, kIntervalsNeeded);
    }
    if (table.intervals == kIntervalsNeeded) risk_.deleting_table = table.name;
  }
}

}  // namespace outrider
