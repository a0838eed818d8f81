// Finds the readers of each outbox table, for which the clean-up must keep a row until it is sent.
//
// They are the pipeline that cleans up, the other pipelines of its file, each pipeline with
// receipts in this database, the owner of a polled table, and the relays of cleanup.other_slots.
// Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "config/config.h"
#include "core/route/table_rule.h"
#include "postgres/cleanup/cleanup_facts.h"
#include "postgres/cleanup/other_slots.h"
#include "postgres/peers/pipeline_profile.h"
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

/// The readers that the database shows, for one round. The rows of each statement go to take().
class DatabaseReaders {
 public:
  DatabaseReaders() = default;
  DatabaseReaders(const CleanupFacts& facts, std::string own_slot);

  /// Nothing once all is known.
  std::optional<std::string> next_statement() const;
  void take(const QueryResult& rows, const CleanupConfig& cleanup);
  /// Completes CleanupTable::readers. `has_own`: the pipeline that cleans up writes receipts.
  void add_to(CleanupFacts& facts, const OtherSlots& slots, bool has_own) const;

 private:
  enum class Question : std::uint8_t { patterns, tables, pollers };

  void add_poller(CleanupTable& table) const;

  std::string own_slot_;
  std::vector<Question> questions_;  ///< The next one is the last.
  std::vector<RegisteredTable> tables_;
  std::vector<SelectedTables> other_patterns_;
  std::map<std::string, PipelineProfile> pollers_;  ///< By the quoted name of the table.
};

}  // namespace outrider
