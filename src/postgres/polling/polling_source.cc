#include "postgres/polling/polling_source.h"

#include <fmt/core.h>

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/polling/time_proposal.h"
#include "postgres/preflight/event_warnings.h"
#include "postgres/preflight/server_abilities.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// Layout ids that no decoder gives; each is used once in a process.
std::uint64_t next_polled_layout = 1ULL << 61;
/// The table has changed since its columns were read.
constexpr char kNoSuchColumn[] = "42703";
/// A division by zero: PollingSql::marks().
constexpr char kNotMarked[] = "22012";

/// One of several tables is waited for only briefly, since the others wait meanwhile. It also ends
/// long before a deadlock with a migration of several tables could be detected.
constexpr milliseconds kSharedLockPatience{25};

/// A schema can be renamed in spite of our locks. After holding a batch this long, the relay asks
/// for its table's name before it marks the rows; a rename in a shorter time only repeats the
/// batch.
constexpr milliseconds kLocateAfter{50};
constexpr milliseconds kSlotExaminedEvery{1'000};
constexpr milliseconds kClientsExaminedEvery{5'000};
/// Meanwhile another relay may have changed the table's owner, or `init` made the place for one.
constexpr milliseconds kOwnerExaminedEvery{60'000};

/// The connection, a read-only server, its resources or its operator: no table is at fault.
bool concerns_the_server(const std::string& sqlstate) {
  return sqlstate.empty() || is_in_class(sqlstate, {"08", "25", "53", "57"});
}

bool is_lock_conflict(const std::string& sqlstate) {
  return is_in_class(sqlstate, {"40", kLockNotAvailable});
}

std::string local_lock_timeout(milliseconds timeout) {
  return fmt::format("SET LOCAL lock_timeout = {}; ", timeout.count());
}

ConnectionOptions with_lock_notes(ConnectionOptions options, const NoteSink& note) {
  options.on_lock_wait = noted_lock_waits("polling the outbox", note);
  return options;
}

/// What would refuse the same marks for ever, while their rows are published again and again: a
/// value, a constraint, a view's condition, a trigger that raises.
bool refuses_marks(const std::string& sqlstate) {
  return is_in_class(sqlstate, {"22", "23", "44", "P0"});
}

std::vector<const PolledTable*> surveyed_tables(const TableRotation& tables) {
  std::vector<const PolledTable*> surveyed;
  for (const QualifiedName& name : tables.surveyed()) {
    surveyed.push_back(&tables.find(name)->sql->table());
  }
  return surveyed;
}

/// A time without a zone may be hours off, but its row came after the table was last seen empty.
WallTime earliest_creation(const TableRotation::Table& table, Now now) {
  const std::optional<ColumnTraits>& column = table.sql->table().time;
  const MonoTime empty_at = table.schedule.empty_at();
  if (!column || column->type != kTimestampOid || empty_at == MonoTime{}) {
    return WallTime::min();
  }
  return now.wall - std::chrono::duration_cast<WallTime::duration>(now.mono - empty_at);
}

/// Drawn from the upper half, so that rows that failed together do not come back together.
milliseconds retry_pause(const DeadLetterConfig& letters, std::int64_t refusals,
                         std::mt19937_64& random) {
  const std::int64_t pause = retry_delay(letters, refusals).count();
  return milliseconds(std::uniform_int_distribution<std::int64_t>(pause / 2, pause)(random));
}

}  // namespace

Result<std::unique_ptr<PollingSource>> PollingSource::create(EventLoop& loop,
                                                             const PipelineConfig& config,
                                                             const DsnProvider& dsn, NoteSink note,
                                                             const Connector& connector) {
  OUTRIDER_TRY(const TableRule rule, TableRule::create(config.outbox));
  return std::unique_ptr<PollingSource>(
      new PollingSource(loop, config, rule, dsn, std::move(note), connector));
}

PollingSource::PollingSource(EventLoop& loop, const PipelineConfig& config, const TableRule& rule,
                             const DsnProvider& dsn, NoteSink note, const Connector& connector)
    : config_(config),
      listing_(table_listing_sql(rule, config.source.polling)),
      slot_sql_(polling_slot_sql(rule, config.source)),
      note_(std::move(note)),
      hold_max_(config.source.polling.hold_max_ms),
      options_(SideConnection::options_for(SideConnection::Purpose::polling, config.source, dsn)),
      runner_(loop, with_lock_notes(options_, note_), connector),
      shutdown_(loop, config.source, dsn, note_, connector),
      random_(std::random_device{}()),
      tables_(rule, milliseconds(config.source.polling.interval_ms), note_, random_()),
      near_matches_(rule, config.source, note_),
      idle_patterns_(config.outbox),
      claim_(config.name, rule, dsn ? dsn().value_or(config.source.dsn.raw) : "") {}

void PollingSource::note(LogLevel level, std::string message, std::string hint) const {
  SourceNote line{level, std::move(message), {}};
  if (!tables_.several()) {
    line.fields.emplace_back("table", quote_table_name(tables_.current().name));
  }
  if (!hint.empty()) {
    line.fields.emplace_back("hint", std::move(hint));
  }
  note_(line);
}

// ---- the link ----------------------------------------------------------------------------------

void PollingSource::open(std::optional<Lsn> resume_from, Now) {
  claim_.announce();
  skipped_rows_.forget_counts();
  open_ = true;
  started_ = finishing_ = false;
  if (!runner_.closed() && runner_.connection().hung_up()) {
    runner_.close();
  }
  const bool alive = !runner_.closed();
  anew_ = resume_from.has_value() && (!alive || give_back_);
  if (!alive) {
    prepared_ = false;
    forget_batch();
    return;
  }
  runner_.connection().wake();
  if (!anew_ && resume_from) {
    batch_.flush(*resume_from);
    batch_.rewind();
  }
}

void PollingSource::close() {
  open_ = started_ = false;
  shutdown_.rest();
  if (!prepared_) {
    runner_.close();
  } else {
    runner_.connection().rest();  // With the rows, which the core may want again.
  }
}

void PollingSource::retire(bool failed) {
  runner_.close();
  claim_.retire(failed);
}

void PollingSource::forget_batch() {
  batch_.clear();
  located_.reset();
  give_back_ = false;
}

Result<> PollingSource::drive(Now now) {
  if (!open_) {
    return {};
  }
  Result<> driven = advance(now);
  if (!driven) {
    open_ = false;
    if (!give_back_) {
      runner_.close();
    }
  }
  return driven;
}

Result<> PollingSource::advance(Now now) {
  prepared_ = prepared_ && !runner_.closed();
  shutdown_.drive(now);
  OUTRIDER_TRY(runner_.poll(now, [this](Now at) { return on_connected(at); }));
  for (const std::string& payload : runner_.connection().take_notifications()) {
    tables_.on_notification(payload, source_.polling.channel == kPollingChannel);
  }
  OUTRIDER_TRY(runner_.dispatch(now));
  if (!runner_.idle()) {
    return {};
  }
  if (!prepared_) {
    return prepare(now);
  }
  if (batch_.held()) {
    return on_holding(now);
  }
  OUTRIDER_TRY(watch_shutdown(now));
  return runner_.idle() ? on_idle(now) : Result<>();
}

Result<> PollingSource::watch_shutdown(Now now) {
  if (const std::optional<std::string> leave = shutdown_.next_statement()) {
    return runner_.send(*leave, now, {});
  }
  if (!clients_due_ || now.mono < *clients_due_) return {};
  clients_due_ = now.mono + kClientsExaminedEvery;
  const std::string sql = "SELECT 1" + shutdown_.ask() + share_.ask(now.mono);
  return runner_.send(sql, now, [this](const Answer& answer, Now at) {
    shutdown_.take(answer, at);
    share_.take(answer);
    return Result<>();
  });
}

Result<> PollingSource::watch_old_snapshot(Now now) {
  return runner_.send(local_lock_timeout(kSharedLockPatience) + old_snapshot_.ask(), now,
                      [this](const Answer& answer, Now at) {
                        if (const auto found = old_snapshot_.take(answer, at.mono)) {
                          note(LogLevel::warn, found->message, found->hint);
                        }
                        return Result<>();
                      });
}

// One of several tables is only reported, since the others must go on.
Result<> PollingSource::watch_skipped_rows(Now now) {
  // The slot's reader gets even the rows that are deleted at once.
  if (stands_by()) skipped_rows_.forget_counts();
  const std::optional<std::string> sql = skipped_rows_.ask(now.mono);
  if (!sql) return {};
  return runner_.send(local_lock_timeout(kSharedLockPatience) + *sql, now,
                      [this](const Answer& answer, Now at) -> Result<> {
                        const auto found = skipped_rows_.take(answer, pooled_, at.mono);
                        if (!found) return {};
                        if (!tables_.several()) return fail(never_retried(*found));
                        note(LogLevel::error, found->message, found->hint);
                        return {};
                      });
}

/// `on_rows` may be null.
Result<> PollingSource::send(const std::string& sql, OnRows on_rows, Now now,
                             OnRefusal on_refusal) {
  return runner_.send(sql, now, [this, on_rows, on_refusal](Answer answer, Now at) {
    return on_answer(answer, on_rows, on_refusal, at);
  });
}

Result<> PollingSource::on_answer(Answer& answer, OnRows on_rows, OnRefusal on_refusal, Now now) {
  MarksProgress marks = MarksProgress::committed;
  if (std::exchange(marking_, false)) {
    marks = answer.error ? marks_progress(answer.rows) : marks;
    marks_failed_ = marks_failed_ && (marks != MarksProgress::committed || batch_.held());
  }
  if (!answer.error) {
    ++answers_;
    return on_rows == nullptr ? Result<>() : (this->*on_rows)(answer.rows, now);
  }
  const ServerError& refusal = *answer.error;
  if (marks == MarksProgress::renamed) {
    return fail(
        ErrorKind::transient,
        fmt::format("outbox table {} was renamed while rows of it were published",
                    quote_table_name(tables_.current().name)),
        "nothing is lost: they stay unmarked, and are published again if it is polled under "
        "its new name");
  }
  const bool passes = concerns_the_server(refusal.sqlstate);
  if (tables_.several()) {
    if (passes || on_refusal == nullptr) {
      return fail(classify_server_error("cannot poll the outbox tables", refusal));
    }
    ++answers_;
    return (this->*on_refusal)(refusal, now);
  }
  if (marks == MarksProgress::committed || passes || is_lock_conflict(refusal.sqlstate)) {
    return fail(explain(refusal));
  }
  // Each retry publishes the same rows once more. One is allowed where the cause may have come up
  // during the batch, as a REVOKE or a DETACH PARTITION can; the next start then waits for its
  // cure.
  const bool lasts =
      refuses_marks(refusal.sqlstate) && !(refusal.sqlstate == kNotMarked && marks_members_);
  const Error error = explain_marks(refusal);
  return fail(std::exchange(marks_failed_, true) || lasts ? never_retried(error) : error);
}

Error PollingSource::explain(const ServerError& refusal) const {
  Error error = with_due_zone_remedy(classify_server_error("cannot poll the outbox table", refusal),
                                     source_.polling);
  if (prepared_ && refusal.sqlstate == kNoSuchColumn) {
    error.kind = ErrorKind::transient;  // They are read again, and judged then.
  }
  return error;
}

Error PollingSource::explain_marks(const ServerError& refusal) const {
  const bool silent = refusal.sqlstate == kNotMarked;
  return {
      ErrorKind::configuration,
      fmt::format("published rows of {} cannot be marked{}",
                  quote_table_name(tables_.current().name), silent ? "" : ": " + refusal.message),
      refuses_marks(refusal.sqlstate)
          ? "a trigger, rule or constraint keeps them as they are: remove it, or let it pass "
            "the relay's role"
          : "let the relay's role change them, with all that the table's triggers need",
      refusal.sqlstate};
}

// ---- errors of one among several tables --------------------------------------------------------

Result<> PollingSource::on_survey_refused(const ServerError&, Now) {
  tables_.on_survey_failed();
  return {};
}

Result<> PollingSource::on_table_refused(const ServerError& refusal, Now now) {
  const std::string name = quote_table_name(tables_.current().name);
  Error error = classify_server_error(fmt::format("cannot poll outbox table {}", name), refusal);
  if (refusal.sqlstate != kLockNotAvailable) {
    return on_unfit(with_due_zone_remedy(std::move(error), source_.polling), now);
  }
  error.hint = "its rows wait until the transaction that has locked the table ends; see pg_locks";
  tables_.set_aside(std::move(error), now, milliseconds(source_.lock_timeout_ms));
  return {};
}

Result<> PollingSource::on_take_refused(const ServerError& refusal, Now now) {
  OUTRIDER_TRY(on_table_refused(refusal, now));
  return send("ROLLBACK", nullptr, now);
}

// Each retry would publish the same rows once more, so only an error that passes is retried.
Result<> PollingSource::on_marks_refused(const ServerError& refusal, Now now) {
  if (is_lock_conflict(refusal.sqlstate)) {
    return on_take_refused(refusal, now);
  }
  Error error = explain_marks(refusal);
  error.hint = fmt::format(
      "{}; then repeat the role's GRANT on the table, or restart the relay: either has these rows "
      "published again",
      error.hint);
  tables_.give_up(std::move(error), now);
  return send("ROLLBACK", nullptr, now);
}

Result<> PollingSource::on_unfit(Error error, Now now) {
  if (!tables_.several()) {
    return fail(std::move(error));
  }
  tables_.set_aside(std::move(error), now);
  return {};
}

// ---- the tables --------------------------------------------------------------------------------

Result<> PollingSource::on_connected(Now now) {
  ++opens_;
  shutdown_.connection_lost();
  share_.connection_lost();
  // A batch may follow a COMMIT in the same message, so it brings its settings along.
  ConnectionOptions of_batch = options_;
  of_batch.hold_max = 2 * hold_max_;
  // The row of `begun` tells marks_progress() that this COMMIT has succeeded.
  begin_ = fmt::format("BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE; SELECT 1 AS begun; {}{}; ",
                       set_local_sql(of_batch, runner_.connection().missing_settings()),
                       PollingSql::plan_settings());
  marking_ = false;
  slot_is_due_ = true;
  if (!tables_.several()) {
    return inspect(now);
  }
  // The statements of one message share a transaction, which the settings last for.
  brief_ = local_lock_timeout(kSharedLockPatience);
  begin_ += brief_;
  return list(now);
}

Result<> PollingSource::list(Now now) {
  tables_.on_sent(now);
  return send(listing_, &PollingSource::on_listed, now);
}

Result<> PollingSource::on_listed(QueryResult& rows, Now now) {
  OUTRIDER_TRY(const TableListing listing, take_table_listing(rows, source_.polling));
  tables_.on_listed(listing.tables, now);
  std::vector<QualifiedName> names;
  for (const ListedTable& table : listing.tables) names.push_back(table.name);
  idle_patterns_.update(names, now.wall, note_);
  return prepared_ ? Result<>() : listen(listing.backend_pid, now);
}

Result<> PollingSource::inspect(Now now) {
  inspect_at_ = now.mono + kOwnerExaminedEvery;
  return send(brief_ + polled_table_sql(tables_.current().name), &PollingSource::on_columns, now,
              &PollingSource::on_table_refused);
}

Result<> PollingSource::on_columns(QueryResult& rows, Now now) {
  Result<PolledTable> table = take_polled_table(rows, tables_.current().name, config_);
  if (!table) {
    return on_unfit(std::move(table).error(), now);
  }
  inspected_ = std::move(*table);
  return send(brief_ + polling_facts_sql(*inspected_, source_), &PollingSource::on_facts, now,
              &PollingSource::on_table_refused);
}

Result<> PollingSource::on_facts(QueryResult& rows, Now now) {
  if (rows.rows.empty()) {
    return on_unfit(naming_table(transient("it was replaced meanwhile"), tables_.current().name),
                    now);
  }
  const PollingFacts& facts = facts_ = take_polling_facts(rows);
  Result<> judged = claim_.check(inspected_->table.name, facts, knows_tables_);
  if (judged) judged = judge_polling(*inspected_, facts, source_);
  if (judged) judged = check_polled_cleanup(*inspected_, config_.cleanup);
  if (!judged) {
    return on_unfit(std::move(judged).error(), now);
  }
  return facts.keeps_owners ? read_owners(now) : accept_table(now);
}

Result<> PollingSource::read_owners(Now now) {
  return send(brief_ + TableOwnership::owners_sql(facts_.relatives), &PollingSource::on_owners, now,
              &PollingSource::on_table_refused);
}

Result<> PollingSource::on_owners(QueryResult& rows, Now now) {
  if (Result<> judged = ownership_.judge(rows); !judged) {
    return on_unfit(std::move(judged).error(), now);
  }
  const std::optional<std::string> claim = ownership_.claim_sql(inspected_->table.name, rows);
  if (!claim) return accept_table(now);
  return send(*claim, &PollingSource::on_claimed, now, &PollingSource::on_table_refused);
}

Result<> PollingSource::on_claimed(QueryResult& rows, Now now) {
  return rows.rows.empty() ? read_owners(now) : accept_table(now);
}

Result<> PollingSource::accept_table(Now now) {
  const PollingFacts& facts = facts_;
  ownership_.claimed(inspected_->table.name);
  PollingSql sql(*inspected_, source_, letters_.max_attempts);
  if (facts.has_refused) {
    sql.use_index_of_refused();
  }
  if (facts.keeps_discards) sql.keep_discards();
  if (!facts.is_utf8) {
    sql.use_ascii();
  }
  if (facts.may_identify && capabilities_of(route_.sink).deduplicates) {
    sql.use_system_identifier();
  }
  if (tables_.several()) {
    sql.number_apart();
  }
  const PagedTable& table = inspected_->table;
  const bool has_messages = facts.has_emit_message && !std::exchange(told_of_messages_, true);
  std::vector<Error> warnings = polling_warnings(*inspected_, facts, source_);
  for (const auto& warning : {skipped_messages_warning(has_messages, source_, outbox_, route_),
                              unnamed_time_warning(table.name, table.description, config_),
                              large_object_warning(table.name, table.columns, outbox_, route_)}) {
    if (warning) warnings.push_back(*warning);
  }
  tables_.on_inspected(std::move(sql), Relation{next_polled_layout++, table.name, table.columns},
                       warnings, now);
  return tables_.several() ? Result<>() : listen(facts.backend_pid, now);
}

Result<> PollingSource::listen(int backend_pid, Now now) {
  pooled_ = backend_pid != runner_.connection().backend_pid();
  // A pooler hides a shutdown, and its sessions are not ours to end.
  clients_due_ = pooled_ ? std::nullopt : std::optional(now.mono + kClientsExaminedEvery);
  if (!std::exchange(told_, true)) {
    if (const auto untested = untested_version_warning(runner_.connection().server_version())) {
      note(LogLevel::warn, untested->message, untested->hint);
    }
    if (pooled_) {
      note(LogLevel::warn,
           "the connection goes through a pooler, so no notification wakes this relay: it looks "
           "for rows every " +
               std::to_string(source_.polling.interval_ms) + " ms",
           "let source.dsn lead to the server itself, or lower source.polling.interval_ms");
    }
    note(LogLevel::info, tables_.several() ? fmt::format("polling the outbox tables, {} at present",
                                                         tables_.all().size())
                                           : "polling the outbox table");
  }
  if (pooled_) return {};
  return send(
      fmt::format("LISTEN {}; LISTEN {}", kPollingChannel, quote_always(source_.polling.channel)),
      nullptr, now);
}

Result<> PollingSource::prepare(Now now) {
  if (tables_.turn_to_new()) {
    return inspect(now);
  }
  if (slot_is_due_) {
    return examine_slot(now);
  }
  prepared_ = knows_tables_ = true;
  tables_.on_notification({});  // None could be heard until now.
  return {};
}

// ---- batches -----------------------------------------------------------------------------------

Result<> PollingSource::on_idle(Now now) {
  if (finishing_ || !reading_ || !started_) {
    skipped_rows_.forget_counts();
    return {};
  }
  if (slot_is_due_) {
    return examine_slot(now);
  }
  if (!eviction_.empty() && now.mono >= evict_at_) {
    evict_at_ = now.mono + hold_max_ / 4;
    // Its error is ignored, since a role that may not end sessions can still poll.
    return runner_.send(std::exchange(eviction_, {}), now, {});
  }
  if (old_snapshot_.due(now.mono)) return watch_old_snapshot(now);
  if (skipped_rows_.due(now.mono)) return watch_skipped_rows(now);
  if (near_matches_.due(now.mono)) {
    return runner_.send(near_matches_.ask(now), now, [this](const Answer& answer, Now at) {
      near_matches_.take(answer, at);
      return Result<>();
    });
  }
  switch (tables_.next(now)) {
    case TableRotation::Step::none:
      return {};
    case TableRotation::Step::list:
      return list(now);
    case TableRotation::Step::inspect:
      return inspect(now);
    case TableRotation::Step::survey:
      tables_.on_sent(now);
      return send(fmt::format("{}{}; {}", brief_, PollingSql::plan_settings(),
                              survey_sql(surveyed_tables(tables_), source_.slot)),
                  &PollingSource::on_surveyed, now, &PollingSource::on_survey_refused);
    case TableRotation::Step::poll:
      break;
  }
  if (now.mono >= inspect_at_) return inspect(now);
  TableRotation::Table& table = tables_.current();
  if (table.schedule.may_take(now) && !stands_by()) {
    return take("", now);
  }
  table.schedule.on_check_sent(now);
  return send(brief_ + table.sql->look(), &PollingSource::on_looked, now,
              &PollingSource::on_table_refused);
}

Result<> PollingSource::on_surveyed(QueryResult& rows, Now now) {
  PollingSurvey survey = take_survey(rows);
  survey.by_log = sees_slot(survey.by_log, now);
  tables_.on_surveyed(survey, now);
  return {};
}

Result<> PollingSource::on_looked(QueryResult& rows, Now now) {
  PollingLook look = take_look(rows);
  look.by_log = sees_slot(look.by_log, now);
  tables_.on_looked(look, now);
  if (!look.work || look.by_log) {
    ++finished_polls_;
    rows_locked_ = false;
  }
  return {};
}

Error PollingSource::hold_up() const {
  if (rows_locked_) {
    return caused_by(ErrorCause::lock,
                     transient("another session has locked the rows that wait in the outbox",
                               "end that transaction", kLockNotAvailable));
  }
  return transient("PostgreSQL does not answer the poll",
                   "look for outrider_polling in pg_stat_activity", "NO_PROGRESS");
}

/// Returns whether the slot keeps this relay from polling.
bool PollingSource::sees_slot(bool exists, Now now) {
  if (!exists) {
    note_slot(PollingSlot::none);
  }
  slot_is_due_ =
      exists && (slot_ == PollingSlot::none || now.mono >= slot_examined_at_ + kSlotExaminedEvery);
  return exists && slot_ != PollingSlot::foreign;
}

Result<> PollingSource::examine_slot(Now now) {
  slot_is_due_ = false;
  slot_examined_at_ = now.mono;
  return send(slot_sql_, &PollingSource::on_slot, now);
}

Result<> PollingSource::on_slot(QueryResult& rows, Now) {
  const PollingSlot slot = take_polling_slot(rows);
  if (slot == PollingSlot::foreign && slot_ != slot) {
    tables_.on_notification({});  // The look that saw the slot has left its rows alone.
  }
  note_slot(slot);
  return {};
}

void PollingSource::note_slot(PollingSlot slot) {
  if (std::exchange(slot_, slot) == slot) {
    return;
  }
  if (const std::optional<Error> trouble = slot_trouble()) {
    note(LogLevel::warn, trouble->message, trouble->hint);
  } else {
    note(LogLevel::info, polling_slot_news(slot, source_));
  }
}

bool PollingSource::knows_none_waits() const {
  return slot_ == PollingSlot::relayed || (is_reading() && caught_up() && !tables_.has_refused());
}

/// `before`: what ends the last batch, in the same message to the server.
Result<> PollingSource::take(const std::string& before, Now now) {
  TableRotation::Table& table = tables_.current();
  table.schedule.on_take_sent(now, limit_.has_grown());
  // One of several tables can be set aside after an error only while none of its rows is in flight.
  in_parts_ = limit_.has_grown() && !tables_.several();
  const std::optional<PollingLook>& look = table.schedule.last_check();
  const PollingSql::Turn turn{.first_lane = static_cast<std::uint32_t>(random_() % kLanes),
                              .lanes_max = table.schedule.lanes_max(),
                              .heeds_slot = slot_ != PollingSlot::foreign,
                              .rows_max = limit_.rows(),
                              .sweeps = table.schedule.sweeps(),
                              .counts_rows = tables_.several(),
                              .in_parts = in_parts_,
                              .many_due = look && look->many_due};
  return send(fmt::format("{}{}{}; {}", before, begin_, table.sql->reserve_marks(),
                          table.sql->take(turn, table.schedule.blocked())),
              &PollingSource::on_part, now, &PollingSource::on_take_refused);
}

void PollingSource::load(QueryResult& rows, Now now) {
  hold_.advanced(now.mono);
  batch_.load(std::move(rows), source_.polling.ordering == PollingOrder::per_key,
              earliest_creation(tables_.current(), now), now);
}

Result<> PollingSource::on_part(QueryResult& rows, Now now) {
  if (!in_parts_ || rows.rows.size() < kPartRows) return on_taken(rows, now);
  OUTRIDER_TRY(send(next_part_sql(), &PollingSource::on_part, now));
  load(rows, now);
  return {};
}

Result<> PollingSource::on_taken(QueryResult& rows, Now now) {
  OUTRIDER_TRY(mark_part(now));
  load(rows, now);
  const QueryResult& page = batch_.page();
  PollSchedule::Taken taken{take_gate(page.text(0, kPolledState))};
  taken.found = page.value(0, kPolledFound).has_value();
  // A grown batch is often ended by its bytes, and not by its rows.
  taken.full =
      std::ssize(page.rows) >= (limit_.has_grown() ? BatchLimit::kUsualRows : limit_.rows());
  TableRotation::Table& table = tables_.current();
  taken.blocked.assign(batch_.blocked().begin(), batch_.blocked().end());
  taken.held = batch_.held();
  taken.rows = batch_.size();
  rows_locked_ = !taken.held && !(taken.blocked.empty() && table.schedule.blocked().empty());
  finished_polls_ += rows_locked_ ? 0 : 1;
  table.schedule.on_taken(taken, now);
  if (taken.gate.changed) {
    tables_.inspect_again();
  }
  // Without lanes, rows that others hold are skipped unseen.
  const bool contended = taken.gate.missed > 0 || !taken.blocked.empty() ||
                         source_.polling.ordering == PollingOrder::none;
  if (contended && eviction_.empty()) {
    eviction_ = table.sql->end_frozen_sessions(2 * hold_max_);
  }
  if (taken.held) {
    return {};
  }
  forget_batch();
  tables_.on_success();
  return send("ROLLBACK", nullptr, now);
}

Result<> PollingSource::on_marked(QueryResult&, Now) {
  tables_.on_success();
  return {};
}

Result<> PollingSource::on_located(QueryResult& rows, Now) {
  located_ = rows.text(0, "name");
  return {};
}

Result<> PollingSource::on_holding(Now now) {
  if (give_back_) {
    return {};
  }
  if (batch_.all_flushed() || finishing_) {
    return release(now);
  }
  if (hold_.is_in_the_way() || now.mono >= batch_.loaded_at() + hold_max_) {
    return fail(on_side(ErrorSide::sink, give_back(now)));
  }
  return now.mono >= hold_.deadline() ? hold_.ask(now) : mark_part(now);
}

Error PollingSource::give_back(Now now) {
  give_back_ = true;
  overdue_at_ = now.mono;
  const std::string sink = words_of(route_.sink).name;
  if (hold_.is_in_the_way()) {
    return transient(
        fmt::format("{} has not acknowledged {} rows, and another session waits for their table: "
                    "they are given back to it",
                    sink, batch_.size()),
        "nothing is lost: they are tried again, and may arrive twice", "HELD_TOO_LONG");
  }
  limit_.overdue(std::ssize(batch_), broker_at_fault_ && broker_at_fault_());
  return transient(
      sink + " has not acknowledged " + std::to_string(batch_.size()) + " rows within " +
          std::to_string(hold_max_.count()) + " ms: they are given back to the table",
      "they are tried again; see what " + sink + " says, or raise source.polling.hold_max_ms",
      "HELD_TOO_LONG");
}

std::string PollingSource::marks_of_flushed(Now now) {
  TableRotation::Table& table = tables_.current();
  PolledOutcomes outcomes = batch_.take_outcomes([&](std::int64_t refusals) {
    const milliseconds pause = retry_pause(letters_, refusals, random_);
    table.schedule.retry_in(now, pause);
    return pause;
  });
  outcomes.name = located_.value_or("");
  marking_ = !outcomes.published.empty() || !outcomes.refused.empty();
  marks_members_ = outcomes.published.size() > outcomes.published.count(outcomes.root);
  return marking_ ? table.sql->marks(outcomes) : "";
}

// The transaction stays open, and with it the locks of the rows that are still in flight.
Result<> PollingSource::mark_part(Now now) {
  const bool is_late = give_back_ || now.mono >= batch_.loaded_at() + BatchLimit::kBrisk;
  if (!in_parts_ || is_late || !batch_.has_outcomes(kPartRows / 2)) return {};
  const std::string marks = marks_of_flushed(now);
  return marks.empty() ? Result<>() : send(marks, nullptr, now);
}

Result<> PollingSource::release(Now now) {
  if (!located_ && now.mono >= batch_.loaded_at() + kLocateAfter) {
    return send(locate_table_sql(batch_.root()), &PollingSource::on_located, now);
  }
  PollSchedule& schedule = tables_.current().schedule;
  if (!batch_.all_flushed()) {
    batch_.abandon_unsettled(is_settled_);
  }
  const std::string end = marks_of_flushed(now) + "COMMIT";
  if (!gave_back_) {
    // The server counts stored bytes, and compressed values are far larger once they are read.
    limit_.acknowledged(std::ssize(batch_), now.mono - batch_.loaded_at(),
                        batch_.bytes() > 4 * source_.polling.batch_bytes_max);
  }
  old_snapshot_.on_batch(tables_.current().sql->table(), batch_.size(), now.mono);
  skipped_rows_.on_batch(tables_.current().name, batch_.size());
  const QueryResult spent = batch_.clear();  // It is freed while the server works.
  forget_batch();
  if (std::exchange(gave_back_, false)) {
    schedule.note_rows_left();
    schedule.pause(now, PollSchedule::kLongPause);
  } else {
    overdue_at_.reset();
  }
  if (tables_.several()) {
    // The marks go alone, so that their errors are told from those of the next table.
    return send(local_lock_timeout(options_.lock_timeout) + end, &PollingSource::on_marked, now,
                &PollingSource::on_marks_refused);
  }
  const bool goes_on = schedule.may_take(now) && reading_ && !finishing_ && started_ &&
                       !old_snapshot_.due(now.mono) && !skipped_rows_.due(now.mono);
  return goes_on ? take(end + "; ", now) : send(end, nullptr, now);
}

// ---- the core's side ---------------------------------------------------------------------------

Result<> PollingSource::join(std::optional<StoredPosition>&, StreamStart&, Lsn flushed) {
  if (!anew_) {
    return {};
  }
  // The producer has thrown away what it held, so the rest can be somebody else's.
  batch_.flush(flushed);
  batch_.abandon_unsettled(is_settled_);
  gave_back_ = std::exchange(give_back_, false);
  return {};
}

Result<bool> PollingSource::next(Change& change, Now) {
  if (!open_ || !prepared_) {
    return false;
  }
  if (!started_) {
    started_ = true;
    StreamStart start;
    start.confirmed_flush_lsn = start.slot_confirmed_lsn =
        anew_ ? batch_.next_position() : batch_.flushed();
    change = start;
    return true;
  }
  if (finishing_) {
    change = StreamEnd{};
    return between_batches();
  }
  if (!batch_.has_next()) {
    return false;
  }
  const TableRotation::Table& table = tables_.current();
  change = batch_.next(table.relation, table.sql->table().table);
  return true;
}

Result<> PollingSource::send_status(const StandbyStatus& status, Now now) {
  if (status.flushed_lsn > batch_.flushed()) hold_.advanced(now.mono);
  batch_.flush(status.flushed_lsn);
  if (batch_.size() == 0 || !runner_.idle()) return {};
  return batch_.all_flushed() ? release(now) : mark_part(now);
}

SourceState PollingSource::state() const {
  if (!open_) {
    return SourceState::closed;
  }
  if (finishing_) {
    return SourceState::finishing;
  }
  return prepared_ ? SourceState::streaming : SourceState::opening;
}

bool PollingSource::has_buffered() const {
  if (!open_ || !prepared_) {
    return false;
  }
  return !started_ || (finishing_ ? between_batches() : batch_.has_next());
}

std::optional<MonoTime> PollingSource::deadline() const {
  if (!open_) {
    return std::nullopt;
  }
  if (!runner_.idle()) {
    return runner_.deadline();
  }
  if (!batch_.held()) {
    const std::optional<MonoTime> watch = earliest(clients_due_, shutdown_.deadline());
    if (!started_ || !reading_ || finishing_) return watch;
    const auto checks = earliest(old_snapshot_.deadline(), skipped_rows_.deadline());
    return earliest(earliest(watch, checks), tables_.due_at());
  }
  if (give_back_) {
    return std::nullopt;
  }
  if (batch_.all_flushed() || finishing_) {
    return MonoTime{};
  }
  return std::min(batch_.loaded_at() + hold_max_, hold_.deadline());
}

}  // namespace outrider
