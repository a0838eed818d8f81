// Server-wide rules: version, settings, role, slot, capacity.
#include <algorithm>

#include "base/text.h"
#include "core/model/slot_loss.h"
#include "postgres/client/sql_text.h"
#include "postgres/preflight/platform.h"
#include "postgres/preflight/preflight_judge.h"
#include "postgres/preflight/server_abilities.h"

namespace outrider {

namespace {

constexpr int kOldestServer = 140000;
constexpr int kDecodesPrepared = 150000;
constexpr int kDecodesOnStandby = 160000;
constexpr char kUsePrimary[] = "point source.dsn at the primary (target_session_attrs=read-write)";

/// What keeps a new slot from the same end. The reasons are the server's since 17 (manual,
/// "pg_replication_slots"); of 16 only the conflict is known.
std::string prevention(const std::string& reason) {
  if (reason == "idle_timeout") {
    return "raise idle_replication_slot_timeout above the longest stop of the relay (0: no limit)";
  }
  if (reason == "rows_removed" || reason == kRecoveryConflict) {
    return "set hot_standby_feedback = on and primary_slot_name on the standby";
  }
  if (reason == "wal_level_insufficient") {
    return "keep wal_level = 'logical' on the primary";
  }
  return "raise max_slot_wal_keep_size";
}

/// The server lists a slot that is being created before it has noted the slot's plugin.
bool has_plugin(const SlotFacts& slot) { return slot.type == "logical" && !slot.plugin.empty(); }

Result<> check_slot_health(const SlotFacts& slot, const Case& known) {
  const std::string name = "replication slot \"" + known.source.slot + "\"";
  // Its state says nothing of the primary's slot. A former primary keeps one that is not synced.
  if ((slot.synced || slot.failover) && known.facts.in_recovery) {
    return fail(ErrorKind::transient,
                name + " on this standby is " +
                    (slot.synced ? "a synchronised copy, usable only after promotion"
                                 : "left over from its time as the primary"),
                kUsePrimary);
  }
  if (slot.is_invalidated()) {
    const std::string why =
        slot.invalidation_reason.empty() ? "wal_status lost" : slot.invalidation_reason;
    return fail(slot_loss(known.source.slot, SlotFate::lost, "55000",
                          "it was invalidated by the server (" + why + "); " +
                              endless_commits_clause(slot.confirmed_flush_lsn, slot.server_wal_end,
                                                     words_of(known.route.sink).name) +
                              "; so that it does not happen again " + prevention(why)));
  }
  if (slot.temporary) {
    return fail(ErrorKind::transient,
                name + " exists as a temporary slot of another session (process " +
                    std::to_string(slot.active_pid) + ")",
                "wait until that session ends, or choose another source.slot");
  }
  return check_slot_created(slot, known.source.slot);
}

/// A limit of 0 is a setting to change; any other can pass when somebody else is done.
Error used_up(const ServerFacts& facts, const std::string& what, const std::string& setting,
              std::int64_t limit, const std::string& remedy, const char* sqlstate) {
  const Advice raise = setting_hint(facts, {setting, std::to_string(limit + 4)});
  if (limit == 0) {
    return raise.error(ErrorKind::configuration,
                       "the server allows no " + what + " (" + setting + " is 0)", sqlstate);
  }
  return (remedy + ", or " + raise)
      .error(ErrorKind::transient,
             "all " + std::to_string(limit) + " " + what + " are in use (" + setting + ")",
             sqlstate);
}

void add_failover_warnings(const Case& known, StartPlan& plan) {
  const ServerFacts& facts = known.facts;
  if (known.source.failover_slot && facts.slot && !facts.slot->failover) {
    plan.warnings.push_back("source.failover_slot is set, but replication slot \"" +
                            known.source.slot +
                            "\" was created without it; outrider doctor tells how to change it");
  }
  if (facts.in_recovery) {
    plan.warnings.push_back(
        "server is a standby: the slot is lost to the relay when it conflicts "
        "with recovery, and nothing can be created there but slots");
  }
  if (facts.in_recovery && facts.platform == Platform::patroni) {
    plan.warnings.push_back(
        std::string("if this slot is Patroni's copy, the primary's slot retains WAL for ever: ") +
        kUsePrimary);
  }
}

/// Every shipped layout may have processed_at, and init adds number for the WAL too, as the last
/// column.
bool may_be_polled(const Case& known) {
  const auto polled = [](const OutboxFacts& table) {
    const auto has = [&table](const char* name) { return find_column(table.columns, name); };
    const bool is_numbered = has("number") && table.columns.back().name != "number";
    return has("processed_at") && (is_numbered || has("retry_after"));
  };
  return std::any_of(known.facts.tables.begin(), known.facts.tables.end(), polled);
}

}  // namespace

// wal2json and the pgoutput of 14 cannot decode at PREPARE, so the server ignores the flag.
bool sends_at_prepare(const SlotFacts& slot, int version_num) {
  return slot.two_phase && slot.plugin == "pgoutput" && version_num >= kDecodesPrepared;
}

std::string drop_slot_sql(const std::string& slot) {
  return "SELECT pg_drop_replication_slot(" + quote_literal(slot) + ")";
}

std::string drop_invalidated_sql(const std::string& slot, const SlotFacts& seen) {
  return "SELECT pg_catalog.pg_drop_replication_slot(slot_name) FROM "
         "pg_catalog.pg_replication_slots WHERE slot_name = " +
         quote_literal(slot) + " AND coalesce(confirmed_flush_lsn, '0/0') = '" +
         seen.confirmed_flush_lsn.to_string() + "'";
}

bool has_foreign_plugin(const SlotFacts& slot) {
  return has_plugin(slot) && slot.plugin != "wal2json" && slot.plugin != "pgoutput";
}

Result<> check_wal_level(const ServerFacts& facts) {
  if (can_decode(facts)) {
    return {};
  }
  if (facts.in_recovery && decodes_on_demand(facts.version_num)) {
    return fail(ErrorKind::transient,
                "server is a standby, and logical decoding is off on its primary",
                kDecodeOnPrimaryHint);
  }
  const std::string needed = needed_wal_level(facts.version_num);
  return fail(ErrorKind::configuration,
              "wal_level is \"" + facts.wal_level + "\", logical decoding needs \"" + needed + "\"",
              setting_hint(facts, {"wal_level", needed}));
}

Result<> check_server(const Case& known) {
  const ServerFacts& facts = known.facts;
  if (facts.version_num < kOldestServer) {
    return fail(ErrorKind::configuration,
                "PostgreSQL " + std::to_string(facts.version_num / 10000) + " is too old",
                "use PostgreSQL 14 or later");
  }
  OUTRIDER_TRY(check_wal_level(facts));
  if (facts.in_recovery && facts.version_num < kDecodesOnStandby) {
    return fail(ErrorKind::transient,
                "server is in recovery (a standby), PostgreSQL before 16 cannot decode there",
                "point source.dsn at the primary (several hosts with "
                "target_session_attrs=read-write), or promote this server");
  }
  if (!facts.may_replicate) {
    return fail(ErrorKind::configuration,
                "role \"" + facts.role + "\" lacks the REPLICATION attribute",
                Advice::run(grant_replication_sql(facts)));
  }
  if (facts.encoding == "SQL_ASCII") {
    return fail(ErrorKind::configuration,
                "database \"" + facts.database +
                    "\" has encoding SQL_ASCII, its text may be of any encoding",
                "move the outbox to a database made with ENCODING 'UTF8' TEMPLATE template0");
  }
  return {};
}

Result<> check_synchronous(const Case& known) {
  const std::string name = walsender_application_name(known.source.slot);
  const std::string& names = known.facts.synchronous_standby_names;
  if (!counts_as_synchronous(names, name)) {
    return {};
  }
  return fail(synchronous_error(name, names, known.route.sink));
}

// Transient: cluster managers and operators set such a list for a while, and the relay does no harm
// as long as it stays away.
Error synchronous_error(const std::string& application_name, const std::string& setting,
                        SinkKind sink) {
  const Advice advice =
      "name the real standbys only, " +
      Advice::sql(
          "ALTER SYSTEM SET synchronous_standby_names = "
          "'FIRST 1 (standby_1, standby_2)'; SELECT pg_reload_conf()") +
      " (an empty list if there are none); Patroni's synchronous_mode_strict sets * until a "
      "replica is back";
  return advice.error(ErrorKind::transient, "synchronous_standby_names = '" + setting +
                                                "' counts the relay (application_name " +
                                                application_name +
                                                ") as a synchronous standby: an outage of " +
                                                words_of(sink).name + " would hang every commit");
}

Result<> check_new_failover_slot(const ServerFacts& facts) {
  if (facts.version_num < kHasFailoverSlots) {
    return fail(ErrorKind::configuration,
                "PostgreSQL " + std::to_string(facts.version_num / 10000) +
                    " has no failover slots, they came with 17",
                "leave out source.failover_slot (--failover, a connector's slot.failover); under "
                "Patroni, list an ordinary slot under slots: instead");
  }
  if (facts.in_recovery) {
    return fail(ErrorKind::transient, "a failover slot cannot be created on a standby",
                kUsePrimary);
  }
  return {};
}

Result<> check_no_take_over(const ServerFacts& facts, const SourceConfig& source) {
  const std::string spare = spare_slot_name(source.slot);
  if (std::ranges::count(facts.spare_slots, spare) == 0) {
    return {};
  }
  return fail(ErrorKind::configuration,
              "the take-over of replication slot \"" + source.slot +
                  "\" is unfinished, and slot \"" + spare + "\" holds its unsent events",
              "run outrider take-over --apply again, with the same file");
}

std::string other_slots_hint(const std::vector<std::string>& slots) {
  if (slots.empty()) return {};
  return "this database has the slot" + std::string(slots.size() == 1 ? " \"" : "s \"") +
         join(slots, "\", \"") + "\"; if this pipeline's unsent events are there, keep that slot " +
         "(--set source.slot=" + (slots.size() == 1 ? slots.front() : "NAME") + "); otherwise ";
}

std::optional<Error> idle_slots_warning(const ServerFacts& facts, const SourceConfig& source) {
  if (facts.slot || facts.idle_slots.empty() || source.mode != SourceMode::wal) return std::nullopt;
  return transient("new slot \"" + source.slot + "\" sees nothing that was committed before it",
                   other_slots_hint(facts.idle_slots) + "nothing is to be done");
}

Result<> check_slot_created(const SlotFacts& slot, const std::string& name) {
  if (slot.type != "logical" || slot.confirmed_flush_lsn.is_valid()) return {};
  if (!slot.active) {
    return fail(ErrorKind::fatal, "replication slot \"" + name + "\" was never completed",
                "remove it and let it be made again: " + Advice::sql(drop_slot_sql(name)));
  }
  const std::string pid = std::to_string(slot.active_pid);
  return fail(ErrorKind::transient,
              "replication slot \"" + name + "\" is still being created by process " + pid +
                  ", and does not see events that are committed before that is done",
              "wait, or end the transactions that hold it up: SELECT pg_blocking_pids(" + pid +
                  "); once the slot is complete a relay continues by itself, and any other command "
                  "must be run again; if init gives up first, repeat it and restart any relay that "
                  "has exited");
}

Result<> check_slot_fit(const SlotFacts& slot, const Case& known) {
  const std::string name = "replication slot \"" + known.source.slot + "\"";
  if (slot.type != "logical") {
    return fail(ErrorKind::configuration, name + " is physical, a logical one is needed",
                "choose another source.slot");
  }
  if (slot.database != known.facts.database) {
    return fail(ErrorKind::configuration,
                name + " belongs to database \"" + slot.database + "\", not to \"" +
                    known.facts.database + "\"",
                "correct the database in source.dsn or choose another source.slot (slot names are "
                "shared by all databases of a server)");
  }
  if (has_foreign_plugin(slot)) {
    return fail(
        ErrorKind::configuration,
        name + " was made with output plugin \"" + slot.plugin +
            "\", not with wal2json or pgoutput",
        std::string(kTakeOverHint) + "; if it is somebody else's, choose another source.slot");
  }
  const char* wanted = known.source.plugin == PluginChoice::wal2json ? "wal2json" : "pgoutput";
  if (known.source.plugin != PluginChoice::automatic && has_plugin(slot) && slot.plugin != wanted) {
    return fail(ErrorKind::configuration,
                name + " was made with output plugin \"" + slot.plugin + "\", source.plugin is \"" +
                    wanted + "\"",
                "set source.plugin: " + slot.plugin + ", or " + kChangePluginHint);
  }
  if (sends_at_prepare(slot, known.facts.version_num)) {
    return fail(ErrorKind::configuration,
                name +
                    " was made with two_phase: it sends the rows of a prepared transaction "
                    "before it is known to commit",
                kTakeOverHint);
  }
  return {};
}

Result<> check_slot(const Case& known) {
  OUTRIDER_TRY(check_no_take_over(known.facts, known.source));
  if (known.facts.slot) {
    if (Result<> fits = check_slot_fit(*known.facts.slot, known); !fits) {
      // If the relay has streamed, its own slot was replaced: waiting would hide the gap.
      fits.error().stops = true;
      return fits;
    }
    return check_slot_health(*known.facts.slot, known);
  }
  if (known.source.failover_slot) {
    OUTRIDER_TRY(check_new_failover_slot(known.facts));
  }
  if (!makes_slot(known.source)) {
    StartPlan plan;
    static_cast<void>(choose_plugin(known, usable_tables(known), std::nullopt, plan));
    return fail(ErrorKind::configuration,
                "replication slot \"" + known.source.slot + "\" does not exist",
                other_slots_hint(known.facts.logical_slots) +
                    "set source.create_slot: true, run outrider init --apply, or run SELECT "
                    "pg_create_logical_replication_slot(" +
                    quote_literal(known.source.slot) + ", '" + to_string(plan.plugin) +
                    "'); a new slot sees only what is committed after it was made, so after an "
                    "upgrade or a restore see outrider adopt and outrider repair first, and after "
                    "polling run outrider change-over --to wal instead");
  }
  return {};
}

Result<> check_capacity(const Case& known) {
  const ServerFacts& facts = known.facts;
  if (!facts.slot && facts.slots_used >= facts.slots_max) {
    return fail(
        used_up(facts, "replication slots", "max_replication_slots", facts.slots_max,
                "have the owner of an abandoned one give it up (an inactive slot may still hold "
                "unsent events)",
                "53400"));
  }
  if (facts.senders_used >= facts.senders_max) {
    return fail(used_up(facts, "walsenders", "max_wal_senders", facts.senders_max,
                        "wait for one to become free", "53300"));
  }
  return {};
}

void add_warnings(const Case& known, StartPlan& plan) {
  const ServerFacts& facts = known.facts;
  if (facts.max_slot_wal_keep_mb < 0) {
    plan.warnings.push_back(
        "max_slot_wal_keep_size is unlimited: while the relay is down its slot keeps WAL until the "
        "disk is full; set a limit above the longest outage you want to survive");
  }
  if (const std::optional<Error> idle = idle_slots_warning(facts, known.source)) {
    plan.first_slot_warnings.push_back(idle->message + "; " + idle->hint);
  }
  const bool has_named_marks = known.source.polling.is_named();
  if (!facts.slot && known.source.snapshot == SnapshotMode::never &&
      (has_named_marks || may_be_polled(known))) {
    plan.first_slot_warnings.push_back(
        "the outbox table has the columns of one that is polled, and a new slot does not see rows "
        "that polling has left: make the slot with outrider change-over --to wal, or send them "
        "with outrider republish --where " +
        std::string(has_named_marks ? "and their condition" : "\"processed_at IS NULL\""));
  }
  for (const std::string& each : plan.first_slot_warnings) plan.warnings.push_back(each);
  if (facts.slot && facts.slot->wal_status == "unreserved") {
    plan.warnings.push_back(
        "replication slot \"" + known.source.slot +
        "\" is about to be invalidated: its WAL is beyond max_slot_wal_keep_size and will be "
        "removed at the server's next checkpoint");
  }
  if (!facts.idle_slot_timeout.empty() && facts.idle_slot_timeout != "0") {
    plan.warnings.push_back(
        "idle_replication_slot_timeout is set: a relay that is stopped for longer loses its slot");
  }
  plan.wal_sender_timeout_ms = known.source.wal_sender_timeout_ms != 0
                                   ? known.source.wal_sender_timeout_ms
                                   : facts.wal_sender_timeout_ms;
  if (known.source.wal_sender_timeout_ms == 0) {
    if (facts.wal_sender_timeout_ms == 0) {
      plan.warnings.push_back(
          "wal_sender_timeout is 0: the server never notices a crashed or disconnected relay, and "
          "keeps the slot busy; set source.wal_sender_timeout_ms");
    }
  } else if (facts.wal_sender_timeout_ms > 0 &&
             facts.wal_sender_timeout_ms < known.source.wal_sender_timeout_ms) {
    plan.warnings.push_back("wal_sender_timeout of the server (" +
                            std::to_string(facts.wal_sender_timeout_ms) +
                            " ms) is shorter than source.wal_sender_timeout_ms (" +
                            std::to_string(known.source.wal_sender_timeout_ms) +
                            " ms), which the relay's session uses instead");
  }
  add_failover_warnings(known, plan);
}

}  // namespace outrider
