// RecoveryForecast tells, without a slot, whether the tables allow the recovery of a lost one.
//
// A recovery checks the same once it has its slot, but a relay that then refuses would leave that
// slot unread. The relay and doctor both run statement() and pass the rows to take(), until
// is_done(). The statements change nothing. Pure. Rules: docs/reference/recovery.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "postgres/receipts/lost_slot.h"
#include "postgres/receipts/receipt_registry.h"
#include "postgres/receipts/table_census.h"

namespace outrider {

class RecoveryForecast {
 public:
  /// `config` has passed with_native_columns().
  RecoveryForecast(PipelineConfig config, WallTime gap_from)
      : config_(std::move(config)), gap_from_(gap_from) {}

  bool is_done() const { return step_ == Step::done; }
  std::string statement() const;
  void take(const QueryResult& rows);

  /// Why nothing would be sent from the tables, as a clause; or empty.
  const std::string& obstacle() const { return obstacle_; }
  /// That of the receipts' position.
  std::uint32_t timeline() const { return stored_.timeline; }
  /// That position as it applies to a server; invalid if it does not. `fork` ends timeline().
  Lsn position_on(const std::string& system_id, Lsn wal_end, std::optional<Lsn> fork) const;

 private:
  enum class Step : std::uint8_t { position, catalog, registry, census, done };

  std::string take_position(const QueryResult& rows);
  std::string take_registry(const std::vector<RegisteredTable>& registered);

  PipelineConfig config_;
  WallTime gap_from_;
  Step step_ = Step::position;
  LostSlot stored_;
  bool begins_anew_ = false;
  std::vector<CandidateTable> tables_;
  std::vector<TableCensus> censuses_;
  std::size_t counted_ = 0;
  std::string obstacle_;
};

}  // namespace outrider
