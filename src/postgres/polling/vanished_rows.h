// VanishedRows notices rows that were inserted and deleted before any poll saw them.
//
// Such rows show only in the server's counters, which come late and include what was rolled back.
// So a suspicion needs inserts and deletes in one interval that no sent row explains, and holds
// only if the table lacks those rows too. In doubt it finds nothing. Pure. Rules:
// docs/internals/design/sources.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "postgres/polling/polled_table.h"

namespace outrider {

/// The server's counters for a table with its partitions and children.
struct TableCounts {
  std::string members;  ///< Changes with the set of those tables.
  std::int64_t inserted = 0;
  std::int64_t updated = 0;
  std::int64_t deleted = 0;
  std::int64_t live = 0;
  std::int64_t pages = 0;  ///< Of the largest member.
  std::int64_t tables = 1;
  std::string oldest_xid;  ///< No row that commits later has an older one.
  bool has_peers = false;  ///< Another relay may be polling.
  bool are_prompt = true;  ///< From PostgreSQL 15 on, an idle session reports within ten seconds.
  std::int64_t taken = 0;  ///< Rows that this relay has had in its batches.

  static std::string sql(const PolledTable& table);
  static TableCounts of(const QueryResult& rows);
};

class VanishedRows {
 public:
  /// So many samples, at least five seconds apart, outlast the delay of a counter.
  static constexpr std::size_t kLateSamples = 3;
  static constexpr std::size_t kSamplesMax = 4 * kLateSamples;

  explicit VanishedRows(const PipelineConfig& pipeline);

  void add(TableCounts counts);
  /// How many rows have vanished if the table has `kept` of those written during the samples.
  std::int64_t count(std::int64_t kept = 0) const;
  /// The query for `kept`. Requires count() > 0.
  std::string kept_sql(const PolledTable& table) const;

 private:
  struct Balance {
    std::int64_t unsent = 0;   ///< Committed rows beyond those that a relay has had.
    std::int64_t at_once = 0;  ///< Inserts that have a delete in their interval.
  };

  Balance balance() const;

  bool is_ordinary_;
  bool relays_delete_;
  bool knows_start_;  ///< The oldest intervals can be judged although nothing precedes them.
  std::deque<TableCounts> samples_;
  bool begins_with_first_ = true;
};

}  // namespace outrider
