// TableDirectory knows which outbox tables of a pipeline have receipts, and by which columns.
//
// A refresh reads the catalog and outrider.receipt_tables, and corrects the latter. Its owner runs
// statement() and passes the rows to take() for as long as is_refreshing(). Pure. Thread: loop.
// Limits: kLayoutsMax cached layouts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "postgres/receipts/receipt_batch.h"
#include "postgres/receipts/receipt_registry.h"

namespace outrider {

/// Why the catalog alone rules out a recovery of this table, with the remedy.
Trouble recovery_obstacle(const CandidateTable& table);

class TableDirectory {
 public:
  static constexpr std::size_t kLayoutsMax = 10'000;

  struct Table : RegisteredTable {
    bool has_time_index = false;
    bool is_sortable = false;
    std::string activity = {};
    /// The definition before the last change, whose columns the stream may still name.
    std::optional<ReceiptDefinition> former_definition = {};
  };
  enum class Refresh : std::uint8_t {
    read_only,
    align,
    anew,  ///< Also makes the receipts of every table begin anew.
  };

  /// `config` has passed with_native_columns(), and outlives the directory.
  explicit TableDirectory(const PipelineConfig& config);

  /// `with`: a statement for the same transaction as the corrections, with its semicolon.
  void begin_refresh(Refresh how, std::string with = {});
  void cancel_refresh() { step_ = Step::none; }
  bool is_refreshing() const { return step_ != Step::none; }
  std::string statement() const;
  void take(const QueryResult& rows);

  /// By their quoted names, as of the last refresh.
  const std::map<std::string, Table>& tables() const { return tables_; }
  /// Why single tables have no receipts.
  const std::vector<Error>& obstacles() const { return obstacles_; }
  /// The same, and why single tables with receipts cannot be read by a recovery.
  std::vector<Error> recovery_obstacles() const;
  /// For each table that has gone since a gap began, and not by a rename, a clause that says so.
  std::map<std::string, std::string> dropped_since(WallTime gap_from) const;

  /// Null if the row's table or columns are new, until a refresh has looked for them.
  const IdentityColumns* columns_of(const Insert& insert);

 private:
  enum class Step : std::uint8_t { none, catalog, registry, align };
  struct Layout {
    QualifiedName table;
    IdentityColumns columns;
  };

  void finish(std::vector<RegisteredTable> registered);
  const Table* find(const std::string& outbox, const Relation& relation) const;

  const PipelineConfig& config_;
  const std::string catalog_sql_;

  Step step_ = Step::none;
  Refresh how_ = Refresh::read_only;
  std::vector<CandidateTable> candidates_;
  std::string corrections_;

  std::map<std::string, Table> tables_;
  std::vector<Error> obstacles_;
  std::unordered_map<std::uint64_t, Layout> layouts_;
  std::optional<std::uint64_t> looked_up_;  ///< The layout for which a refresh was last begun.
};

}  // namespace outrider
