// CleanupSql: the statements that remove published rows from the outbox tables.
//
// Pure. Which rows are certainly published: with source.mode wal those that transactions wrote
// which had ended when a mark was taken, once the slot is confirmed past that mark, and which did
// not exist before the slot covered the table (docs/adr/0026); in either mode those whose
// processed_at is set. Rows are found by ranges of a table's pages, so that no index is needed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "outrider/base/result.h"
#include "outrider/config/config.h"
#include "outrider/model/change.h"
#include "postgres/client/query_result.h"

namespace outrider {

/// A table without partitions, one partition, or one inheritance child.
struct CleanupLeaf {
  std::size_t table = 0;  ///< Of the configured ones.
  std::string name;       ///< As SQL names it, with its schema.
  std::string oid;
  std::string since_xid;  ///< Of the transaction that made it part of the table; empty: it is none.
  std::int64_t pages = 0;
  bool is_default = false;    ///< The partition for rows of days that nobody made.
  bool is_day = false;        ///< Has an end in time, so that it can go as a whole.
  bool is_over = false;       ///< That end is older than the retention.
  bool through_root = false;  ///< Our role has its rights on the outbox table only.
};

struct CleanupTable {
  QualifiedName name;
  std::string owner;
  bool by_time = false;       ///< Partitioned by ranges of the time column.
  bool is_timestamp = false;  ///< Without time zone: UTC.
  bool has_processed_at = false;
  bool has_refusals = false;  ///< outrider.polling_refusals may name rows of it.
};

struct CleanupFacts {
  std::vector<CleanupTable> tables;
  std::vector<CleanupLeaf> leaves;
};

/// Which rows a mark vouches for; unused in polling mode.
struct CleanupMark {
  std::string xid;         ///< Transactions before it had ended.
  std::string rows_after;  ///< Older rows may never have been published.
};

/// A time and its column, as CleanupSql::noted() writes them; empty if nothing was noted.
struct NotedTime {
  std::string column;
  std::string time;
};
NotedTime take_noted_time(const std::string& noted);

class CleanupSql {
 public:
  /// Errors: a name that is no table's.
  static Result<CleanupSql> create(const PipelineConfig& config);

  std::string facts() const;
  /// Errors: `configuration`, with what repairs it.
  Result<CleanupFacts> take_facts(const QueryResult& rows) const;

  /// `xid`: of the next transaction.
  static std::string next_xid();
  /// `latest`: the highest time of any row that is there; NULL while a transaction before that
  /// number is open, whose rows nobody sees yet.
  std::string latest_row(const CleanupFacts& facts, const std::string& xid) const;
  /// As it is noted with the coverage, and back: empty if it was another column's.
  std::string noted(const std::string& latest) const { return cleanup_.time_column + '=' + latest; }
  std::string rows_after(const std::string& noted) const;
  /// `xid`; and after it, in a statement of its own, `lsn`.
  static std::string horizon();
  static std::string wal_end();

  /// Removes what is published and old from some pages; `removed`.
  std::string remove(const CleanupFacts& facts, const CleanupLeaf& leaf, std::int64_t first_page,
                     std::int64_t pages, const CleanupMark& mark) const;
  /// Counts instead, over all pages: `old`, `removable`.
  std::string count(const CleanupFacts& facts, const CleanupLeaf& leaf,
                    const CleanupMark& mark) const;

  /// Drops or detaches one partition, unless a row of it is not known to be published: then the
  /// statement fails with kNotPublished and changes nothing.
  std::string end_partition(const CleanupFacts& facts, const CleanupLeaf& leaf,
                            const CleanupMark& mark) const;
  /// `day`: each day from today on that has no partition, and no row in the default one.
  std::string missing_days(const CleanupFacts& facts, std::size_t table) const;
  std::string make_partition(const CleanupFacts& facts, std::size_t table,
                             const std::string& day) const;

  static constexpr char kNotPublished[] = "ZO001";

 private:
  explicit CleanupSql(const PipelineConfig& config);

  std::string time_of(const CleanupTable& table) const;
  std::string published(const CleanupTable& table, const CleanupLeaf& leaf,
                        const CleanupMark& mark) const;
  std::string old_enough(const CleanupTable& table) const;
  std::string as_owner(const CleanupTable& table) const;

  CleanupConfig cleanup_;
  std::vector<QualifiedName> tables_;
  bool polls_ = false;
};

}  // namespace outrider
