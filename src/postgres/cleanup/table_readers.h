// Finds the readers of each outbox table, for which the clean-up must keep a row until it is sent.
//
// They are the pipeline that cleans up, the other pipelines of its file, each pipeline with
// receipts in this database, and the relays of cleanup.other_slots. Pure.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <vector>

#include "config/config.h"
#include "core/route/table_rule.h"
#include "postgres/cleanup/cleanup_facts.h"
#include "postgres/cleanup/other_slots.h"
#include "postgres/receipts/receipt_registry.h"
#include "postgres/receipts/table_patterns.h"

namespace outrider {

/// The names of the file's pipelines whose DSN has another host, port or database than ours.
using OtherAddresses = std::set<std::string>;

/// The readers that the configuration file shows.
class FileReaders {
 public:
  /// `config` has passed with_native_columns().
  FileReaders(const PipelineConfig& config, const OtherAddresses& elsewhere);

  /// The columns of a query over `c`, a row of pg_class, that add_to() reads.
  std::string columns_sql() const;
  /// Sets the table's `readers`, `marks` and `selected`.
  void add_to(CleanupTable& table, const QueryResult& rows, std::size_t row) const;

 private:
  struct Pipeline {
    std::string name;
    SourceConfig source;
    OutboxConfig outbox;
    TableRule tables;
    bool has_our_address = true;
    /// Its filter makes rows removable, since it cleans up or is in cleanup.other_slots.
    bool is_listed = true;
  };

  std::vector<Pipeline> pipelines_;  ///< The one that cleans up comes first.
  std::vector<std::string> other_types_;
};

/// What the tables of the receipts say; empty where there are none.
struct ReceiptRegistry {
  std::vector<RegisteredTable> tables;
  std::vector<SelectedTables> other_patterns;
};

/// Completes CleanupTable::readers by what the database shows. `has_own`: the pipeline that cleans
/// up writes receipts.
void add_database_readers(CleanupFacts& facts, const ReceiptRegistry& registry,
                          const OtherSlots& slots, bool has_own);

}  // namespace outrider
