// ReceiptTable is the ReceiptStore in the source database (sql/receipts.sql).
//
// It owns one connection, which it opens only where the database has receipts, and the receipts
// that are not written yet. One transaction writes a batch of them together with the position.
// Thread: loop; nothing blocks. Errors: see ReceiptStore. Limits: two batches of kBatchBytesMax.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "core/ports/receipt_store.h"
#include "core/ports/write_pace.h"
#include "postgres/client/side_connection.h"
#include "postgres/preflight/wal_context.h"
#include "postgres/receipts/receipt_batch.h"
#include "postgres/receipts/table_directory.h"

namespace outrider {

class ReceiptTable final : public ReceiptStore {
 public:
  static constexpr std::size_t kBatchBytesMax = std::size_t{1} << 20U;

  /// `slot` describes the present stream, and outlives the store. It is null for `republish`, which
  /// writes receipts and no position. `config` has passed with_native_columns().
  ReceiptTable(EventLoop& loop, PipelineConfig config, const DsnProvider& dsn, NoteSink note,
               const OpenedSlot* slot, const Connector& connector = libpq_connector);

  void open(const SlotIdentity& identity, Now now) override;
  const StoredReceipts& loaded() const override { return use_.loaded; }
  void claim(std::string_view writer, bool anew) override;
  void withdraw() override;
  State state() const override;
  bool identify(const Insert& insert, std::string& row) override;
  void add(std::string_view row) override { filling_.add(row); }
  void forgo(std::string_view row) override { filling_.forgo(row); }
  void save(Lsn position, std::uint64_t events, SaveMode mode) override;
  void save_after_stream(Lsn position) override;
  void hold_present_rows() override { use_.holds_rows = true; }
  Lsn durable() const override { return use_.durable; }
  bool is_full() const override { return filling_.bytes() >= kBatchBytesMax; }
  bool has_unwritten() const override {
    return !filling_.empty() || !writing_.empty() || ended_.wanted > ended_.durable;
  }
  Result<> drive(Now now) override;
  std::optional<MonoTime> deadline() const override;

  /// Closes the connection, and forgets the stream.
  void disconnect();
  /// Why the receipts cannot be written, if so.
  const Trouble& trouble() const { return runner_.trouble(); }
  const TableDirectory& directory() const { return directory_; }
  /// Has the directory read again, unless that is under way.
  void refresh();
  /// The position is stored soon after the stream has reached it, even by an idle pipeline.
  void await(Lsn position) { use_.awaited = std::max(use_.awaited, position); }
  /// Grows at a write unless the server shows that no other transaction has written since the last.
  std::uint64_t server_activity() const { return server_activity_; }

  /// Is called when the pipeline has to go on without the receipts that it had.
  std::function<void()> on_lost;
  /// Is called at a claim, with the gaps of a forgotten checkpoint in the form of StoredGaps.
  std::function<void(const std::string&)> on_kept_gaps;

 private:
  enum class Step : std::uint8_t { closed, probe, load, loaded, claim, list, open, unused };
  /// What is valid for one stream only.
  struct Use {
    Step step = Step::closed;
    StoredReceipts loaded;
    std::string kept_gaps;
    std::string writer;
    std::string claim_sql;
    bool anew = false;
    bool holds_rows = false;
    SlotIdentity identity;
    Lsn wanted;
    Lsn durable;
    Lsn awaited;
  };
  /// The position of the last stream that has stored one.
  struct EndedStream {
    SlotIdentity identity;
    Lsn durable;
    Lsn wanted;
  };

  using OnRows = std::function<Result<>(const QueryResult&)>;

  WritePace::Unwritten unwritten() const;
  std::optional<MonoTime> work_due() const;
  Result<> advance(Now now);
  Result<> send(const std::string& sql, OnRows on_rows, Now now);
  Result<> write(Now now);
  Result<> on_loaded(const QueryResult& rows);
  Result<> on_claimed(const QueryResult& rows);
  Result<> on_directory(const QueryResult& rows);
  Result<> on_written(const Answer& answer, Lsn position);
  Result<> on_failure(Error error, Now now);
  Result<> go_without();
  void recovered();

  const PipelineConfig config_;
  const NoteSink note_;
  const OpenedSlot* const slot_;
  SideConnection runner_;
  TableDirectory directory_;
  const int writes_per_position_;  ///< A checkpoint in the source follows each position.
  WritePace pace_;
  Use use_;
  EndedStream ended_;

  ReceiptBatch filling_;
  ReceiptBatch writing_;  ///< Stays until the server has confirmed it.
  std::uint64_t events_ = 0;
  std::uint64_t events_written_ = 0;
  bool is_urgent_ = false;
  bool was_used_ = false;
  std::int64_t lone_xid_ = 0;  ///< Of the last write, if no older transaction was open beside it.
  std::uint64_t server_activity_ = 0;
};

}  // namespace outrider
