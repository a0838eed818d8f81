#include "postgres/receipts/receipt_table.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "core/route/event_filter.h"
#include "postgres/checkpoints/checkpoint_sql.h"
#include "postgres/client/sql_text.h"
#include "postgres/receipts/owed_rows.h"
#include "postgres/receipts/position_sql.h"
#include "postgres/receipts/table_patterns.h"

namespace outrider {
namespace {

constexpr char kSuperseded[] = "RECEIPTS_SUPERSEDED";
constexpr char kUndefinedTable[] = "42P01";

tl::unexpected<Error> receipts_refused(const ServerError& refusal) {
  Error error = classify_server_error("cannot write the receipts", refusal);
  if (error.kind != ErrorKind::transient) error.kind = ErrorKind::configuration;
  error.hint = fmt::format(
      "no event is lost, but the slot is not confirmed further; {}",
      refusal.sqlstate == kLockNotAvailable ? "end the session that locks outrider.receipts"
      : error.kind == ErrorKind::transient
          ? "the relay keeps trying"
          : "run \"outrider init --apply\" as an administrator, or set delivery.receipts: off");
  return fail(std::move(error));
}

tl::unexpected<Error> receipts_superseded() {
  return fail(
      ErrorKind::transient, "the receipts were removed, or belong to another relay or server now",
      "nothing to do: the relay connects again, and compares the slot with them", kSuperseded);
}

}  // namespace

ReceiptTable::ReceiptTable(EventLoop& loop, PipelineConfig config, const DsnProvider& dsn,
                           NoteSink note, const OpenedSlot* slot, const Connector& connector)
    : config_(std::move(config)),
      note_(std::move(note)),
      slot_(slot),
      runner_(loop, SideConnection::Purpose::receipts, config_.source, dsn, connector),
      directory_(config_),
      writes_per_position_(has_checkpoints_in_source(config_) ? 2 : 1),
      pace_(config_.source, writes_per_position_) {}

void ReceiptTable::open(const SlotIdentity& /*identity*/, Now now) {
  withdraw();
  runner_.follow_stream(now);
  ++server_activity_;
  use_.step = slot_ != nullptr && slot_->has_receipts ? Step::load : Step::probe;
  // A failure comes again in drive(), which can return it.
  if (slot_ != nullptr && !slot_->has_receipts) (void)go_without();
}

void ReceiptTable::claim(std::string_view writer, bool anew) {
  use_.step = Step::claim;
  use_.writer = writer;
  use_.claim_sql = claim_position_sql(*slot_, writer, anew);
  use_.identity = slot_->identity;
  use_.anew |= anew;
  use_.durable = anew ? Lsn() : use_.loaded.position;
  is_urgent_ = true;  // The first position tells which server and timeline the receipts are of.
}

void ReceiptTable::withdraw() {
  runner_.cancel();
  directory_.cancel_refresh();
  if (use_.wanted.is_valid()) ended_ = {use_.identity, use_.durable, Lsn()};
  use_ = Use{};
  runner_.forget_failure();
}

void ReceiptTable::disconnect() {
  withdraw();
  runner_.close();
}

ReceiptStore::State ReceiptTable::state() const {
  switch (use_.step) {
    case Step::closed:
      return State::closed;
    case Step::loaded:
      return State::loaded;
    case Step::open:
      return State::open;
    case Step::unused:
      return State::unused;
    default:
      return State::busy;
  }
}

bool ReceiptTable::identify(const Insert& insert, std::string& row) {
  const IdentityColumns* const columns = directory_.columns_of(insert);
  if (columns != nullptr) append_row_identity(*columns, insert, row);
  return columns != nullptr;
}

void ReceiptTable::save(Lsn position, std::uint64_t events, SaveMode mode) {
  events_ = events;
  is_urgent_ |= mode == SaveMode::exact;
  if (use_.step == Step::open && slot_ != nullptr) use_.wanted = std::max(use_.wanted, position);
}

void ReceiptTable::save_after_stream(Lsn position) {
  if (ended_.durable.is_valid()) ended_.wanted = std::max(ended_.wanted, position);
}

void ReceiptTable::refresh() {
  if (!directory_.is_refreshing()) directory_.begin_refresh(TableDirectory::Refresh::align);
}

WritePace::Unwritten ReceiptTable::unwritten() const {
  return {events_ - events_written_, has_unwritten(), bytes_between(use_.durable, use_.wanted),
          use_.awaited > use_.durable};
}

std::optional<MonoTime> ReceiptTable::work_due() const {
  if (state() == State::busy || directory_.is_refreshing()) return runner_.retry_at();
  const std::optional<MonoTime> due = pace_.due(unwritten());
  if (!due) return std::nullopt;
  const bool at_once = is_urgent_ || use_.step != Step::open || !writing_.empty() ||
                       filling_.bytes() >= kBatchBytesMax / 2;
  return at_once ? runner_.retry_at() : std::max(*due, runner_.retry_at());
}

std::optional<MonoTime> ReceiptTable::deadline() const { return runner_.deadline_for(work_due()); }

Result<> ReceiptTable::drive(Now now) {
  Result<> driven = advance(now);
  return driven ? driven : on_failure(std::move(driven).error(), now);
}

Result<> ReceiptTable::advance(Now now) {
  if (use_.step == Step::probe && slot_ != nullptr) return go_without();
  const auto has_work = [this, now] { return work_due().value_or(MonoTime::max()) <= now.mono; };
  if (runner_.closed() && !has_work()) return {};
  OUTRIDER_TRY(runner_.drive(now));
  if (!runner_.idle()) return {};
  if (!has_work()) {
    if (use_.step == Step::closed) runner_.close();
    return {};
  }
  if (use_.step == Step::probe) {
    const auto on_rows = [this](const QueryResult& rows) {
      use_.step = Step::load;
      return rows.is_true(0, "usable") ? Result<>() : go_without();
    };
    return send("SELECT " + receipts_usable_sql() + " AS usable", on_rows, now);
  }
  if (use_.step == Step::load) {
    const bool registers = slot_ != nullptr && config_.delivery.receipts == Receipts::on;
    return send(load_position_sql(config_.source.slot, registers),
                std::bind_front(&ReceiptTable::on_loaded, this), now);
  }
  if (use_.step == Step::claim) {
    return send(use_.claim_sql, std::bind_front(&ReceiptTable::on_claimed, this), now);
  }
  if (directory_.is_refreshing()) {
    return send(directory_.statement(), std::bind_front(&ReceiptTable::on_directory, this), now);
  }
  return write(now);
}

Result<> ReceiptTable::send(const std::string& sql, OnRows on_rows, Now now) {
  return runner_.send(sql, now,
                      [on_rows = std::move(on_rows)](const Answer& answer, Now) -> Result<> {
                        if (answer.error) return receipts_refused(*answer.error);
                        return on_rows(answer.rows);
                      });
}

Result<> ReceiptTable::on_loaded(const QueryResult& rows) {
  OUTRIDER_TRY(const std::optional<StoredReceipts> stored,
               take_stored_receipts(rows, slot_ != nullptr ? slot_->identity : SlotIdentity(),
                                    selection_digest(config_.outbox)));
  if (!stored) return go_without();
  use_.loaded = *stored;
  use_.kept_gaps = rows.text(0, "kept_gaps");
  if (slot_ != nullptr) {
    const auto timeline = static_cast<std::uint32_t>(rows.number(0, "timeline").value_or(0));
    Lsn& position = use_.loaded.position;
    position = std::min(position, slot_->fork_of(timeline).value_or(position));
    // The position that `init` stores names no server, and a dump can bring it to another.
    if (!rows.value(0, "system_id") && position > slot_->server_wal_end) position = Lsn();
  }
  // Rows whose receipts were lost may be reported, but must not be sent again.
  use_.anew = sends_missed_rows(config_) && !rows.is_true(0, "has_marker");
  use_.step = slot_ != nullptr ? Step::loaded : Step::list;
  if (slot_ == nullptr) directory_.begin_refresh(TableDirectory::Refresh::read_only);
  return {};
}

Result<> ReceiptTable::on_claimed(const QueryResult& rows) {
  if (rows.rows.empty()) return receipts_superseded();
  use_.step = Step::list;
  if (!use_.kept_gaps.empty() && on_kept_gaps) on_kept_gaps(use_.kept_gaps);
  if (use_.anew || use_.loaded.selection_differs) {
    const std::string& slot = config_.source.slot;
    directory_.begin_refresh(
        TableDirectory::Refresh::anew,
        (use_.anew ? forget_owed_rows_sql(slot) + ";\n" : keep_owed_rows_sql(slot)) +
            write_selection_sql(slot, selection_digest(config_.outbox)) + write_marker_sql(slot) +
            record_patterns_sql(config_));
  } else {
    directory_.begin_refresh(TableDirectory::Refresh::align, record_patterns_sql(config_));
  }
  return {};
}

Result<> ReceiptTable::on_directory(const QueryResult& rows) {
  directory_.take(rows);
  if (use_.step != Step::list || directory_.is_refreshing()) return {};
  use_.step = Step::open;
  recovered();
  if (!std::exchange(was_used_, true) && slot_ != nullptr) {
    note_({LogLevel::info, "receipts record which rows are sent", {}});
  }
  return {};
}

Result<> ReceiptTable::go_without() {
  if (config_.delivery.receipts == Receipts::on && slot_ != nullptr) {
    Error error = receipts_unavailable(slot_->in_recovery);
    error.stops = !was_used_;
    return fail(std::move(error));
  }
  use_.step = Step::unused;
  runner_.close();
  filling_ = {};
  writing_ = {};
  ended_ = {};
  runner_.forget_failure();
  if (std::exchange(was_used_, false) && on_lost) on_lost();
  return {};
}

Result<> ReceiptTable::write(Now now) {
  pace_.written(unwritten(), now.mono);
  if (writing_.empty()) std::swap(writing_, filling_);
  // A batch that is repeated does not complete the rows that were added since.
  const Lsn position = filling_.empty() && use_.wanted > use_.durable ? use_.wanted : Lsn();
  if (filling_.empty()) {
    events_written_ = events_;
    is_urgent_ = false;
  }
  const std::string& slot = config_.source.slot;
  std::string with = writing_.with_sql(slot, slot_ != nullptr ? same_server_sql(*slot_) : "true");
  if (position.is_valid()) ended_ = {};
  const Lsn extended = filling_.empty() ? ended_.wanted : Lsn();
  if (extended > ended_.durable) {
    with +=
        "extended AS (" + extend_position_sql(ended_.identity, ended_.durable, extended) + "), ";
  }
  if (position.is_valid() && use_.holds_rows) {
    with += fmt::format(
        "held AS (UPDATE outrider.receipt_tables SET floor_second = {} + 1 WHERE slot = {}), ",
        receipt_second_sql("pg_catalog.now()"), quote_literal(slot));
  }
  const std::string sql = fmt::format(
      R"(WITH {steps}stored AS ({write_position})
SELECT pg_catalog.txid_current()::text AS xid,
  pg_catalog.txid_snapshot_xmin(pg_catalog.txid_current_snapshot())::text AS oldest_xid
FROM stored)",
      fmt::arg("steps", with),
      fmt::arg("write_position",
               position.is_valid() ? write_position_sql(*slot_, use_.writer, position) : "SELECT"));
  return runner_.submit(sql, writing_.parameters(), now, runner_.timeout(),
                        [this, position, extended](const Answer& answer, Now) {
                          if (!answer.error) ended_.durable = std::max(ended_.durable, extended);
                          return on_written(answer, position);
                        });
}

Result<> ReceiptTable::on_written(const Answer& answer, Lsn position) {
  if (answer.error) {
    // A key that the server cannot take would be refused for ever, and its text may be in the
    // error.
    if (!answer.error->sqlstate.starts_with("22")) return receipts_refused(*answer.error);
    writing_.forgo_all();
    return fail(ErrorKind::transient, "the server refuses the key of a sent row in its receipt",
                "no event is lost; the receipts of its table begin anew", answer.error->sqlstate);
  }
  writing_ = {};
  const QueryResult& rows = answer.rows;
  if (rows.rows.empty()) return receipts_superseded();
  use_.durable = std::max(use_.durable, position);
  if (position.is_valid()) use_.holds_rows = false;
  const std::int64_t xid = rows.number(0, "xid").value_or(0);
  if (xid != lone_xid_ + writes_per_position_) ++server_activity_;
  lone_xid_ = rows.number(0, "oldest_xid") == xid ? xid : 0;
  recovered();
  return {};
}

Result<> ReceiptTable::on_failure(Error error, Now now) {
  runner_.close();
  if (!work_due() && error.code != kSuperseded) return {};
  if (use_.step == Step::closed) {
    runner_.back_off(now);
    return {};
  }
  error = on_side(ErrorSide::checkpoints, std::move(error));
  const bool is_news = runner_.note_failure(error, now);
  // The next stream finds out whether the receipts are gone for good.
  const bool is_gone = error.code == kSuperseded || error.code == kUndefinedTable;
  if (is_gone) error.kind = ErrorKind::transient;
  if (is_gone || (use_.step != Step::open && error.kind != ErrorKind::transient)) {
    withdraw();
    return fail(std::move(error));
  }
  if (is_news) note_({LogLevel::warn, "receipts: " + describe(error), {}});
  return {};
}

void ReceiptTable::recovered() {
  if (runner_.note_success()) note_({LogLevel::info, "the receipts are written again", {}});
}

}  // namespace outrider
