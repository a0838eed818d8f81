#include "postgres/snapshot/snapshot_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "base/json.h"
#include "base/spill_directory.h"
#include "base/text.h"
#include "core/checkpoint/recovery_progress.h"
#include "core/route/outbox_layout.h"
#include "postgres/snapshot/snapshot_reader.h"

namespace outrider {
namespace {

constexpr std::chrono::seconds kProgressInterval{5};

/// What polling has published it has marked.
ConditionsOf wanted_rows(const SourceConfig& source) {
  if (source.left_by_polling.empty()) {
    return {};
  }
  return [waits = source.left_by_polling](const PagedTable& table) {
    return Result<std::vector<std::string>>({waits.at(quote_table_name(table.name))});
  };
}

bool has_patterns(const OutboxConfig& outbox) {
  const Result<TableRule> rule = TableRule::create(outbox);
  return rule && rule->has_patterns();
}

SourceNote left_out_warning(const LeftOutTable& table) {
  if (!table.fault) {
    return {LogLevel::warn,
            fmt::format("{} was dropped, or is no longer an outbox, before the snapshot had read "
                        "it: its rows that are older than the slot may not be published",
                        table.name),
            {{"hint",
              "if they are needed, restore the table and send them with \"outrider republish "
              "--table\" (docs/guides/snapshots.md, \"Patterns\")"}}};
  }
  return {LogLevel::warn,
          fmt::format("the snapshot leaves out {}, whose older rows stay in it unpublished: {}",
                      table.name, table.fault->message),
          {{"hint", fmt::format("{}; then run: outrider republish --table {} --where true",
                                table.fault->hint.empty() ? "correct the table" : table.fault->hint,
                                shell_word(table.name))}}};
}

}  // namespace

Result<std::unique_ptr<SnapshotSource>> SnapshotSource::create(EventLoop& loop,
                                                               const PipelineConfig& config,
                                                               const DsnProvider& dsn,
                                                               const NoteSink& note,
                                                               SlotSource& inner) {
  const SourceConfig& source = config.source;
  OUTRIDER_TRY(TableRule rule, TableRule::create(config.outbox));
  const auto warn = [note](const LeftOutTable& table) { note(left_out_warning(table)); };
  std::unique_ptr<SnapshotReader> reader =
      make_snapshot_reader(loop, source, config.route, dsn, std::move(rule), wanted_rows(source),
                           note, warn, SnapshotKind::first);
  reader->await_standbys(note);
  RowOrder order = RowOrder::of(config);
  if (!source.left_by_polling.empty()) order.polled = source.polling.order_by;
  reader->sort({.order = std::move(order),
                .sorts_commands = config.delivery.guarantee != Delivery::exactly_once,
                .prefers_key = true});
  return std::make_unique<SnapshotSource>(source.snapshot, source.slot, std::move(reader), note,
                                          inner, config.outbox, config.route);
}

void SnapshotSource::note(LogLevel level, std::string message,
                          std::vector<std::pair<std::string, std::string>> fields) const {
  note_(SourceNote{level, std::move(message), std::move(fields)});
}

// ---- the slot and the session ------------------------------------------------------------------

void SnapshotSource::open(std::optional<Lsn> resume_from, Now now) {
  started_ = creation_allowed_ = stream_spent_ = false;
  if (look_) look_->restart();
  rows_.reader().wake();
  if (resume_from && underway()) {
    flushed_ = std::max(flushed_, *resume_from);
    rows_.pause(flushed_);
    look_at_end();
    resume_from = std::max(*resume_from, joint_);
  }
  inner_.open(resume_from, now);
}

Result<> SnapshotSource::drive(Now now) {
  OUTRIDER_TRY(inner_.drive(now));
  if (Result<> driven = drive_reader(now); !driven) {
    close();
    return driven;
  }
  look_at_end();
  return {};
}

// The tables are looked at before there is a slot, so that one without a key leaves nothing behind.
Result<> SnapshotSource::drive_reader(Now now) {
  RowReader& reader = rows_.reader();
  if (inner_.state() == SourceState::waiting) {
    reader.close();  // Another relay reads them, or has.
    return {};
  }
  const bool asked = inner_.state() == SourceState::asking && creation_allowed_;
  if (asked && reader.closed()) {
    reader.open();
  }
  const std::string* exported = inner_.exported_snapshot();
  if (exported != nullptr && !made_) {
    made_ = true;
    reader.take(*exported, {});
  }
  OUTRIDER_TRY(reader.drive(now));
  if (asked && reader.looked()) {
    creation_allowed_ = false;
    inner_.allow_creation();
    return inner_.drive(now);
  }
  if (exported != nullptr && reader.holds()) {
    inner_.snapshot_taken();
    return inner_.drive(now);
  }
  return {};
}

void SnapshotSource::close() {
  started_ = creation_allowed_ = false;  // Else it would seem to be opening for ever.
  inner_.close();
  rows_.reader().rest();
}

void SnapshotSource::end_tenure(TenureEnd why) {
  stage_ = Stage::unknown;
  made_ = anew_ = false;
  joined_text_.clear();
  joint_ = flushed_ = Lsn();
  look_.reset();
  rows_.end();
  inner_.end_tenure(why);
}

void SnapshotSource::finish() {
  if (underway()) {
    note(LogLevel::info, "the snapshot is not finished: the next start goes on with it", {});
  }
  inner_.finish();
  rows_.reader().close();
}

void SnapshotSource::set_reading(bool on) {
  reading_ = on;
  apply_reading();
}

/// The stream waits in the server until the rows are given.
void SnapshotSource::apply_reading() {
  const bool stream =
      looks_ahead() || (stage_ != Stage::rows && mode_ != SnapshotMode::only && !stream_spent_);
  inner_.set_reading(reading_ && (stream || inner_.state() == SourceState::finishing));
}

Result<> SnapshotSource::send_status(const StandbyStatus& status, Now now) {
  flushed_ = std::max(flushed_, status.flushed_lsn);
  look_at_end();
  // An idle server says how far it has read only to a client that has received less.
  const Lsn received = stage_ == Stage::rows ? status.flushed_lsn : status.received_lsn;
  return inner_.send_status({std::max(received, joint_), std::max(status.flushed_lsn, joint_)},
                            now);
}

bool SnapshotSource::has_buffered() const {
  if (!started_ || inner_.state() != SourceState::streaming || looks_ahead()) {
    return inner_.has_buffered();
  }
  if (stage_ == Stage::rows) return rows_.has_buffered();
  if (mode_ == SnapshotMode::only) return false;
  return stream_spent_ ? stage_ == Stage::over : inner_.has_buffered();
}

std::optional<MonoTime> SnapshotSource::deadline() const {
  return earliest(inner_.deadline(), rows_.reader().deadline());
}

// ---- where it goes on --------------------------------------------------------------------------

Result<> SnapshotSource::join(std::optional<StoredPosition>& stored, StreamStart& start,
                              Lsn flushed) {
  inner_.watch_catalog(stored);
  const std::string text = snapshot_of(stored);
  const bool news = text != joined_text_;
  joined_text_ = text;
  flushed_ = std::max(flushed_, flushed);
  look_at_end();
  if (stage_ == Stage::over) {
    anew_ = false;
    return {};
  }
  if (underway()) {
    return go_on(stored, start, news);
  }
  if (!made_ && text.empty()) {
    return no_snapshot(stored);
  }
  SnapshotProgress from;
  if (!made_ && text != kSnapshotPending) {
    OUTRIDER_TRY(from, decode_snapshot(text));
  }
  // A slot does not move while its snapshot is read, so this is the progress of another one.
  if (from.slot > start.slot_confirmed_lsn) {
    note(LogLevel::warn,
         "the stored snapshot belongs to a later slot (of a clone, or from before a restore): no "
         "row is skipped by it, and the tables are published from their first row",
         {{"stored", from.slot.to_string()}, {"slot", start.slot_confirmed_lsn.to_string()}});
    from = SnapshotProgress{};
  } else if (from.has_begun()) {
    note(LogLevel::info,
         "an unfinished snapshot continues after the last key that is in " + rows_.sink_name(),
         {{"rows", std::to_string(from.rows)}});
  }
  begin(std::move(from), start);
  give_from_here(stored, start);
  return {};
}

/// The link was lost on the way. `news`: something else is stored than at the last join.
Result<> SnapshotSource::go_on(std::optional<StoredPosition>& stored, StreamStart& start,
                               bool news) {
  // Finished all the same: by another relay that has gone on, or by a Kafka transaction of ours
  // whose outcome was not known.
  const bool committed = stored && stored->exactly_once && stored->point.lsn >= joint_;
  if (joined_text_.empty() && (start.slot_confirmed_lsn > joint_ || committed)) {
    stage_ = Stage::over;
    anew_ = true;  // The core may still count rows of it.
    look_.reset();
    rows_.end();
    apply_reading();
    return {};
  }
  SnapshotProgress from = rows_.progress();
  bool ours = true;
  if (!joined_text_.empty() && joined_text_ != kSnapshotPending) {
    OUTRIDER_TRY(SnapshotProgress last, decode_snapshot(joined_text_));
    ours = !news || last.id == from.id;
    if (last.rows > from.rows && last.slot <= std::max(joint_, start.slot_confirmed_lsn)) {
      from = std::move(last);
    }
  }
  if (!ours || anew_) {
    anew_ = true;
    rows_.reader().close();
    begin(std::move(from), start);
  } else {
    rows_.rewind();
    stage_ = Stage::rows;
  }
  give_from_here(stored, start);
  return {};
}

/// From a snapshot that the reader holds already, or from a new one.
void SnapshotSource::begin(SnapshotProgress from, const StreamStart& start) {
  // A server that crashed may have forgotten how far the slot was.
  joint_ = std::max(joint_, start.slot_confirmed_lsn);
  made_ = false;
  stage_ = Stage::rows;
  sees_newer_ = !rows_.reader().holds();
  if (sees_newer_ && !from.has_begun() && has_patterns(outbox_)) {
    note(LogLevel::warn,
         "the snapshot was interrupted before it had stored which tables match: if one of them was "
         "dropped since the slot was made, its older rows are not published",
         {{"hint",
           "nothing is missing if no tenant was dropped; else restore its table and send its rows "
           "with \"outrider republish --table NAME --where true\" (docs/guides/snapshots.md, "
           "\"Patterns\")"}});
  }
  look_.reset();
  rows_.begin(std::move(from), joint_);
}

/// The core begins below the slot's position. What is stored may know of more rows than it does.
void SnapshotSource::give_from_here(std::optional<StoredPosition>& stored, StreamStart& start) {
  start.confirmed_flush_lsn = start.slot_confirmed_lsn = rows_.next_position();
  if (stored) {
    const Result<SnapshotProgress> last = decode_snapshot(joined_text_);
    const std::optional<ResumePoint> known = last ? rows_.point_of(*last) : std::nullopt;
    stored->point = known.value_or(ResumePoint{rows_.next_position(), Lsn{}, 0, 0})
                        .with_retried_of(stored->point);
  }
  apply_reading();
}

Result<> SnapshotSource::no_snapshot(const std::optional<StoredPosition>& stored) {
  const bool anything_stored = stored.has_value();
  stage_ = Stage::over;
  if (anything_stored && mode_ == SnapshotMode::only) {
    note(LogLevel::info,
         "there is nothing to publish: the snapshot of this slot is finished, or there never was "
         "one");
    return {};
  }
  // If the last relay had the option too, it has finished the snapshot or given this warning.
  if (stored && JsonDom::parse(stored->catalog).value_or(JsonDom())["owner"].has("snapshot")) {
    return {};
  }
  const std::string message = fmt::format(
      R"(slot "{}" {})", slot_,
      anything_stored ? "was read before, so no snapshot is taken now; if it began with one, that "
                        "snapshot is complete"
                      : "was there before this relay, so no snapshot belongs to it: rows older "
                        "than the slot are not published");
  std::string hint = fmt::format(
      R"(if {}, send them with "outrider republish --where true")",
      anything_stored ? "source.snapshot was set only later, and nobody has published the rows "
                        "that are older than the slot"
                      : "nobody has published them yet");
  if (mode_ == SnapshotMode::only) {
    return fail(never_retried({ErrorKind::configuration, message, hint, ""}));
  }
  // Debezium takes a snapshot by default, and keeps that setting for good.
  const bool usual = anything_stored && route_.router == RouterKind::debezium;
  note(usual ? LogLevel::info : LogLevel::warn, message, {{"hint", hint}});
  return {};
}

// ---- rows --------------------------------------------------------------------------------------

Result<bool> SnapshotSource::next(Change& change, Now now) {
  if (!started_) {
    OUTRIDER_TRY(const bool given, inner_.next(change, now));
    if (given) {
      started_ = true;
      anew_ = underway() && !rows_.reader().holds();
    }
    return given;
  }
  if (inner_.state() == SourceState::streaming) {
    if (stage_ == Stage::rows) {
      return looks_ahead() ? look_ahead(change, now) : next_row(change, now);
    }
    if (mode_ == SnapshotMode::only) {
      return false;
    }
  }
  return stream_spent_ ? next_after_look_ahead(change, now) : inner_.next(change, now);
}

Result<bool> SnapshotSource::look_ahead(Change& change, Now now) {
  const RowReader& reader = rows_.reader();
  const SnapshotProgress& progress = reader.progress();
  if (!look_) {
    look_.emplace(StreamedRows(reader.tables(), progress, outbox_, route_, spill_directory()),
                  joint_, reader.sees_until(), now.mono);
  }
  if (progress.total == progress.rows || look_->done(inner_)) {
    end_look_ahead();
    return next_row(change, now);
  }
  inner_.read_ahead();
  stream_spent_ = true;
  tell_progress(now);
  Result<bool> given = look_->next(inner_, change, now);
  if (!given && given.error().kind == ErrorKind::transient) close();
  return given;
}

void SnapshotSource::end_look_ahead() {
  for (const QualifiedName& table : look_->rows().unrecognised()) {
    note(LogLevel::warn,
         fmt::format("the stream lacks columns of {} by which the resumed snapshot could tell its "
                     "newer rows: they may be sent twice and out of order, and none is lost",
                     quote_table_name(table)));
  }
  rows_.leave_out(std::move(look_->rows()));
  look_.reset();
  sees_newer_ = false;
  inner_.release_change();
  apply_reading();
}

Result<bool> SnapshotSource::next_after_look_ahead(Change& change, Now now) {
  if (inner_.state() == SourceState::streaming) {
    change = StreamEnd{.rewinds = true};
    return stage_ == Stage::over;
  }
  Result<bool> given = inner_.next(change, now);
  if (given && *given && !std::holds_alternative<StreamEnd>(change)) change = Skipped{};
  return given;
}

Result<bool> SnapshotSource::next_row(Change& change, Now now) {
  const Result<TableRows::Given> given = rows_.next(change, now);
  if (!given) {
    close();
    return fail(given.error());
  }
  if (*given == TableRows::Given::end) {
    stage_ = Stage::confirming;
    apply_reading();
    change = Keepalive{joint_, false};
  }
  if (*given == TableRows::Given::change) {
    tell_progress(now);
  }
  return *given != TableRows::Given::nothing;
}

// Pages are cut anew after a crash, but the slot stands still. The values hold the primary key.
std::string SnapshotSource::table_row() const {
  if (stage_ != Stage::rows) {
    return {};
  }
  return "snapshot " + joint_.to_string() + " " + rows_.beyond_key();
}

void SnapshotSource::look_at_end() {
  if (!underway()) {
    return;
  }
  rows_.flushed(flushed_);
  // Also when the link was lost behind the last row, and they would be given once more.
  if (flushed_ >= joint_ && rows_.all_flushed()) {
    stage_ = Stage::over;
    rows_.end();
    apply_reading();
    note(LogLevel::info, "all rows that are older than the slot are published",
         {{"slot", slot_}, {"rows", std::to_string(rows_.progress().rows)}});
  }
}

// ---- how far it is -----------------------------------------------------------------------------

ResumePoint SnapshotSource::written(const ResumePoint& point) const {
  if (inner_.state() == SourceState::asking) {
    ResumePoint before = point;
    before.snapshot = kSnapshotPending;
    return before;
  }
  if (!underway() || point.lsn >= joint_) {
    return point;
  }
  const SnapshotProgress progress = rows_.progress_at(point);
  return ResumePoint{joint_, Lsn{}, 0, 0,
                     progress.has_begun() ? encode_snapshot(progress) : kSnapshotPending}
      .with_retried_of(point);
}

const char* to_string(SnapshotStatus::State state) {
  switch (state) {
    case SnapshotStatus::State::none:
      return "none";
    case SnapshotStatus::State::reading:
      return "reading";
    case SnapshotStatus::State::done:
      break;
  }
  return "done";
}

SnapshotStatus SnapshotSource::status() const {
  const SnapshotProgress& at = rows_.progress();
  SnapshotStatus status;
  status.rows = at.rows;
  status.total = at.total;
  if (underway()) {
    status.state = SnapshotStatus::State::reading;
    status.table = at.table < at.tables.size() ? at.tables[at.table].name : std::string();
  } else if (stage_ == Stage::over && joint_.is_valid()) {
    status.state = SnapshotStatus::State::done;
  }
  return status;
}

void SnapshotSource::tell_progress(Now now) {
  if (next_note_ == MonoTime{}) {
    next_note_ = now.mono + kProgressInterval;  // That it begins was said just now.
  }
  if (now.mono < next_note_) {
    return;
  }
  next_note_ = now.mono + kProgressInterval;
  if (look_) {
    note(LogLevel::info, "the snapshot reads the WAL to find the rows that are newer than the slot",
         {{"at", look_->passed().to_string()}, {"until", look_->until().to_string()}});
    return;
  }
  const SnapshotStatus at = status();
  note(LogLevel::info, "snapshot under way",
       {{"table", at.table},
        {"published", std::to_string(at.rows)},
        {"total", at.total ? std::to_string(*at.total) : "not counted"}});
}

}  // namespace outrider
