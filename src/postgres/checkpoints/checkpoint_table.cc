#include "postgres/checkpoints/checkpoint_table.h"

#include <algorithm>
#include <utility>

#include "base/hex.h"
#include "core/checkpoint/position_record.h"
#include "core/checkpoint/tenure_numbers.h"
#include "core/checkpoint/witness.h"
#include "postgres/catalog/catalog_state.h"
#include "postgres/client/side_connection.h"

namespace outrider {
namespace {

ConnectionOptions checkpoint_connection(const PipelineConfig& config, const DsnProvider& dsn) {
  ConnectionOptions options =
      SideConnection::options_for(SideConnection::Purpose::checkpoints, config.source, dsn);
  options.dsn_name = checkpoint_dsn_name(config);
  return options;
}

class CheckpointTable final : public DrivenCheckpointStore {
 public:
  CheckpointTable(EventLoop& loop, const PipelineConfig& config, const DsnProvider& dsn,
                  NoteSink note, const Connector& connector)
      : source_name_(config.source.name),
        note_(std::move(note)),
        runner_(loop, checkpoint_connection(config, dsn), connector) {}

  void open(const SlotIdentity& identity, Now now) override;
  void withdraw() override;
  bool is_open() const override { return use_.state == State::open; }
  std::optional<StoredPosition> loaded() const override { return loaded_.stored; }
  void note_snapshot(const std::string& snapshot, Now now) override;
  void note_catalog(std::string_view catalog, Now now) override;
  bool persist_catalog() override { return !use_.book.is_held(); }
  void note_receipts_from(Lsn lsn) override { receipts_from_ = lsn; }
  void save(Lsn lsn, SaveMode mode, Now now) override;
  Lsn durable() const override { return use_.book.limit(); }
  bool settled_at(Lsn lsn) const override { return use_.book.settled_at(lsn); }
  std::string_view writer() const override { return revision_.writer; }
  std::uint64_t tenure() const override { return tenures_.own(); }
  std::uint64_t superseded_tenure() const override { return tenures_.superseded(); }
  bool is_signed() const override { return use_.is_signed; }

  Result<> drive(Now now) override;
  std::optional<MonoTime> deadline() const override;
  Trouble trouble() const override { return runner_.trouble(); }
  std::optional<MonoTime> pending_since() const override { return use_.pending_since; }

 private:
  enum class State : std::uint8_t { closed, loading, open, superseded };
  /// State that is valid only while the relay holds the slot. It is reset whenever the slot is lost
  /// or acquired, so that a stale position is never written.
  struct Use {
    State state = State::closed;
    SlotIdentity identity;
    WitnessBook book;
    bool is_signed = false;
    std::optional<MonoTime> pending_since;
  };
  using OnRows = Result<> (CheckpointTable::*)(const QueryResult&, Now);

  std::optional<MonoTime> work_due() const;
  Result<> advance(Now now);
  Result<> send(const std::string& sql, OnRows on_rows, Now now);
  Result<> write(Lsn lsn, Now now);
  Result<> on_facts(const QueryResult& rows, Now now);
  Result<> on_created(const QueryResult& rows, Now now);
  Result<> on_loaded(const QueryResult& rows, Now now);
  Result<> on_written(const QueryResult& rows, Now now);
  Result<> on_failure(Error error, Now now);
  void recovered();

  const std::string source_name_;
  const NoteSink note_;
  SideConnection runner_;
  /// Whether the checkpoint table was validated on the current connection.
  bool table_checked_ = false;
  CheckpointRevision revision_{random_hex(8), 0};
  TenureNumbers tenures_{revision_.writer};
  std::string snapshot_;
  std::string catalog_;
  Lsn receipts_from_ = Lsn::max();
  LoadedCheckpoint loaded_;
  Use use_;
};

void CheckpointTable::open(const SlotIdentity& identity, Now now) {
  withdraw();
  runner_.follow_stream(now);
  loaded_ = {};
  use_.state = State::loading;
  use_.identity = identity;
}

void CheckpointTable::withdraw() {
  runner_.cancel();
  runner_.forget_failure();
  table_checked_ = false;
  use_ = Use{};
}

void CheckpointTable::note_snapshot(const std::string& snapshot, Now /*now*/) {
  if (snapshot == snapshot_) return;
  snapshot_ = snapshot;
  use_.book.changed();
}

// `catalog` includes the server's WAL position, which our own writes advance. If only that has
// changed, it waits for the next position, or each write would cause the next.
void CheckpointTable::note_catalog(std::string_view catalog, Now /*now*/) {
  if (catalog == catalog_) return;
  if (!CatalogState::decode(catalog).renews(CatalogState::decode(catalog_))) use_.book.hold();
  catalog_ = catalog;
}

void CheckpointTable::save(Lsn lsn, SaveMode mode, Now /*now*/) {
  if (!is_open()) return;
  if (mode == SaveMode::lazy) {
    use_.book.reserve(lsn);
  } else {
    use_.book.settle(lsn);
  }
}

std::optional<MonoTime> CheckpointTable::work_due() const {
  const std::optional<MonoTime> due =
      use_.state == State::loading ? std::optional(MonoTime{}) : use_.book.deadline();
  return due ? std::optional(std::max(*due, runner_.retry_at())) : std::nullopt;
}

std::optional<MonoTime> CheckpointTable::deadline() const {
  return runner_.deadline_for(work_due());
}

Result<> CheckpointTable::drive(Now now) {
  Result<> driven = advance(now);
  return driven ? driven : on_failure(std::move(driven).error(), now);
}

Result<> CheckpointTable::advance(Now now) {
  const auto has_work = [this, now] { return work_due().value_or(MonoTime::max()) <= now.mono; };
  if (runner_.closed() && !has_work()) return {};
  if (is_open() && !use_.pending_since && has_work()) use_.pending_since = now.mono;
  OUTRIDER_TRY(runner_.drive(now));
  if (!runner_.idle() || !has_work()) return {};
  if (!table_checked_) return send(checkpoint_facts_sql(), &CheckpointTable::on_facts, now);
  if (!is_open()) {
    return send(load_checkpoint_sql(use_.identity, source_name_), &CheckpointTable::on_loaded, now);
  }
  const std::optional<Lsn> lsn = use_.book.due(now.mono);
  return lsn ? write(*lsn, now) : Result<>();
}

Result<> CheckpointTable::send(const std::string& sql, OnRows on_rows, Now now) {
  return runner_.send(sql, now, [this, on_rows](const Answer& answer, Now at) -> Result<> {
    if (answer.error) return fail(checkpoint_refusal(*answer.error));
    return (this->*on_rows)(answer.rows, at);
  });
}

Result<> CheckpointTable::write(Lsn lsn, Now now) {
  StoredPosition position{
      use_.identity, {lsn, Lsn{}, 0, 0, snapshot_}, lsn, false, revision_.writer, catalog_};
  position.tenure = tenure();
  position.receipts_from = receipts_from_;
  use_.book.written(now.mono);
  use_.pending_since = use_.pending_since.value_or(now.mono);
  ++revision_.number;
  return send(write_checkpoint_sql(use_.identity, source_name_, encode_position(position, now.wall),
                                   revision_, loaded_.revision),
              &CheckpointTable::on_written, now);
}

Result<> CheckpointTable::on_facts(const QueryResult& rows, Now now) {
  const CheckpointTableFacts facts = take_checkpoint_facts(rows);
  OUTRIDER_TRY(validate_checkpoint_facts(facts));
  table_checked_ = facts.has_table;
  if (facts.has_table) return {};
  return send(create_checkpoint_table_sql(facts), &CheckpointTable::on_created, now);
}

Result<> CheckpointTable::on_created(const QueryResult& /*rows*/, Now /*now*/) {
  note_({LogLevel::info, "created the checkpoint table outrider.checkpoints", {}});
  return {};
}

Result<> CheckpointTable::on_loaded(const QueryResult& rows, Now /*now*/) {
  OUTRIDER_TRY(loaded_, take_loaded_checkpoint(rows, use_.identity, source_name_));
  const std::optional<StoredPosition>& stored = loaded_.stored;
  tenures_.loaded(stored);
  use_.is_signed = !stored || stored->writer == writer();
  use_.state = State::open;
  recovered();
  return {};
}

Result<> CheckpointTable::on_written(const QueryResult& rows, Now /*now*/) {
  if (rows.rows.empty()) {
    use_.state = State::superseded;
    return fail(ErrorKind::transient,
                "somebody else has written the checkpoint of slot \"" + use_.identity.slot +
                    "\": it is compared with the slot again",
                "if this repeats, two servers share these names: give each its own source.name",
                "CHECKPOINT_SUPERSEDED");
  }
  use_.book.durable();
  use_.is_signed = true;
  use_.pending_since.reset();
  recovered();
  return {};
}

Result<> CheckpointTable::on_failure(Error error, Now now) {
  runner_.close();
  table_checked_ = false;
  const bool loading = use_.state == State::loading;
  if (use_.state == State::superseded || (loading && error.kind != ErrorKind::transient)) {
    withdraw();
    return fail(on_side(ErrorSide::checkpoints, std::move(error)));
  }
  // No load or write was pending, so there is nothing to retry or report.
  if (!loading && !use_.pending_since) return {};
  use_.book.lost();
  if (runner_.note_failure(on_side(ErrorSide::checkpoints, error), now)) {
    note_({LogLevel::warn, "checkpoints: " + describe(error), {}});
  }
  return {};
}

void CheckpointTable::recovered() {
  if (runner_.note_success()) {
    note_({LogLevel::info, "the checkpoint table can be used again", {}});
  }
}

}  // namespace

std::unique_ptr<DrivenCheckpointStore> make_checkpoint_table(EventLoop& loop,
                                                             const PipelineConfig& config,
                                                             const DsnProvider& dsn, NoteSink note,
                                                             const Connector& connector) {
  return std::make_unique<CheckpointTable>(loop, config, dsn, std::move(note), connector);
}

}  // namespace outrider
