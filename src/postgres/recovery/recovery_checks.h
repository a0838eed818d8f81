// RecoveryChecks runs the statements before and after a recovery takes its snapshot.
//
// Before, it fixes the floors and waits for the open writers: a commit that the slot has passed may
// not be visible yet. Late rows need no such wait, since the reconciliation has seen them. After,
// it takes a census of each table, and orders a second look at those that raise no doubt. Owns one
// connection. Thread: loop; nothing blocks. Errors end the recovery's attempt.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/checkpoint/recovery_progress.h"
#include "postgres/client/notes.h"
#include "postgres/client/side_connection.h"
#include "postgres/gaps/gap_book.h"
#include "postgres/receipts/table_census.h"
#include "postgres/receipts/table_directory.h"
#include "postgres/recovery/late_rows.h"

namespace outrider {

class RecoveryChecks {
 public:
  /// `late`: the tables to read; empty: all that have receipts.
  RecoveryChecks(EventLoop& loop, const PipelineConfig& config, const DsnProvider& dsn,
                 NoteSink note, const TableDirectory& directory, LateRows::Tables late,
                 const RecoveryProgress& progress, const Connector& connector = libpq_connector);

  Result<> drive(Now now);
  std::optional<MonoTime> deadline() const;
  void close() { runner_.close(); }
  /// Ends the checks with this objection.
  void object(std::string objection);
  /// Rows that have left these tables then raise the given doubt, and no objection.
  void vouch_for(const std::map<std::string, std::string>& doubts);
  /// Leaves out the rows of the gaps that wait for a person.
  void hold_back(const GapBook& book);
  bool is_for_late_rows() const { return !late_.empty(); }

  /// The snapshot may be taken, and floor_of() is valid.
  bool is_prepared() const { return step_ > Step::writers; }
  void snapshot_is_taken();
  bool is_done() const { return step_ == Step::done; }

  const std::vector<TableReceipts>& tables() const { return tables_; }
  Second floor_of(const std::string& table) const;
  /// The transaction that has been awaited for a while.
  const Trouble& wait() const { return wait_; }
  /// Once done: why nothing may be sent, as a clause; or empty.
  const std::string& objection() const { return objection_; }
  /// By the table, why rows of the gap may be lost although the others are sent, as a clause.
  const std::map<std::string, std::string>& doubts() const { return doubts_; }

 private:
  enum class Step : std::uint8_t { floors, writers, snapshot, census, recheck, done };

  Result<> send(const std::string& sql, Now now,
                void (RecoveryChecks::*take)(const QueryResult&, Now));
  void take_floors(const QueryResult& rows, Now now);
  void take_writers(const QueryResult& rows, Now now);
  void take_census(const QueryResult& rows, Now now);
  void take_recheck(const QueryResult& rows, Now now);

  SideConnection runner_;
  const NoteSink note_;
  const LateRows::Tables late_;
  std::vector<TableReceipts> tables_;
  std::vector<TableCensus> censuses_;  ///< One for each of those.
  const std::string floors_sql_;
  const RecoveryProgress progress_;
  const bool insists_;
  Step step_ = Step::floors;
  MonoTime due_{};
  std::map<std::string, Second> floors_;
  std::map<std::string, Second> held_floors_;
  std::map<std::string, std::string> doubts_;
  std::vector<std::string> undoubted_;
  std::set<std::string> vouched_;
  std::optional<std::set<std::string>> awaited_;
  MonoTime awaited_since_{};
  Trouble wait_;
  std::size_t checked_ = 0;
  std::string objection_;
};

}  // namespace outrider
