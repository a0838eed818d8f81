#include "postgres/polling/vanished_rows.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"

namespace outrider {

std::string TableCounts::sql(const PolledTable& table) {
  return fmt::format(
      R"(SELECT pg_catalog.sum(relid::bigint) AS members,
  pg_catalog.count(*) AS tables,
  pg_catalog.sum(pg_catalog.pg_stat_get_tuples_inserted(relid)) AS inserted,
  pg_catalog.sum(pg_catalog.pg_stat_get_tuples_updated(relid)) AS updated,
  pg_catalog.sum(pg_catalog.pg_stat_get_tuples_deleted(relid)) AS deleted,
  pg_catalog.sum(pg_catalog.pg_stat_get_live_tuples(relid)) AS live,
  pg_catalog.max(pg_catalog.pg_relation_size(relid))
    / pg_catalog.current_setting('block_size')::integer AS pages,
  pg_catalog.txid_snapshot_xmin(pg_catalog.txid_current_snapshot()) % 4294967296 AS oldest_xid,
  pg_catalog.current_setting('server_version_num')::integer >= 150000 AS are_prompt,
  EXISTS (
    SELECT FROM pg_catalog.pg_stat_get_activity(NULL) a
    WHERE a.pid <> pg_catalog.pg_backend_pid()
      AND a.application_name IN (
        'outrider_polling', pg_catalog.current_setting('application_name'))
      AND a.datid = (
        SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())
  ) AS has_peers
FROM pg_catalog.unnest({tree}) relid)",
      fmt::arg("tree", table_tree_sql(table.oid_sql())));
}

TableCounts TableCounts::of(const QueryResult& rows) {
  const auto count = [&rows](const char* name) { return rows.number(0, name).value_or(0); };
  return {.members = rows.text(0, "members"),
          .inserted = count("inserted"),
          .updated = count("updated"),
          .deleted = count("deleted"),
          .live = count("live"),
          .pages = count("pages"),
          .tables = count("tables"),
          .oldest_xid = rows.text(0, "oldest_xid"),
          .has_peers = rows.is_true(0, "has_peers"),
          .are_prompt = rows.is_true(0, "are_prompt")};
}

// A scheduled event may be cancelled, and under a filter the rows may be another pipeline's. Just
// after a start, the clean-up may delete rows that the relay before this one has sent.
VanishedRows::VanishedRows(const PipelineConfig& pipeline)
    : is_ordinary_(!pipeline.source.polling.due_column.empty() || !pipeline.outbox.filter.empty()),
      relays_delete_(pipeline.source.polling.on_success == OnPublished::remove),
      knows_start_(pipeline.cleanup.retention_ms == 0) {}

void VanishedRows::add(TableCounts counts) {
  if (!samples_.empty()) {
    const TableCounts& last = samples_.back();
    const bool were_reset = counts.inserted < last.inserted || counts.updated < last.updated ||
                            counts.deleted < last.deleted;
    if (were_reset || counts.members != last.members) {
      samples_.clear();
      begins_with_first_ = true;
    }
  }
  samples_.push_back(std::move(counts));
  if (samples_.size() <= kSamplesMax) return;
  samples_.pop_front();
  begins_with_first_ = false;
}

// Sends count over all samples, but inserts only over the inner ones: an insert may be reported
// after its row was sent, and another relay's mark after the row was purged.
VanishedRows::Balance VanishedRows::balance() const {
  const bool has_peers = std::ranges::any_of(samples_, &TableCounts::has_peers);
  // Another relay's deletes look like the application's.
  if (is_ordinary_ || samples_.empty() || (has_peers && relays_delete_)) return {};
  const std::size_t first = begins_with_first_ && knows_start_ ? 0 : kLateSamples;
  const std::size_t unsettled = has_peers ? kLateSamples : 0;
  Balance sum;
  for (std::size_t i = first + 1; i + unsettled < samples_.size(); ++i) {
    const TableCounts& before = samples_[i - 1];
    const TableCounts& after = samples_[i];
    const std::int64_t inserted = after.inserted - before.inserted;
    const std::int64_t deleted = after.deleted - before.deleted;
    const std::int64_t committed =
        std::clamp<std::int64_t>(after.live - before.live + deleted, 0, inserted);
    sum.unsent += committed;
    // An older server may report an insert hours late, and by chance together with a purge.
    const bool may_be_purge = !after.are_prompt && before.live + after.live > 0;
    if (deleted <= inserted && !may_be_purge) sum.at_once += std::min(deleted, committed);
  }
  sum.unsent -= std::max(samples_.back().taken - samples_.front().taken,
                         samples_.back().updated - samples_.front().updated);
  return sum;
}

std::int64_t VanishedRows::count(std::int64_t kept) const {
  const Balance sum = balance();
  return std::max<std::int64_t>(0, std::min(sum.at_once, sum.unsent - kept));
}

std::string VanishedRows::kept_sql(const PolledTable& table) const {
  return fmt::format(
      R"(SELECT pg_catalog.count(*) AS kept
FROM (
  SELECT FROM {table}
  WHERE pg_catalog.age(xmin) <= pg_catalog.age({xid}::pg_catalog.xid) OR {waits}
  LIMIT {unsent}) written)",
      fmt::arg("table", quote_table_name(table.table.name)),
      fmt::arg("xid", quote_literal(samples_.front().oldest_xid)),
      fmt::arg("waits", table.book.waits()), fmt::arg("unsent", balance().unsent));
}

}  // namespace outrider
