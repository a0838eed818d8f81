#include "postgres/recovery/recovery_run.h"

#include <algorithm>
#include <utility>
#include <variant>
#include <vector>

#include "base/spill_directory.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/recovery/recovery_sql.h"
#include "postgres/snapshot/snapshot_reader.h"

namespace outrider {
namespace {

/// The search for the rows cannot be given up as a count can, and hashes all recent receipts.
constexpr char kSearchSettings[] =
    "SET LOCAL statement_timeout = '1h'; SET LOCAL work_mem = '32MB'";

}  // namespace

RecoveryRun::RecoveryRun(const Parts& parts, RecoveryProgress progress, LateRows::Tables late)
    : parts_(parts),
      progress_(std::move(progress)),
      checks_(parts.loop, parts.config, parts.dsn, parts.note, parts.receipts.directory(),
              std::move(late), progress_),
      rows_(make_reader(), parts.note, parts.config.sink()) {}

std::unique_ptr<RowReader> RecoveryRun::make_reader() const {
  const PipelineConfig& config = parts_.config;
  OutboxConfig listed;
  listed.tables.clear();
  for (const TableReceipts& table : checks_.tables()) listed.tables.push_back(table.outbox);
  const auto conditions = [this](const PagedTable& table) -> Result<std::vector<std::string>> {
    const TableReceipts receipts = receipts_of(table);
    return std::vector{recoverable_sql(receipts, checks_.floor_of(receipts.outbox))};
  };
  std::unique_ptr<SnapshotReader> reader = make_snapshot_reader(
      parts_.loop, config.source, config.route, parts_.dsn,
      TableRule::create(listed).value_or(TableRule()), conditions, parts_.note, {});
  const auto label = [this](const PagedTable& table) {
    return exactly_once() ? receipt_entry_sql(receipts_of(table).definition) : std::string();
  };
  reader->sort({RowOrder::of(config), std::string(kJoinSettings) + kSearchSettings, label,
                /*sorts_commands=*/true});
  return reader;
}

/// The reader's statements name a row by its table.
TableReceipts RecoveryRun::receipts_of(const PagedTable& table) const {
  TableReceipts receipts =
      *std::ranges::find(checks_.tables(), quote_table_name(table.name), &TableReceipts::outbox);
  receipts.definition.row = quote_always(table.name.table);
  return receipts;
}

void RecoveryRun::join(std::optional<StoredPosition>& stored, StreamStart& start) {
  if (!until_.is_valid()) {
    until_ = start.slot_confirmed_lsn;
    rows_.begin({}, until_);
  } else if (stage_ < Stage::closing) {
    rows_.rewind();
    stage_ = Stage::rows;
  }
  is_joined_ = true;
  given_until_ = start.confirmed_flush_lsn = start.slot_confirmed_lsn = rows_.next_position();
  if (!stored) return;
  stored->point = carried_.point_of(RecoveryProgress::of(stored).value_or(RecoveryProgress()))
                      .value_or(ResumePoint{given_until_, Lsn(), 0, 0})
                      .with_retried_of(stored->point);
}

// Kafka finds a refused record by sending its batch again, so the snapshot outlives a stream.
void RecoveryRun::link_lost() {
  is_joined_ = is_in_page_ = false;
  if (stage_ < Stage::rows) return break_off();
  rows_.pause(Lsn());
  rows_.reader().rest();
}

void RecoveryRun::break_off() {
  is_broken_ = true;
  checks_.close();
  rows_.end();
}

Result<> RecoveryRun::drive(Now now) {
  const bool is_declined = stage_ == Stage::checked && !checks_.objection().empty();
  if (is_broken_ || is_declined || stage_ >= Stage::closing) return {};
  if (!is_joined_) rows_.reader().wake();
  if (!gives_up_at_) gives_up_at_ = now.mono + LateRows::kPause;
  Result<> advanced = advance(now);
  if (holds_up_healthy_stream() && (!advanced || now.mono >= *gives_up_at_)) {
    checks_.object(advanced ? "the search for them would hold up new events for too long"
                            : "they cannot be read: " + advanced.error().message);
    look_.reset();
    stage_ = Stage::checked;
    return {};
  }
  if (stage_ == Stage::checking || rows_.reader().asking()) moved_at_ = now.mono;
  const bool is_idle = rows_.reader().should_give_up(now.mono - moved_at_);
  if (!advanced || is_idle || rows_.reader().closed()) break_off();
  return advanced;
}

// Receipts that a checkpoint has brought along must be written, however long that takes.
bool RecoveryRun::holds_up_healthy_stream() const {
  return checks_.is_for_late_rows() && stage_ < Stage::rows && progress_.receipts.empty();
}

Result<> RecoveryRun::advance(Now now) {
  if (stage_ != Stage::checking) return rows_.reader().drive(now);
  // The last tenure's receipts have to be in the snapshot.
  if (parts_.receipts.has_unwritten()) return {};
  if (checks_.is_prepared()) OUTRIDER_TRY(rows_.reader().drive(now));
  // A purge that runs between the two must show in the checks, so they come second.
  if (rows_.reader().sees_until().is_valid()) checks_.snapshot_is_taken();
  OUTRIDER_TRY(checks_.drive(now));
  if (checks_.is_done() && rows_.reader().ready()) stage_ = Stage::checked;
  return {};
}

std::optional<MonoTime> RecoveryRun::deadline() const {
  if (is_broken_ || (stage_ == Stage::checking && parts_.receipts.has_unwritten())) return {};
  return earliest(
      earliest(checks_.deadline(), holds_up_healthy_stream() ? gives_up_at_ : std::nullopt),
      checks_.is_prepared() ? rows_.reader().deadline() : std::nullopt);
}

void RecoveryRun::send_rows(Now now) {
  const RowReader& reader = rows_.reader();
  if (reader.progress().total == 0) return skip_rows();
  look_.emplace(StreamedRows(reader.tables(), reader.progress(), parts_.config.outbox,
                             parts_.config.route, spill_directory()),
                until_, reader.sees_until(), now.mono);
  parts_.stream.read_ahead();
  stage_ = Stage::looking;
}

void RecoveryRun::skip_rows() {
  rows_.end();
  stage_ = Stage::closing;
}

Result<bool> RecoveryRun::next(Change& change, Now now) {
  if (is_interrupted()) {
    change = StreamEnd{.rewinds = true};
    return true;
  }
  if (stage_ == Stage::looking) return look_ahead(change, now);
  if (stage_ == Stage::rows) return next_row(change, now);
  if (stage_ == Stage::settling && is_settled_) skip_rows();
  if (stage_ != Stage::closing || parts_.receipts.durable() < until_) return false;
  stage_ = Stage::over;
  change = Keepalive{until_, false};
  return true;
}

bool RecoveryRun::has_buffered() const {
  if (is_interrupted() || stage_ == Stage::checked || stage_ == Stage::over) return true;
  if (stage_ == Stage::looking) return parts_.stream.has_buffered();
  if (stage_ == Stage::rows) {
    return !awaits_receipts() && (rows_.has_buffered() || !rows_.reader().asking());
  }
  if (stage_ == Stage::settling) return is_settled_;
  return stage_ == Stage::closing && parts_.receipts.durable() >= until_;
}

Result<bool> RecoveryRun::look_ahead(Change& change, Now now) {
  if (!look_) return false;
  moved_at_ = now.mono;
  if (!look_->done(parts_.stream)) return look_->next(parts_.stream, change, now);
  rows_.leave_out(std::move(look_->rows()));
  look_.reset();
  stage_ = Stage::rows;
  return next_row(change, now);
}

/// A slow sink may take longer than the snapshot is kept. What it has is settled first.
bool RecoveryRun::is_interrupted() const {
  return is_broken_ && stage_ < Stage::settling && !is_in_page_ && is_settled_;
}

bool RecoveryRun::awaits_receipts() const {
  if (is_in_page_ || is_settled_) return false;
  return is_broken_ || (exactly_once() && rows_.next_position() > carried_.position());
}

Result<bool> RecoveryRun::next_row(Change& change, Now now) {
  if (awaits_receipts()) return false;
  const Result<TableRows::Given> given = rows_.next(change, now);
  if (!given) {
    break_off();
    return fail(given.error());
  }
  if (*given == TableRows::Given::end) stage_ = Stage::settling;
  if (*given != TableRows::Given::change) return false;
  is_settled_ = false;
  const auto* const commit = std::get_if<Commit>(&change);
  is_in_page_ = commit == nullptr;
  if (commit != nullptr) given_until_ = commit->commit_end_lsn;
  if (const auto* begin = std::get_if<Begin>(&change); begin != nullptr && exactly_once()) {
    const TableRows::Labels labels = rows_.labels();
    carried_.begin_page(begin->commit_lsn, quote_table_name(labels.table), labels.rows);
  }
  return true;
}

// A row that was in flight at a reconnect gets its receipt only when it is given again.
void RecoveryRun::note_progress(Lsn flushed, bool is_settled) {
  rows_.flushed(std::min(flushed, given_until_));
  is_settled_ = is_settled;
}

ResumePoint RecoveryRun::written(const ResumePoint& point) const {
  if (point.lsn >= until_) return point;
  RecoveryProgress progress = progress_;
  carried_.add_to(progress, point);
  return ResumePoint{until_, Lsn(), 0, 0, progress.encode()}.with_retried_of(point);
}

}  // namespace outrider
