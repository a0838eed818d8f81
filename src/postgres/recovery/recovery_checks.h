// RecoveryChecks runs the statements before and after a recovery takes its snapshot.
//
// Before, it fixes the floors and waits for the open writers: a commit that the slot has passed may
// not be visible yet. After, it looks for signs that rows have left the tables. Owns one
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

#include "outrider/checkpoint/recovery_progress.h"
#include "postgres/client/notes.h"
#include "postgres/client/side_connection.h"
#include "postgres/receipts/receipt_definition.h"

namespace outrider {

class RecoveryChecks {
 public:
  RecoveryChecks(EventLoop& loop, const SourceConfig& source, const DsnProvider& dsn, NoteSink note,
                 std::vector<TableReceipts> tables, const RecoveryProgress& progress);

  Result<> drive(Now now);
  std::optional<MonoTime> deadline() const;
  void close() { runner_.close(); }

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
  /// The outbox tables that went during the gap, with whatever rows they had.
  const std::vector<std::string>& dropped() const { return dropped_; }

 private:
  enum class Step : std::uint8_t { floors, writers, snapshot, orphans, done };

  Result<> send(const std::string& sql, Now now,
                void (RecoveryChecks::*take)(const QueryResult&, Now));
  void take_floors(const QueryResult& rows, Now now);
  void take_writers(const QueryResult& rows, Now now);
  void take_orphans(const QueryResult& rows, Now now);

  SideConnection runner_;
  const NoteSink note_;
  const std::vector<TableReceipts> tables_;
  const std::string floors_sql_;
  Step step_ = Step::floors;
  MonoTime due_{};
  std::map<std::string, Second> floors_;
  std::vector<std::string> dropped_;
  std::optional<std::set<std::string>> awaited_;
  MonoTime awaited_since_{};
  Trouble wait_;
  std::size_t checked_ = 0;
  std::string objection_;
};

}  // namespace outrider
