// RecoveryRun is one recovery: it gives the rows that lack a receipt and precede the slot.
//
// It reads them as a resumed snapshot does. A look ahead in the stream finds the rows that the slot
// still has, which are left to it, and each page is a transaction with a made-up position below the
// slot's. Owns the reader and the checks. The stream and the receipts outlive it. Thread: loop.
// Errors break it. Limits: those of TableRows and SortedRows.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "config/config.h"
#include "core/checkpoint/recovery_progress.h"
#include "postgres/receipts/receipt_table.h"
#include "postgres/recovery/carried_receipts.h"
#include "postgres/recovery/recovery_checks.h"
#include "postgres/replication/slot_source.h"
#include "postgres/snapshot/look_ahead.h"
#include "postgres/snapshot/table_rows.h"

namespace outrider {

class RecoveryRun {
 public:
  enum class Stage : std::uint8_t {
    checking,
    checked,  ///< The owner reads the checks, and calls send_rows() or skip_rows().
    looking,
    rows,
    settling,  ///< All rows were given, and await their receipts.
    closing,   ///< The slot's position is being stored with the receipts.
    over,
  };

  struct Parts {
    EventLoop& loop;
    const PipelineConfig& config;
    const DsnProvider& dsn;
    const NoteSink& note;
    SlotSource& stream;
    const ReceiptTable& receipts;
  };

  /// `late`: the tables to read; empty: all that have receipts.
  RecoveryRun(const Parts& parts, RecoveryProgress progress, LateRows::Tables late);

  /// As ChangeSource::join(). The first call takes the slot's position from `start`.
  void join(std::optional<StoredPosition>& stored, StreamStart& start);
  void link_lost();
  Result<> drive(Now now);
  std::optional<MonoTime> deadline() const;

  Result<bool> next(Change& change, Now now);
  bool has_buffered() const;
  bool awaits_acknowledgement() const { return stage_ == Stage::settling || awaits_receipts(); }
  void send_rows(Now now);
  void skip_rows();
  void note_progress(Lsn flushed, bool is_settled);

  ResumePoint written(const ResumePoint& point) const;
  Stage stage() const { return stage_; }
  bool is_joined() const { return is_joined_; }
  bool is_broken() const { return is_broken_; }
  Lsn until() const { return until_; }
  const RecoveryProgress& progress() const { return progress_; }
  const RecoveryChecks& checks() const { return checks_; }
  RecoveryChecks& checks() { return checks_; }
  const TableRows& rows() const { return rows_; }
  RowReader& reader() { return rows_.reader(); }

 private:
  std::unique_ptr<RowReader> make_reader() const;
  TableReceipts receipts_of(const PagedTable& table) const;
  Result<> advance(Now now);
  Result<bool> look_ahead(Change& change, Now now);
  Result<bool> next_row(Change& change, Now now);
  bool holds_up_healthy_stream() const;
  bool is_interrupted() const;
  bool awaits_receipts() const;
  bool exactly_once() const { return parts_.config.delivery.guarantee == Delivery::exactly_once; }
  void break_off();

  const Parts parts_;
  const RecoveryProgress progress_;
  RecoveryChecks checks_;
  TableRows rows_;
  std::optional<LookAhead> look_;
  CarriedReceipts carried_;
  Stage stage_ = Stage::checking;
  Lsn until_;
  Lsn given_until_;  ///< The end of the last whole page of this stream.
  MonoTime moved_at_{};
  std::optional<MonoTime> gives_up_at_;
  bool is_in_page_ = false;
  bool is_settled_ = false;
  bool is_joined_ = false;
  bool is_broken_ = false;
};

}  // namespace outrider
