#include "postgres/replication/slot_opener.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "core/model/slot_loss.h"
#include "postgres/catalog/settled_tables.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/slot_ownership.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/preflight/server_abilities.h"
#include "postgres/preflight/server_facts.h"
#include "postgres/receipts/position_sql.h"
#include "postgres/receipts/receipt_registry.h"
#include "postgres/replication/consistency_wait.h"
#include "postgres/replication/replication_protocol.h"
#include "postgres/replication/slot_claim.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kQueryTimeout{30'000};
constexpr milliseconds kStartTimeout{60'000};
/// If creating the slot takes longer than this, the transactions that block it are logged.
constexpr milliseconds kBlockersDelay{2'000};
constexpr milliseconds kNoteInterval{60'000};
constexpr milliseconds kLeavingPollInterval{20};
/// An option of wal2json from 2.7 on. Only its refusal tells the plugin's version.
constexpr char kEmptyTransactionsOption[] = "include-empty-transaction";

std::string slot_recheck_sql(const std::string& slot) {
  return fmt::format(
      R"(SELECT pg_catalog.current_setting('synchronous_standby_names') AS names,
  s.confirmed_flush_lsn AS confirmed,
  s.restart_lsn AS restart,
  (EXTRACT(EPOCH FROM pg_catalog.clock_timestamp()) * 1000000)::bigint AS clock,
  pg_catalog.pg_postmaster_start_time() AS started,
  (SELECT t.total_txns > 0
   FROM pg_catalog.pg_stat_replication_slots t
   WHERE t.slot_name = s.slot_name) AS decoded,
  {has_receipts} AS has_receipts
FROM (SELECT 1) AS one
LEFT JOIN pg_catalog.pg_replication_slots s ON s.slot_name = {slot})",
      fmt::arg("has_receipts", receipts_usable_sql()), fmt::arg("slot", quote_literal(slot)));
}

void ask_for_streaming(StartPlan& plan) {
  for (auto& [name, value] : plan.plugin_options) {
    if (name == "proto_version") value = "2";
  }
  plan.plugin_options.emplace_back("streaming", "on");
}

}  // namespace

SlotOpener::SlotOpener(const WalSettings& settings, SqlRunner& control, SqlConnection& walsender,
                       SlotWatch& slot_watch, PartitionMap& partitions, History& history,
                       std::optional<Lsn> resume_from, Lsn replay_from)
    : settings_(settings),
      source_(settings.source),
      control_(control),
      walsender_(walsender),
      slot_watch_(slot_watch),
      partitions_(partitions),
      history_(history),
      resume_from_(resume_from),
      replay_from_(replay_from) {}

SqlRunner::OnAnswer SlotOpener::expect_rows(std::string what, OnRows then) {
  return
      [what = std::move(what), then = std::move(then)](const Answer& answer, Now now) -> Result<> {
        if (answer.error) return fail(classify_server_error(what, *answer.error));
        return then(answer.rows, now);
      };
}

Result<> SlotOpener::drive(Now now) {
  if (control_.closed()) {
    OUTRIDER_TRY(control_.open(now, std::bind_front(&SlotOpener::begin_preflight, this)));
  }
  OUTRIDER_TRY(control_.poll(now));
  if (!walsender_.closed()) {
    OUTRIDER_TRY(poll_walsender(now));
  }
  OUTRIDER_TRY(control_.dispatch(now));
  OUTRIDER_TRY(walsender_.dispatch(now));
  switch (phase_) {
    case Phase::waiting:
      return poll_holder(now);
    case Phase::asking:
      return creation_allowed_ ? create_slot(now) : Result<>();
    case Phase::creating:
    case Phase::started:
      return poll_blockers(now);
    case Phase::exporting:
      return exported_snapshot_.empty() ? recheck(now) : Result<>();
    default:
      return {};
  }
}

// On a standby server a refusal to start also ends the connection: see send_start().
Result<> SlotOpener::poll_walsender(Now now) {
  Result<> polled = walsender_.poll(now);
  if (polled || phase_ != Phase::starting || !slot_.in_recovery) return polled;
  const Error& error = polled.error();
  if (!is_sqlstate(error.code)) return polled;
  return on_started({{}, ServerError{error.code, error.message, "", ""}}, now);
}

std::optional<MonoTime> SlotOpener::deadline() const {
  if (control_.closed()) {
    return MonoTime{};  // A deadline in the past makes drive() start connecting immediately.
  }
  if (control_.idle() && phase_ == Phase::waiting) {
    return std::min(next_poll_, slot_watch_.deadline());
  }
  const bool polls = control_.idle() && may_await_transaction();
  return earliest(polls ? next_poll_ : control_.deadline(), walsender_.connection().deadline());
}

Result<> SlotOpener::begin_preflight(Now now) {
  SourceConfig source = source_;
  // Let the preflight accept a missing slot; whether to create it is decided in a later step.
  source.create_slot = true;
  lost_.value_or(model_).imitate(source);
  invalidated_.reset();
  drop_sql_.clear();
  preflight_.emplace(source, settings_.outbox, settings_.route);
  phase_ = Phase::preflight;
  return continue_preflight(now);
}

Result<> SlotOpener::continue_preflight(Now now) {
  if (const std::optional<std::string> sql = preflight_->next_statement()) {
    const auto take = [this](const QueryResult& rows, Now at) {
      preflight_->take(rows);
      return continue_preflight(at);
    };
    return control_.submit(*sql, now, kQueryTimeout,
                           expect_rows("cannot read the catalogue", take));
  }
  // A listed table that is missing is rather a mistake in the owner's file, which preflight names.
  const ServerFacts& facts = preflight_->facts();
  SlotOwnership* const ownership =
      slot_watch_.peers != nullptr ? slot_watch_.peers->ownership : nullptr;
  if (ownership == nullptr || facts.tables.size() < facts.wanted.size()) {
    return judge_preflight(now);
  }
  ownership->inquire(facts);
  return check_owner(now);
}

Result<> SlotOpener::check_owner(Now now) {
  std::optional<PeerWatch::Request> request = slot_watch_.peers->ownership->next_request();
  if (!request) return judge_preflight(now);
  const auto on_answer = [this, then = std::move(request->then)](Answer answer,
                                                                 Now at) -> Result<> {
    OUTRIDER_TRY(then(std::move(answer), at));
    return check_owner(at);
  };
  return control_.submit(request->sql, now, kQueryTimeout, on_answer);
}

Result<> SlotOpener::judge_preflight(Now now) {
  // Detect a switch to a standby before checking the slot: a standby has no slot, or only a copy,
  // and streaming from that would leave the primary's slot unread.
  if (history_.was_primary && preflight_->facts().in_recovery) {
    return fail(ErrorKind::transient, "source.dsn led to a primary before, and now to a standby",
                "wait for the switchover to end, and list all hosts in source.dsn with "
                "target_session_attrs=read-write; to stream from this standby, restart the relay");
  }
  slot_.in_recovery = preflight_->facts().in_recovery;
  Result<StartPlan> plan = plan_start();
  const bool is_invalidated = !plan && plan.error().cause == ErrorCause::slot_lost;
  if (settings_.replaces_lost_slot && !slot_.in_recovery &&
      (is_invalidated || !preflight_->facts().slot) && !std::exchange(has_read_lost_slot_, true)) {
    return read_lost_slot(now);
  }
  if (is_invalidated && lost_) {
    settings_.note({LogLevel::warn, plan.error().headline() + ", so the relay drops it", {}});
    return drop_invalidated_slot(now);
  }
  // The relay records the gap of an invalidated slot, for which it needs the server's identity.
  if (is_invalidated) {
    invalidated_ = std::move(plan).error();
    if (settings_.recreates_slot && !resume_from_) return plan_recreation(now);
    slot_.plan = {};
    return run_statement(0, now);
  }
  if (const std::optional<SlotFacts>& slot = preflight_->facts().slot;
      settings_.replaces_lost_slot && !plan && plan.error().kind == ErrorKind::transient && slot &&
      slot->active && !check_slot_created(*slot, source_.slot)) {
    return explain_unfinished_slot(plan.error(), slot->active_pid, now);
  }
  OUTRIDER_TRY(slot_.plan, std::move(plan));
  if (slot_.plan.slot_active && !settings_.dry_run) {
    wait_for_slot(now, std::to_string(slot_.plan.slot_active_pid));
    return {};
  }
  history_.next_standby_note = MonoTime{};
  // A relay that has waited has asked already, and one that returns has the claim itself.
  const bool is_newcomer = !slot_.waited && history_.leaving_pid == 0;
  if (!is_newcomer || slot_.plan.create_slot || settings_.dry_run) return prepare(now);
  return unless_claimed(&SlotOpener::prepare, now);
}

// Under `recreate` the gap grows until there is a slot, so the lost one's plugin is only preferred.
Result<StartPlan> SlotOpener::plan_start() const {
  Result<StartPlan> plan = preflight_->judge();
  // A dry run makes no publication, which wal2json does without.
  if (settings_.dry_run && source_.plugin == PluginChoice::automatic && plan && plan->create_slot &&
      !plan->statements.empty()) {
    if (Result<StartPlan> other = preflight_->judge(Plugin::wal2json)) {
      other->fallback_plugin = Plugin::pgoutput;
      return other;
    }
  }
  if (!lost_.value_or(model_).chooses_plugin(source_)) return plan;
  if (plan) plan->plugin_reason = "the lost slot had this plugin";
  if (lost_ || !model_.has_wal2json()) return plan;
  if (!plan) return preflight_->judge(Plugin::pgoutput);
  plan->fallback_plugin = Plugin::pgoutput;
  return plan;
}

// The invalidated slot is evidence of the gap, so it stays until the core allows the new one.
Result<> SlotOpener::plan_recreation(Now now) {
  const SlotFacts slot = preflight_->facts().slot.value_or(SlotFacts());
  const std::string kind = slot_kind_text(slot.plugin, slot.failover);
  if (std::exchange(model_.kind, kind) != kind) return begin_preflight(now);
  drop_sql_ = drop_invalidated_sql(source_.slot, slot);
  preflight_->disregard_slot();
  return continue_preflight(now);
}

// The preflight runs again, to plan a slot like the lost one.
Result<> SlotOpener::read_lost_slot(Now now) {
  const auto on_answer = [this](const Answer& answer, Now at) -> Result<> {
    // These classes mean that the tables of the receipts are missing, or closed to the role.
    if (answer.error && !is_in_class(answer.error->sqlstate, {"42", "3F"})) {
      return fail(classify_server_error("cannot read the receipts", *answer.error));
    }
    if (!answer.error) lost_ = LostSlot::take(answer.rows);
    return begin_preflight(at);
  };
  return control_.submit(load_position_sql(source_.slot, false), now, kQueryTimeout, on_answer);
}

// A first slot misses the events that commit during its creation, but a recovery looks for them.
Result<> SlotOpener::explain_unfinished_slot(const Error& usual, std::int64_t creator, Now now) {
  const auto on_answer = [this, usual, creator](const Answer& answer, Now) -> Result<> {
    if (answer.error || !LostSlot::take(answer.rows)) return fail(usual);
    return fail(transient(
        fmt::format("replication slot \"{}\" is still being created by process {}, in place of a "
                    "lost one; a recovery then looks for unsent rows in the table",
                    source_.slot, creator),
        usual.hint));
  };
  return control_.submit(load_position_sql(source_.slot, false), now, kQueryTimeout, on_answer);
}

Result<> SlotOpener::drop_invalidated_slot(Now now) {
  const std::string sql =
      drop_invalidated_sql(source_.slot, preflight_->facts().slot.value_or(SlotFacts()));
  return control_.submit(sql, now, kQueryTimeout, [this](const Answer& answer, Now at) -> Result<> {
    if (!answer.error) return begin_preflight(at);
    return fail(transient("cannot drop the invalidated slot: " + answer.error->message,
                          "wait: the relay keeps trying", answer.error->sqlstate));
  });
}

void SlotOpener::wait_for_slot(Now now, const std::string& holder_pid) {
  history_.was_primary = !preflight_->facts().in_recovery;
  phase_ = Phase::waiting;
  has_read_lost_slot_ = creation_allowed_ = replaces_ = false;
  lost_.reset();
  walsender_.close();
  // Our own walsender is no other relay, so the core may keep what it knows to be published.
  if (history_.leaving_pid != 0 && holder_pid == std::to_string(history_.leaving_pid)) {
    next_poll_ = now.mono + kLeavingPollInterval;
    return;
  }
  slot_.waited = true;
  holder_.is_stuck = holder_pid == std::to_string(history_.last_pid);
  slot_.follows_another |= !holder_.is_stuck;
  history_.leaving_pid = 0;
  next_poll_ = now.mono + milliseconds(source_.slot_poll_interval_ms);
  if (now.mono >= history_.next_standby_note) {
    history_.next_standby_note = now.mono + kNoteInterval;
    settings_.note({LogLevel::info,
                    "standby: the slot is held by another process, waiting for it",
                    {{"slot", source_.slot}, {"holder_pid", holder_pid}}});
  }
}

Result<> SlotOpener::poll_holder(Now now) {
  if (auto request = control_.idle() ? slot_watch_.next_request() : std::nullopt) {
    return control_.submit(request->sql, now, kQueryTimeout, std::move(request->then));
  }
  if (control_.idle() && now.mono >= next_poll_) {
    return control_.submit(
        holder_sql(source_.slot, source_.evict_holder_after_ms), now, kQueryTimeout,
        expect_rows("cannot look at the slot", std::bind_front(&SlotOpener::on_holder, this)));
  }
  if (control_.idle() && slot_watch_.due(now.mono)) {
    return control_.submit(slot_watch_.ask(control_.connection().server_version(), now), now,
                           kQueryTimeout, [this](const Answer& answer, Now) {
                             slot_watch_.take(answer);
                             return Result<>();
                           });
  }
  return {};
}

// Once the slot is free, dropped or being created anew, the preflight checks run again, since a
// standby relay may have waited for days and their results may be stale.
Result<> SlotOpener::on_holder(const QueryResult& rows, Now now) {
  if (rows.rows.empty() || !rows.is_true(0, "active") || rows.is_true(0, "unfinished")) {
    holder_ = {};
    return slot_.waited ? unless_claimed(&SlotOpener::begin_preflight, now) : begin_preflight(now);
  }
  if (source_.evict_holder_after_ms != 0 && rows.is_true(0, "evicted")) {
    settings_.note({LogLevel::warn,
                    "ended the server process that held the slot, because its client had been "
                    "silent for too long",
                    {{"slot", source_.slot},
                     {"holder_pid", rows.text(0, "active_pid")},
                     {"silent_ms", rows.text(0, "silent_ms")}}});
  }
  wait_for_slot(now, rows.text(0, "active_pid"));
  if (slot_.waited) name_holder(rows, now);
  return end_holder_if_hung(rows, now);
}

// A relay that runs closes such a stream itself, but a frozen one cannot.
Result<> SlotOpener::end_holder_if_hung(const QueryResult& rows, Now now) {
  const std::int64_t pid = rows.number(0, "active_pid").value_or(0);
  holder_.sender.observe(pid, rows.text(0, "wait_event"), now.mono);
  if (!holder_.sender.hangs() || holder_.is_foreign) {
    holder_.hang.reset();
    return {};
  }
  if (holder_.hang) return {};
  holder_.hang = hung_sender_error(
      pid, "this relay tries to end that process; if the hang lasts, kill the frozen relay");
  return control_.submit(end_hung_sender_sql(source_.slot), now, kQueryTimeout,
                         [this, hang = describe(holder_.hang)](const Answer& answer, Now) {
                           SourceNote note{LogLevel::warn, hang, {{"slot", source_.slot}}};
                           if (answer.error)
                             note.fields.emplace_back("error", answer.error->message);
                           settings_.note(note);
                           return Result<>();
                         });
}

// Every release names its walsender after the slot. A process without a role has just ended.
void SlotOpener::name_holder(const QueryResult& rows, Now now) {
  if (rows.text(0, "usename").empty()) return;
  const std::string application = rows.text(0, "application_name");
  const std::string before = std::exchange(
      holder_.words,
      fmt::format("another process ({}, application {}, role {})", rows.text(0, "active_pid"),
                  quote_escaping(application, '"'), quote_escaping(rows.text(0, "usename"), '"')));
  holder_.is_foreign = application != walsender_application_name(source_.slot);
  holder_.is_relay = !holder_.is_foreign && rows.number(0, "active_pid") != history_.last_pid;
  holder_.host = rows.text(0, "client_addr");
  // A walsender that works ends by itself when its client has not replied for this long.
  const milliseconds timeout(source_.wal_sender_timeout_ms);
  const std::string reply = rows.text(0, "reply_time");
  if (std::exchange(holder_.last_reply, reply) != reply || reply.empty()) {
    holder_.replied_at = now.mono;
  }
  holder_.is_stuck |= timeout.count() > 0 && now.mono - holder_.replied_at > timeout;
  if (holder_.is_foreign && holder_.words != before) {
    settings_.note({LogLevel::warn,
                    "the slot is held by a program that is not an Outrider",
                    {{"holder", holder_.words},
                     {"hint", "this relay sends no event until that program is stopped"}}});
  }
}

// A free slot is left to a holder that only reconnects. A relay that may not ask takes over.
Result<> SlotOpener::unless_claimed(Result<> (SlotOpener::*next)(Now), Now now) {
  const auto on_answer = [this, next](const Answer& answer, Now at) -> Result<> {
    if (answer.error || !answer.rows.is_true(0, "claimed")) return (this->*next)(at);
    wait_for_slot(at, "");
    return {};
  };
  return control_.submit(slot_claimed_sql(source_.slot), now, kQueryTimeout, on_answer);
}

Result<> SlotOpener::prepare(Now now) {
  StartPlan& plan = slot_.plan;
  if (settings_.dry_run && resume_from_ &&
      (plan.create_slot || plan.confirmed_flush_lsn > *resume_from_)) {
    return fail(ErrorKind::fatal,
                "the temporary slot of the dry run ended with its connection, and what was "
                "committed since cannot be shown",
                "start the dry run again");
  }
  if (settings_.dry_run && !plan.statements.empty()) {
    return fail(
        ErrorKind::configuration,
        "publication \"" + source_.publication +
            "\" does not exist, and a dry run makes nothing that stays",
        "set source.plugin: wal2json for the dry run, or run first: " + plan.statements.front());
  }
  if (const std::optional<Error> untested = untested_version_warning(plan.server_version_num);
      untested && !std::exchange(history_.has_warned_of_version, true)) {
    settings_.note({LogLevel::warn, untested->message, {{"hint", untested->hint}}});
  }
  for (const std::string& warning : plan.first_slot_warnings) {
    // Whether a missing slot is the first or a lost one is known only when it is made.
    std::erase(plan.warnings, warning);
  }
  const std::vector<std::string> told = std::exchange(history_.warnings, plan.warnings);
  for (const std::string& warning : plan.warnings) {
    if (std::ranges::find(told, warning) != told.end()) continue;
    settings_.note({LogLevel::warn, warning, {}});
  }
  partitions_.begin(plan);
  partitions_.extend_filter(plan);
  phase_ = Phase::preparing;
  if (!plan.leaves_out_unrelated) return run_statement(0, now);
  // The filter only saves traffic and memory, so the stream opens without it if the query fails.
  const auto on_answer = [this](const Answer& answer, Now at) {
    if (!answer.error) partitions_.leave_out(take_settled_tables(answer.rows), slot_.plan);
    return run_statement(0, at);
  };
  return control_.submit(settled_tables_sql(source_.slot), now, kQueryTimeout, on_answer);
}

/// Runs the set-up SQL that preflight planned, from `index` on, then connects for replication.
Result<> SlotOpener::run_statement(std::size_t index, Now now) {
  if (index == slot_.plan.statements.size()) {
    phase_ = Phase::connecting;
    return walsender_.closed() ? walsender_.open(now, std::bind_front(&SlotOpener::identify, this))
                               : identify(now);
  }
  const std::string& sql = slot_.plan.statements[index];
  const auto done = [this, index, sql](const QueryResult&, Now at) {
    settings_.note({LogLevel::info, "statement done", {{"statement", sql}}});
    return run_statement(index + 1, at);
  };
  return control_.submit(sql, now, milliseconds(source_.lock_timeout_ms) + kQueryTimeout,
                         expect_rows("cannot run \"" + sql + "\"", done));
}

// IDENTIFY_SYSTEM needs no extra privilege, and runs on the connection that will stream.
Result<> SlotOpener::identify(Now now) {
  slot_.walsender_pid = walsender_.connection().backend_pid();
  phase_ = Phase::preparing;
  return walsender_.submit(
      "IDENTIFY_SYSTEM", now, kQueryTimeout,
      expect_rows("cannot identify the server", std::bind_front(&SlotOpener::on_identified, this)));
}

Result<> SlotOpener::on_identified(const QueryResult& rows, Now now) {
  const auto timeline = parse_number<std::uint32_t>(rows.text(0, "timeline")).value_or(0);
  slot_.identity = {rows.text(0, "systemid"), rows.text(0, "dbname"), source_.slot, timeline};
  slot_.identity.hosts = walsender_.connection().hosts();
  slot_.server_wal_end = Lsn::parse(rows.text(0, "xlogpos")).value_or(Lsn());
  slot_.forks.clear();
  if (invalidated_ && drop_sql_.empty()) {
    return fail(*invalidated_);
  }
  if (timeline <= 1) {
    return require_slot(now);
  }
  const auto take = [this](const Answer& answer, Now at) -> Result<> {
    // Tolerate a missing timeline history file (SQLSTATE 58P01). It is needed only to validate an
    // LSN from an earlier timeline.
    if (answer.error && answer.error->sqlstate != "58P01") {
      return fail(
          classify_server_error("cannot read the server's timeline history", *answer.error));
    }
    if (!answer.error) {
      slot_.forks = parse_timeline_history(answer.rows.text(0, "content"));
    }
    return require_slot(at);
  };
  return walsender_.submit("TIMELINE_HISTORY " + std::to_string(timeline), now, kQueryTimeout,
                           take);
}

// Fails if the relay's LSNs do not apply to this server: it is another cluster, or its timeline
// forked before them. Run it before sending any LSN, since the server would accept a foreign one.
Result<> SlotOpener::check_same_server() const {
  const std::uint32_t streamed = history_.streamed_timeline;
  if (!resume_from_ || streamed == 0) {
    return {};
  }
  if (slot_.identity.system_id != history_.streamed_system_id) {
    return fail(
        with_gap({ErrorKind::fatal,
                  "source.dsn now leads to another database cluster (system identifier " +
                      slot_.identity.system_id + ", before " + history_.streamed_system_id +
                      "); rows committed on the earlier one after " + resume_from_->to_string() +
                      " may be missing in " + words_of(settings_.route.sink).name,
                  "point source.dsn at the right server; after a planned move run \"outrider "
                  "adopt\" (docs/guides/moving-servers.md)",
                  "OTHER_CLUSTER"}));
  }
  if (slot_.identity.timeline < streamed) {
    return fail(ErrorKind::transient,
                "the server is on timeline " + std::to_string(slot_.identity.timeline) +
                    ", and this relay has followed timeline " + std::to_string(streamed),
                "this is an old primary or a restored backup: let source.dsn lead to the server "
                "that was promoted",
                "OLD_TIMELINE");
  }
  const std::optional<Lsn> fork = slot_.fork_of(streamed);
  if (streamed == slot_.identity.timeline || (fork && *resume_from_ <= *fork)) {
    return {};
  }
  return fail(ErrorKind::fatal,
              "the server was promoted: timeline " + std::to_string(streamed) +
                  (fork ? " ended at " + fork->to_string() : " is not one of its ancestors") +
                  ", this relay is at " + resume_from_->to_string() +
                  "; events after that point were published, but the new primary does not have "
                  "their rows (phantoms)",
              "the next start continues from the new primary's slot", "SERVER_PROMOTED");
}

// Unless its rows can be recovered, a slot that disappears in mid-run is fatal: a new one would
// start after the lost events and hide the gap.
Result<> SlotOpener::require_slot(Now now) {
  // A slot that no relay has read is dropped on purpose to get a snapshot.
  slot_.is_replaceable = slot_.plan.create_slot && lost_ &&
                         (lost_->system_id.empty() ? source_.snapshot == SnapshotMode::never
                                                   : lost_->system_id == slot_.identity.system_id);
  const bool has_vanished = slot_.plan.create_slot && resume_from_ && !slot_.is_replaceable;
  const std::optional<Lsn> fork = slot_.fork_of(history_.streamed_timeline);
  if (Result<> same = check_same_server(); !same) {
    // The restart that phantoms call for would only delay the replacement of the slot.
    if (!has_vanished || !fork || same.error().code != "SERVER_PROMOTED") return same;
    settings_.note({LogLevel::warn, same.error().message, {}});
  }
  if (!slot_.plan.create_slot) {
    return settings_.dry_run ? copy_slot(now) : recheck(now);
  }
  if (has_vanished) {
    const Lsn from = std::min(resume_from_.value_or(Lsn()), fork.value_or(Lsn::max()));
    return fail(slot_loss(source_.slot, SlotFate::lost, "SLOT_MISSING",
                          "it has disappeared while the relay was running; " +
                              endless_commits_clause(from, slot_.server_wal_end,
                                                     words_of(settings_.route.sink).name)));
  }
  phase_ = Phase::asking;
  creation_allowed_ = settings_.dry_run;
  return {};
}

std::string SlotOpener::streamed_slot() const {
  return settings_.dry_run ? "outrider_dry_run_" + std::to_string(slot_.walsender_pid)
                           : source_.slot;
}

// Copies the slot for a dry run. This uses the replication connection, since a temporary slot
// belongs to the session that creates it.
Result<> SlotOpener::copy_slot(Now now) {
  const std::string sql = "SELECT pg_catalog.pg_copy_logical_replication_slot(" +
                          quote_literal(source_.slot) + ", " + quote_literal(streamed_slot()) +
                          ", true)";
  return walsender_.submit(sql, now, kStartTimeout, [this](const Answer& answer, Now at) {
    return answer.error ? Result<>(fail(explain(*answer.error))) : recheck(at);
  });
}

// A SELECT runs first to start the server's client_connection_check_interval timer, which
// CREATE_REPLICATION_SLOT does not start. With the timer running, the server notices if the relay
// disconnects, and drops the unfinished slot.
Result<> SlotOpener::create_slot(Now now) {
  phase_ = Phase::preparing;
  // The pipeline may have been torn down while the relay waited for its sink.
  std::string first = replaces_ ? load_position_sql(source_.slot, false) : "SELECT 1";
  if (!drop_sql_.empty()) first = drop_sql_;
  return walsender_.submit(first, now, kQueryTimeout, [this](const Answer& known, Now armed) {
    if (replaces_ && (known.error || !LostSlot::take(known.rows))) {
      return Result<>(fail(transient("the receipts were removed before the slot was replaced")));
    }
    phase_ = Phase::creating;
    next_poll_ = armed.mono + kBlockersDelay;
    const std::string sql =
        create_slot_sql(streamed_slot(), slot_.plan, settings_.dry_run, takes_snapshot());
    // Slot creation needs no client timeout, since lock_timeout bounds each wait on the server.
    return walsender_.submit(sql, armed, milliseconds(0), [this](const Answer& answer, Now at) {
      return answer.error ? on_slot_refused(*answer.error, at) : on_slot_created(answer.rows, at);
    });
  });
}

Result<> SlotOpener::poll_blockers(Now now) {
  if (!control_.idle() || now.mono < next_poll_) {
    return {};
  }
  next_poll_ = now.mono + kNoteInterval;
  const auto report = [this](const Answer& answer, Now) {
    const QueryResult& rows = answer.rows;
    if (answer.error || rows.rows.empty()) return Result<>();
    const std::string transaction = "the open transaction of process " + rows.text(0, "pid");
    const bool creates = phase_ == Phase::creating;
    blocker_ = creates ? transient("creating the slot waits for " + transaction,
                                   "end that transaction", kLockNotAvailable)
                       : snapshot_wait_error(transaction);
    for (std::size_t row = 0; row < rows.rows.size(); ++row) {
      settings_.note({LogLevel::warn,
                      creates ? "creating the slot waits for a transaction to end"
                              : snapshot_wait_error("this transaction").message,
                      {{"slot", source_.slot},
                       {"pid", rows.text(row, "pid")},
                       {"user", rows.text(row, "usename")},
                       {"application_name", rows.text(row, "application_name")},
                       {"state", rows.text(row, "state")},
                       {"since", rows.text(row, "xact_start")}}});
    }
    return Result<>();
  };
  return control_.submit(blockers_sql(slot_.walsender_pid), now, kQueryTimeout, report);
}

Result<> SlotOpener::on_slot_created(const QueryResult& rows, Now now) {
  control_.cancel();  // Stop querying which transactions block the slot's creation.
  slot_.created = true;
  StartPlan& plan = slot_.plan;
  const std::string consistent_point = rows.rows.empty() ? "" : rows.text(0, "consistent_point");
  plan.confirmed_flush_lsn = Lsn::parse(consistent_point).value_or(Lsn());
  slot_.server_wal_end = std::max(slot_.server_wal_end, plan.confirmed_flush_lsn);
  settings_.note({LogLevel::info,
                  settings_.dry_run ? "temporary slot created" : "slot created",
                  {{"slot", source_.slot},
                   {"plugin", to_string(plan.plugin)},
                   {"why", plan.plugin_reason},
                   {"consistent_point", consistent_point}}});
  for (const std::string& warning : plan.first_slot_warnings) {
    if (!lost_ && !resume_from_) settings_.note({LogLevel::warn, warning, {}});
  }
  if (!takes_snapshot()) {
    return recheck(now);
  }
  exported_snapshot_ = rows.text(0, "snapshot_name");
  phase_ = Phase::exporting;
  return {};
}

// Creates the slot with the fallback output plugin if the preferred one is unavailable. Preflight
// cannot always foresee this, since some roles cannot find out whether wal2json is usable.
Result<> SlotOpener::on_slot_refused(const ServerError& error, Now now) {
  const std::optional<Plugin> fallback = slot_.plan.fallback_plugin;
  if (!fallback || !control_.idle() ||
      !is_plugin_unavailable(error.sqlstate, error.message, slot_.plan.plugin)) {
    return fail(explain(error));
  }
  settings_.note({LogLevel::warn,
                  "the server does not have or allow the output plugin",
                  {{"plugin", to_string(slot_.plan.plugin)},
                   {"instead", to_string(*fallback)},
                   {"error", error.message}}});
  OUTRIDER_TRY(slot_.plan, preflight_->judge(fallback));
  return prepare(now);
}

// Since creating the slot may have taken long, rereads the slot's position and checks again that
// synchronous_standby_names will not make commits wait for the relay.
Result<> SlotOpener::recheck(Now now) {
  const Plugin plugin = slot_.plan.plugin;
  if (history_.plugin && *history_.plugin != plugin) {
    return fail(slot_loss(source_.slot, SlotFate::moved, "SLOT_RECREATED",
                          std::string("it was made with ") + to_string(*history_.plugin) +
                              " when the relay started and is now one of " + to_string(plugin)));
  }
  phase_ = Phase::preparing;
  control_.when_idle([this](Now at) {
    return control_.submit(
        slot_recheck_sql(slot_.created ? streamed_slot() : source_.slot), at, kQueryTimeout,
        expect_rows("cannot look at the slot", std::bind_front(&SlotOpener::start, this)));
  });
  return control_.dispatch(now);
}

Result<> SlotOpener::start(const QueryResult& rows, Now now) {
  const std::string application_name = walsender_application_name(source_.slot);
  const std::string names = rows.text(0, "names");
  if (counts_as_synchronous(names, application_name)) {
    return fail(synchronous_error(application_name, names, settings_.route.sink));
  }
  StartPlan& plan = slot_.plan;
  plan.confirmed_flush_lsn =
      std::max(plan.confirmed_flush_lsn, Lsn::parse(rows.text(0, "confirmed")).value_or(Lsn()));
  plan.clock_ahead =
      WallTime(std::chrono::microseconds(rows.number(0, "clock").value_or(0))) - now.wall;
  slot_.restart_lsn = Lsn::parse(rows.text(0, "restart")).value_or(Lsn());
  slot_.server_started = rows.text(0, "started");
  slot_.decoded = rows.is_true(0, "decoded");
  slot_.has_receipts = rows.is_true(0, "has_receipts");
  slot_.start_lsn =
      std::max(std::min(resume_from_.value_or(Lsn()), replay_from_), plan.confirmed_flush_lsn);
  // A dry run does not stream in-progress transactions: that can require a reconnect, which would
  // drop its temporary slot.
  slot_.streams_open_transactions = plan.plugin == Plugin::pgoutput && source_.streaming &&
                                    !settings_.dry_run && !history_.streaming.suspended();
  if (slot_.streams_open_transactions) ask_for_streaming(plan);
  slot_.skips_empty_transactions = may_skip_empty_transactions();
  if (slot_.skips_empty_transactions) {
    plan.plugin_options.emplace_back(kEmptyTransactionsOption, "false");
  }
  history_.last_pid = slot_.walsender_pid;
  phase_ = Phase::starting;
  return send_start(now);
}

// A refusal would drop a dry run's temporary slot, and end the connection to a standby server.
bool SlotOpener::may_skip_empty_transactions() const {
  if (slot_.plan.plugin != Plugin::wal2json || settings_.dry_run || slot_.in_recovery ||
      history_.old_wal2json_since == slot_.server_started) {
    return false;
  }
  return !partitions_.is_filtered() ||
         (partitions_.has_plain_filter() && !history_.needs_empty_transactions);
}

// A conflict with a standby server's replay raises an ERROR, which the walsender writes with its
// interrupts held. Only as a FATAL can pg_terminate_backend() end that write if we are frozen.
Result<> SlotOpener::send_start(Now now) {
  const auto send = [this](const Answer&, Now at) {
    return walsender_.submit(start_replication_sql(streamed_slot(), slot_.start_lsn, slot_.plan),
                             at, kStartTimeout, std::bind_front(&SlotOpener::on_started, this));
  };
  if (!slot_.in_recovery) return send({}, now);
  return walsender_.submit("SET exit_on_error = on", now, kQueryTimeout, send);
}

Result<> SlotOpener::on_started(const Answer& answer, Now now) {
  // SQLSTATE 55006 (object_in_use) means that another process has taken the slot, so wait for it.
  if (answer.error && answer.error->sqlstate == "55006") {
    wait_for_slot(now, "");
    return {};
  }
  if (answer.error && slot_.skips_empty_transactions && answer.error->sqlstate == "22023" &&
      answer.error->message.find(kEmptyTransactionsOption) != std::string::npos) {
    history_.old_wal2json_since = slot_.server_started;
    slot_.plan.plugin_options.pop_back();
    // The refusal has freed the slot for a moment, so its position is read again.
    return recheck(now);
  }
  if (answer.error) {
    return fail(explain(*answer.error));
  }
  if (walsender_.connection().state() != SqlConnection::State::copy_both) {
    return fail(ErrorKind::transient,
                "the server did not begin to stream from slot \"" + source_.slot + "\"");
  }
  history_.plugin = slot_.plan.plugin;
  history_.streamed_timeline = slot_.identity.timeline;
  history_.streamed_system_id = slot_.identity.system_id;
  history_.was_primary = !preflight_->facts().in_recovery;
  history_.leaving_pid = 0;
  phase_ = Phase::started;
  blocker_.reset();
  next_poll_ = now.mono + kBlockersDelay;
  return {};
}

Error SlotOpener::explain(const ServerError& error) const {
  return explain_replication_error(error.sqlstate, error.message, error.hint, source_, slot_.plan);
}

}  // namespace outrider
