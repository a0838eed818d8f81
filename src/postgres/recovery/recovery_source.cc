#include "postgres/recovery/recovery_source.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "core/model/slot_loss.h"
#include "postgres/gaps/gap_diagnosis.h"
#include "postgres/recovery/recovery_forecast.h"
#include "postgres/recovery/recovery_run.h"
#include "postgres/recovery/recovery_sql.h"
#include "postgres/replication/wal_source.h"

namespace outrider {
namespace {

using Stage = RecoveryRun::Stage;

constexpr std::chrono::seconds kRecoveryNoteInterval{5};

}  // namespace

struct RecoverySource::Inquiry {
  Inquiry(EventLoop& loop, const PipelineConfig& config, const DsnProvider& dsn, WallTime gap_from)
      : runner(loop, SideConnection::Purpose::recovery, config.source, dsn),
        forecast(config, gap_from) {}

  SideConnection runner;
  RecoveryForecast forecast;
};

RecoverySource::RecoverySource(EventLoop& loop, PipelineConfig config, DsnProvider dsn,
                               NoteSink note, ChangeSource& inner, WalSource& wal,
                               const ReceiptTable& receipts)
    : loop_(loop),
      config_(std::move(config)),
      dsn_(std::move(dsn)),
      note_(std::move(note)),
      inner_(inner),
      slot_(*inner.handshake()),
      wal_(wal),
      receipts_(receipts) {
  if (config_.outbox.messages.prefixes.empty()) wal_.replace_lost_slots();
}

RecoverySource::~RecoverySource() = default;

std::string RecoverySource::obstacle() const {
  if (!config_.outbox.messages.prefixes.empty()) return kMessagesLeaveNoRows;
  const bool has_receipts = state() == SourceState::asking
                                ? wal_.slot_is_replaceable()
                                : receipts_.state() == ReceiptStore::State::open;
  if (!has_receipts) return "the pipeline has no receipts on this server";
  if (state() == SourceState::asking) return {};
  const TableDirectory& directory = receipts_.directory();
  if (const auto found = directory.recovery_obstacles(); !found.empty()) return found[0].message;
  for (const auto& [name, table] : directory.tables()) {
    if (std::string defect = receipts_defect(table); !defect.empty()) return defect;
  }
  return {};
}

Result<std::optional<TableRecovery::Forecast>> RecoverySource::forecast(WallTime gap_from,
                                                                        Now now) {
  if (!inquiry_) inquiry_ = std::make_unique<Inquiry>(loop_, config_, dsn_, gap_from);
  auto& [runner, asked] = *inquiry_;
  if (!asked.is_done()) OUTRIDER_TRY(runner.drive(now));
  if (asked.is_done()) {
    runner.close();
    const Lsn position =
        asked.position_on(identity().system_id, wal_end(), fork_of(asked.timeline()));
    return Forecast{asked.obstacle(), position};
  }
  const auto on_answer = [this](const Answer& answer, Now) -> Result<> {
    if (answer.error) {
      const Error error = classify_server_error(
          "the slot is lost, and its rows cannot be checked for a recovery", *answer.error);
      return fail(transient(error.message, "wait: the relay keeps trying", error.code));
    }
    inquiry_->forecast.take(answer.rows);
    return {};
  };
  if (runner.idle()) OUTRIDER_TRY(runner.send(asked.statement(), now, on_answer));
  return std::nullopt;
}

void RecoverySource::replace_slot() { wal_.allow_replacement(); }

void RecoverySource::begin(RecoveryProgress progress, Trouble loss) {
  drop_run();
  loss_ = std::move(loss);
  has_reported_doubts_ = false;
  run_ = std::make_unique<RecoveryRun>(
      RecoveryRun::Parts{loop_, config_, dsn_, note_, wal_, receipts_}, std::move(progress),
      loss_ ? LateRows::Tables() : late_rows_.due());
  if (loss_) run_->checks().vouch_for(vouched_);
  note_({loss_ ? LogLevel::warn : LogLevel::info,
         "a recovery begins: rows without a receipt are sent from the table",
         {{"cause", loss_ ? cause_of(*loss_) : "the slot has passed such rows"}}});
}

void RecoverySource::open(std::optional<Lsn> resume_from, Now now) {
  inner_.open(resume_from ? std::optional(std::max(*resume_from, joint_)) : std::nullopt, now);
}

Result<> RecoverySource::join(std::optional<StoredPosition>& stored, StreamStart& start,
                              Lsn flushed) {
  OUTRIDER_TRY(inner_.join(stored, start, flushed));
  if (!run_) return {};
  run_->checks().hold_back(wal_.gaps());
  run_->join(stored, start);
  joint_ = run_->until();
  return {};
}

Result<> RecoverySource::drive(Now now) {
  late_rows_.drive(now.mono);
  Result<> driven = inner_.drive(now);
  if (state() != SourceState::asking) inquiry_.reset();
  if (driven && run_) driven = run_->drive(now);
  if (!driven && run_) close();
  return driven;
}

std::optional<MonoTime> RecoverySource::deadline() const {
  if (inquiry_ && !inquiry_->forecast.is_done()) {
    return earliest(inner_.deadline(), inquiry_->runner.deadline());
  }
  return earliest(inner_.deadline(), run_ ? run_->deadline() : late_rows_.deadline());
}

bool RecoverySource::gives_changes() const {
  return run_ && run_->is_joined() && state() == SourceState::streaming;
}

Result<bool> RecoverySource::next(Change& change, Now now) {
  if (!run_ || !run_->is_joined()) [[likely]] {
    return inner_.next(change, now);
  }
  if (gives_changes()) return next_of_run(change, now);
  // The relay stops, and nothing that the stream still brings may pass the recovery's rows.
  Result<bool> given = inner_.next(change, now);
  if (given && *given && !std::holds_alternative<StreamEnd>(change)) change = Skipped{};
  return given;
}

Result<bool> RecoverySource::next_of_run(Change& change, Now now) {
  if (run_->stage() == Stage::checked && !run_->is_broken()) OUTRIDER_TRY(take_checks(now));
  if (run_->stage() == Stage::over) {
    finish_run(now);
    change = StreamEnd{.rewinds = true};  // The look ahead has taken changes from this stream.
    return true;
  }
  if (run_->stage() == Stage::rows && now.mono >= next_note_) {
    next_note_ = now.mono + kRecoveryNoteInterval;
    const RecoveryStatus at = status();
    note_({LogLevel::info,
           "recovery under way",
           {{"sent", std::to_string(at.rows)}, {"total", std::to_string(at.total.value_or(0))}}});
  }
  Result<bool> given = run_->next(change, now);
  if (!given && given.error().kind == ErrorKind::transient) close();
  return given;
}

// The receipts of recovered rows can displace the evidence of a gap from the next census.
bool RecoverySource::awaits_stored_gaps() const {
  return run_->stage() == Stage::checked && has_reported_doubts_ && !run_->is_broken() &&
         !run_->checks().doubts().empty() && has_unstored_gaps();
}

Result<> RecoverySource::take_checks(Now now) {
  const std::string& objection = run_->checks().objection();
  if (objection.empty()) {
    if (!std::exchange(has_reported_doubts_, true)) {
      if (loss_) extend_gaps_of_loss(now);
      const std::string lead = loss_ ? cause_of(*loss_) + ", and " : "";
      for (const auto& [table, doubt] : run_->checks().doubts()) open_gap(table, lead + doubt, now);
    }
    if (awaits_stored_gaps()) return {};
    next_note_ = now.mono + kRecoveryNoteInterval;
    run_->send_rows(now);
    return {};
  }
  if (!loss_) {
    note_({LogLevel::warn,
           "missing rows are not sent from the table, because " + objection,
           {{"hint", "they stay there; see \"outrider gaps list\""}}});
  } else if (config_.delivery.on_slot_lost != OnSlotLost::recreate) {
    return fail(unrecovered(*loss_, objection));
  } else {
    open_gap("", unrecovered(transient(cause_of(*loss_)), objection).message, now);
  }
  run_->skip_rows();
  return {};
}

void RecoverySource::open_gap(const std::string& table, const std::string& cause, Now now) {
  const WallTime server_now = now.wall + clock_ahead();
  Gap gap{.table = table,
          .from = run_->progress().delivered_until,
          .until = server_now,
          .found_at = server_now,
          .cause = cause,
          .rows_may_be_gone = true};
  note_(gap_alarm(gap, "events may be missing: " + cause));
  wal_.gaps().open(std::move(gap));
}

// A command may have recorded the loss while the slot was still missing, and rows were missed
// since.
void RecoverySource::extend_gaps_of_loss(Now now) {
  GapBook& book = wal_.gaps();
  const auto is_of_loss = [this](const Gap& gap) {
    return gap.kind == Gap::Kind::possible && gap.table.empty() &&
           gap.until > run_->progress().delivered_until;
  };
  const auto found = std::ranges::find_if(book.gaps(), is_of_loss);
  if (found == book.gaps().end()) return;
  Gap extended = *found;
  extended.until = now.wall + clock_ahead();
  book.open(std::move(extended));
}

void RecoverySource::finish_run(Now now) {
  const bool is_declined = !run_->checks().objection().empty();
  const RecoveryProgress& progress = run_->progress();
  SourceNote note{LogLevel::info,
                  "the recovery is complete",
                  {{"rows", std::to_string(status().rows)}, {"until", joint_.to_string()}}};
  if (loss_) note.fields.emplace_back("from", progress.gap_from.to_string());
  if (loss_ && progress.delivered_until != WallTime()) {
    note.fields.emplace_back("since", gap_time_text(progress.delivered_until));
  }
  if (!is_declined) {
    ++finished_;
    note_(note);
  }
  drop_run();
  late_rows_.recovery_ended(is_declined, now.mono);
  on_ended(loss_.has_value());
}

void RecoverySource::drop_run() {
  earlier_rows_ = status().all_rows;
  run_.reset();
}

bool RecoverySource::has_buffered() const {
  return gives_changes() ? run_->has_buffered() && !awaits_stored_gaps() : inner_.has_buffered();
}

bool RecoverySource::awaits_acknowledgement() const {
  return gives_changes() ? run_->awaits_acknowledgement() : inner_.awaits_acknowledgement();
}

void RecoverySource::set_reading(bool on) {
  inner_.set_reading(on && (!gives_changes() || run_->stage() == Stage::looking));
}

// The made-up positions of recovered rows would move the slot of an older server back.
Result<> RecoverySource::send_status(const StandbyStatus& status, Now now) {
  const auto real = [this](Lsn lsn) { return lsn < joint_ ? Lsn() : lsn; };
  return inner_.send_status({real(status.received_lsn), real(status.flushed_lsn)}, now);
}

void RecoverySource::close() {
  inner_.close();
  inquiry_.reset();
  if (run_) run_->link_lost();
}

SourceTraits RecoverySource::traits() const {
  return run_ ? SourceTraits{.replays = true, .gives_older_rows = true} : inner_.traits();
}

ResumePoint RecoverySource::written(const ResumePoint& point) const {
  return run_ ? run_->written(point) : slot_.written(point);
}

void RecoverySource::end_tenure(TenureEnd why) {
  drop_run();
  joint_ = Lsn();
  late_rows_.tenure_ended(why == TenureEnd::recovery);
  slot_.end_tenure(why);
}

void RecoverySource::note_progress(Lsn flushed, bool is_settled) {
  run_->note_progress(flushed, is_settled);
}

bool RecoverySource::owes_rows() const { return run_ && run_->stage() < Stage::closing; }

bool RecoverySource::is_broken() const { return owes_rows() && run_->is_broken(); }

RecoveryStatus RecoverySource::status() const {
  if (!run_) return {false, 0, std::nullopt, finished_, earlier_rows_};
  const SnapshotProgress& at = run_->rows().progress();
  return {true, at.rows, at.total, finished_, earlier_rows_ + at.rows};
}

Trouble RecoverySource::wait() const {
  if (!gives_changes() || run_->stage() >= Stage::rows) return {};
  return run_->checks().wait().value_or(transient("a recovery looks for rows without a receipt"));
}

RowReader* RecoverySource::reader() const { return run_ ? &run_->reader() : nullptr; }

std::uint64_t RecoverySource::answers() const { return run_ ? run_->rows().reader().answers() : 0; }

}  // namespace outrider
