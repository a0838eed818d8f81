// Damage is what the slot, the checkpoint and the receipts say about a pipeline's unsent rows.
//
// `repair` plans by it, and the commands that erase those records ask it first. Nothing here needs
// a relay or changes anything. Blocks; errors are those of the session.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/ports/position.h"
#include "postgres/checkpoints/checkpoint_contents.h"
#include "postgres/client/sql_session.h"
#include "postgres/receipts/receipt_definition.h"
#include "postgres/schema/receipt_state.h"

namespace outrider {

struct Damage {
  std::optional<StoredPosition> checkpoint;
  CheckpointContents contents;
  /// The checkpoint or the receipts show that the pipeline has had a slot.
  bool has_begun = false;
  bool has_slot = false;
  bool slot_name_is_taken = false;  ///< By a slot that is not of this database.
  bool is_other_server = false;
  /// Why the slot lacks rows, as a clause; empty if nothing shows that.
  std::string slot_loss;
  std::string slot_diagnosis;  ///< The same, with its start and what has happened since.
  bool skips_commits = false;  ///< The slot lacks its snapshot, which another server may have.

  /// Invalid unless the receipts record all that was sent.
  Lsn receipts_position;
  /// The slot still has every commit after that position.
  bool receipts_fit_slot = false;
  bool receipts_were_deleted = false;
  struct Table {
    TableReceipts receipts;
    std::optional<std::string> point;  ///< Its verified point; nothing if no relay has seen it.
  };
  std::vector<Table> tables;  ///< Those whose receipts are of their present key and time columns.
  std::set<std::string> time_indexed;  ///< Those of them that have an index on the time.
  /// A clause that names a table which had receipts and is not in `tables`; empty if there is none.
  std::string uncounted;
  /// Why the receipts do not tell all unsent rows, as a clause; empty if they do.
  std::string receipts_defect;
  /// The tables whose receipts exist, but may not match their rows.
  std::set<std::string> mismatched_tables;
  std::string unsortable_table;  ///< One whose key lets no rows be sent from it; or empty.
  Trouble key_fault;             ///< Of that table, with the remedy.
  /// A relay has made the present slot, before it stopped for the loss of the former one.
  bool was_slot_replaced = false;

  /// Null unless the table is one of `tables`.
  const TableReceipts* receipts_of(const std::string& table) const;
};

/// Only a trial, which holds a free slot for a moment, shows that the server would skip commits.
enum class SlotUse : std::uint8_t { none, trial };

Result<Damage> examine_damage(SqlSession& session, const PipelineConfig& given,
                              const std::optional<StoredPosition>& checkpoint,
                              SlotUse use = SlotUse::trial);

/// Whether a relay has noted a new type of the table's key since then. Rows that were sent before
/// have ids that their records lack.
bool was_converted_since(const ReceiptState& state, const std::string& table, WallTime since);

/// What a recovery would say about the rows that have left the tables. Each may be empty.
struct Departures {
  std::string objection;  ///< A row without a receipt may be a sent one that was updated.
  std::string doubt;      ///< Rows of a lost slot may be out of reach.
  std::map<std::string, std::string> changed;  ///< The objection of each table that has one.
  /// The tables whose sent rows have a new key or time, and so perhaps an id that no record has.
  std::set<std::string> rekeyed;

  const std::string& clause() const { return objection.empty() ? doubt : objection; }
};
Result<Departures> find_departures(SqlSession& session, const Damage& damage);

/// The number of rows without a receipt, for each table that has some. It reads the tables.
using UnsentRows = std::map<std::string, std::int64_t>;
Result<UnsentRows> count_unsent_rows(SqlSession& session, const Damage& damage);
/// The same for the seconds of one table from `from` to before `until`. Where an index allows it,
/// it reads them in slices, and calls `on_slice` after each but the last.
Result<std::int64_t> count_unsent_between(SqlSession& session, const Damage& damage,
                                          const TableReceipts& table, Second from, Second until,
                                          const std::function<void()>& on_slice = {});
/// Such as "12 row(s) of public.outbox".
std::string unsent_rows_words(const UnsentRows& rows);

/// The outbox tables that have no column by which their rows can be sorted.
Result<std::vector<std::string>> list_unordered_tables(SqlSession& session,
                                                       const PipelineConfig& pipeline);

}  // namespace outrider
