// Checks 30 to 51: the slot, its plugin, publication, outbox tables and the place of dead letters.
#include <array>
#include <functional>
#include <utility>

#include "base/text.h"
#include "commands/doctor/doctor_check.h"
#include "commands/doctor/doctor_input.h"
#include "config/suggest.h"
#include "core/model/remedy.h"
#include "core/route/default_headers.h"
#include "core/route/outbox_layout.h"
#include "postgres/client/sql_text.h"
#include "postgres/dead_letters/dead_letter_facts.h"
#include "postgres/preflight/event_warnings.h"
#include "postgres/replication/hung_sender.h"
#include "postgres/schema/dead_letter_schema.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

constexpr std::int64_t kManyRows = 100'000;

/// The plugin of the slot, or the one a new slot would get; its fault if it cannot be used.
std::pair<StartPlan, std::optional<Error>> plugin_plan(const DoctorInput& in) {
  StartPlan plan;
  auto chosen = choose_plugin(in.known(), usable_tables(in.known()), std::nullopt, plan);
  return {plan, chosen ? std::nullopt : std::optional(chosen.error())};
}

std::string create_sql(const DoctorInput& in, Plugin plugin) {
  const bool failover =
      in.server.version_num >= kHasFailoverSlots &&
      (in.pipeline.source.failover_slot || (in.server.slot && in.server.slot->failover));
  return "SELECT pg_create_logical_replication_slot(" + quote_literal(in.pipeline.source.slot) +
         ", " + quote_literal(to_string(plugin)) + (failover ? ", false, false, true)" : ")");
}

// Slot -----------------------------------------------------------------------------------------

Outcome slot_exists(const DoctorInput& in) {
  if (auto judged = check_no_take_over(in.server, in.pipeline.source); !judged) {
    return failed(judged.error());
  }
  if (in.server.slot) {
    return passed(in.slot_name() + ", confirmed up to " +
                  in.server.slot->confirmed_flush_lsn.to_string());
  }
  // A slot that has a checkpoint is lost, and not misspelt.
  const bool is_new = !in.checkpoint || !*in.checkpoint;
  const std::vector<std::string>& others = in.server.logical_slots;
  if (makes_slot(in.pipeline.source)) {
    const std::optional<Error> idle = idle_slots_warning(in.server, in.pipeline.source);
    if (is_new && idle) return as_warning(failed(*idle));
    return passed(in.slot_name() + " does not exist yet; the relay creates it when it starts");
  }
  if (!is_new) {
    return failed(in.slot_name() + " does not exist",
                  "make none by hand; check 69 says what to do");
  }
  if (!others.empty()) {
    const std::string near = nearest(in.pipeline.source.slot, others);
    return failed(in.slot_name() + " does not exist",
                  other_slots_hint(near.empty() ? others : std::vector{near}) +
                      "run outrider init --apply, whose new slot sees no earlier event");
  }
  return {Verdict::fail,
          in.slot_name() + " does not exist",
          {FixKind::sql, create_sql(in, plugin_plan(in).first.plugin),
           "a new slot sees only what is committed after it was made; if there was one before, see "
           "docs/manual/missing-events.md"}};
}

Outcome slot_fits(const DoctorInput& in) {
  if (auto fits = check_slot_fit(*in.server.slot, in.known()); !fits) return failed(fits.error());
  return passed("logical, plugin " + in.server.slot->plugin + ", database \"" +
                in.server.slot->database + "\"");
}

Outcome slot_free(const DoctorInput& in) {
  const SlotFacts& slot = *in.server.slot;
  if (!slot.active) return passed("nobody reads it at the moment");
  if (auto created = check_slot_created(slot, in.pipeline.source.slot); !created) {
    return failed(created.error());
  }
  const std::string holder = "process " + std::to_string(slot.active_pid);
  if (in.more.holder_application == walsender_application_name(in.pipeline.source.slot)) {
    return passed("held by a relay (" + holder + "); another one waits as its standby");
  }
  if (has_foreign_plugin(slot)) {
    return skipped("its reader (" + holder +
                   ") has to run until outrider take-over says so (check 31)");
  }
  const std::string who = in.more.holder_application.empty()
                              ? "another role"
                              : "\"" + in.more.holder_application + "\"";
  return {Verdict::fail,
          in.slot_name() + " is in use by " + who + " (" + holder +
              "), which is not a relay of this pipeline",
          {FixKind::sql, "SELECT pg_terminate_backend(" + std::to_string(slot.active_pid) + ")",
           "stop that reader for good, or it comes back; if it is meant to stay, choose another "
           "source.slot"}};
}

Outcome slot_health(const DoctorInput& in) {
  const SlotFacts& slot = *in.server.slot;
  std::string told = "wal_status " + slot.wal_status + ", keeps " +
                     bytes_words(in.more.retained_bytes) + " of WAL, " +
                     bytes_words(in.more.unconfirmed_bytes) + " of it not confirmed";
  if (slot.wal_status == "lost" || !slot.invalidation_reason.empty()) {
    ServerFacts facts = in.server;
    facts.in_recovery = facts.slot->temporary = false;
    const Case known{facts, in.pipeline.source, in.pipeline.outbox, in.pipeline.route};
    Outcome outcome{Verdict::fail, in.slot_name() + " was invalidated by the server"};
    if (auto judged = check_slot(known); !judged) {
      outcome.found = with_checkpoint(in, judged.error()).message;
    }
    if (in.checkpoint && *in.checkpoint) return failed(outcome.found, kRepairAdvice);
    const Plugin plugin = slot.plugin == "wal2json" ? Plugin::wal2json : Plugin::pgoutput;
    outcome.fix = {FixKind::sql,
                   drop_slot_sql(in.pipeline.source.slot) + "; " + create_sql(in, plugin),
                   std::string("if the slot may have held events, instead ") + kRepairAdvice};
    return outcome;
  }
  if (in.more.holder_wait_event == kBlockingWrite) {
    return {Verdict::fail,
            hung_sender_error(slot.active_pid, {}).message,
            {FixKind::sql, end_hung_sender_sql(in.pipeline.source.slot),
             "or kill that relay; then run doctor again, since the slot may be lost"}};
  }
  if (slot.wal_status == "unreserved") {
    return {
        Verdict::warn,
        told + ": the slot is lost with the next checkpoint",
        {FixKind::sql, "ALTER SYSTEM SET max_slot_wal_keep_size = '50GB'; SELECT pg_reload_conf()",
         "do this now, if the disk has room for it; then let the relay catch up"}};
  }
  if (in.more.safe_wal_bytes)
    told += ", lost after " + bytes_words(*in.more.safe_wal_bytes) + " more";
  return passed(told);
}

Outcome plugin_usable(const DoctorInput& in) {
  const auto [plan, fault] = plugin_plan(in);
  const std::string name = to_string(plan.plugin);
  if (fault) {
    Outcome outcome = failed(*fault);
    if (fault->code == "42501") outcome.fix.note.clear();
    return outcome;
  }
  // With a slot the server has loaded the plugin before, and without one another takes its place.
  const bool needs_leave = !in.server.slot && !plan.fallback_plugin;
  if (plan.plugin == Plugin::wal2json && needs_leave && !in.server.output_plugin_libraries &&
      !in.more.sees_all_settings) {
    return {Verdict::warn,
            "the role cannot see whether output_plugin_libraries allows wal2json",
            {FixKind::sql, "GRANT pg_read_all_settings TO " + quote_identifier(in.server.role),
             "or run, as a superuser, SHOW output_plugin_libraries: it lists wal2json, or the "
             "server does not know the setting"}};
  }
  const std::optional<Outcome> empty = cost_of_empty_transactions(in);
  if (const auto cost = wal2json_sends_other_tables(in.known());
      cost && plan.plugin == Plugin::wal2json) {
    Outcome outcome = as_warning(failed(*cost));
    if (empty && empty->verdict == Verdict::warn) {
      outcome.found += ". Also, " + empty->found;
      outcome.fix.note += "; " + empty->fix.note;
    }
    return outcome;
  }
  return empty.value_or(passed(name + ": " + plan.plugin_reason));
}

// Outbox ---------------------------------------------------------------------------------------

/// Events come as messages only: there is no table to look at.
bool messages_only(const DoctorInput& in) {
  return in.server.rule.empty() && wanted_messages(in.pipeline.outbox, in.pipeline.route).any;
}

Outcome outbox_tables(const DoctorInput& in) {
  if (messages_only(in)) return passed("none is needed: events are logical messages");
  const std::vector<QualifiedName>& names = in.server.rule.names();
  if (names.empty() && in.server.rule.has_patterns())
    return skipped("none is listed by name (check 47)");
  std::vector<Error> faults;
  for (const QualifiedName& name : names) {
    if (auto table = check_table(in.known(), name); !table) faults.push_back(table.error());
  }
  if (faults.empty() && !names.empty()) {
    return passed(join(names, ", ", quote_table_name) +
                  ": logged, and has the columns of an event, id and key among them (its replica "
                  "identity does not matter: only inserts are read)");
  }
  if (faults.empty()) {
    return failed("no outbox table is configured", "set outbox.tables to at least one table");
  }
  return failed(faults, "");
}

Outcome publication(const DoctorInput& in) {
  const auto [plan, fault] = plugin_plan(in);
  if (plan.plugin != Plugin::pgoutput) return skipped("wal2json reads no publication");
  if (in.server.slot && has_foreign_plugin(*in.server.slot)) {
    return skipped("outrider take-over prepares it (check 31)");
  }
  const std::vector<OutboxTable> tables = usable_tables(in.known());
  const bool has_patterns = in.server.rule.has_patterns();
  if (tables.empty() && !has_patterns && !messages_only(in)) {
    return skipped("not checked: no outbox table exists (check 40)");
  }
  StartPlan checked;
  if (auto judged = check_publication(in.known(), tables, checked); !judged) {
    return failed(judged.error());
  }
  const std::string name = "publication \"" + in.pipeline.source.publication + "\"";
  if (!in.server.publication)
    return passed(name + " does not exist yet; the relay creates it when it starts");
  if (!checked.warnings.empty()) {
    return warned(checked.warnings.front(), "not urgent");
  }
  if (has_patterns)
    return passed(name + " publishes inserts; for the matching tables see check 47");
  return passed(name + (tables.empty() ? " is there, and needs no table"
                                       : " publishes the inserts of every outbox table"));
}

Outcome polled_table(const DoctorInput& in) {
  if (in.pipeline.source.mode != SourceMode::polling) return skipped("source.mode is wal");
  if (!in.has_server()) return skipped(kNoServer);
  if (in.polling_fault) return failed(*in.polling_fault);
  if (!in.polling_warning) {
    return passed("it has the columns and indexes that polling needs, and the role may mark rows");
  }
  return as_warning(failed(*in.polling_warning));
}

Outcome ddl_recorded(const DoctorInput& in) {
  if (in.server.rule.empty()) return skipped("no outbox table is configured");
  if (std::optional<Outcome> fault = trigger_fault(in)) return std::move(*fault);
  if (in.more.records_ddl && !in.server.in_recovery) {
    return passed("the event trigger watches every outbox table");
  }
  const std::string without =
      ". Undetectable without it: rows of a table that joins and leaves the outbox between two "
      "checks of the catalog or while no relay runs, rows hidden before the relay's first start, "
      "and rows that a table swap inserts before its ALTER PUBLICATION. SET UNLOGGED or a rename "
      "that is undone, and ATTACH PARTITION of a table with rows, cannot be told from harmless "
      "DDL, so they hold back the clean-up";
  if (in.server.in_recovery) {
    return warned("a standby cannot read the event trigger's log" + without,
                  capabilities_of(in.pipeline.sink()).verifiable
                      ? "run outrider verify after DDL on the outbox"
                      : "compare the outbox with what the consumers have after DDL on it");
  }
  return {Verdict::warn,
          "the event trigger is missing, disabled or does not watch every outbox table" + without,
          install_trigger()};
}

/// The relay recognises init's table by the columns that it gets, which a publication may limit.
bool sends_headers_by_default(const DoctorInput& in, const OutboxFacts& table) {
  std::vector<Column> columns = table.columns;
  const auto published = in.server.published.find(table.oid);
  const bool uses_publication = in.server.slot && in.server.slot->plugin == "pgoutput";
  if (uses_publication && published != in.server.published.end() &&
      published->second.columns_known) {
    std::erase_if(columns, [&](const Column& column) {
      return std::ranges::count(published->second.columns, column.name) == 0;
    });
  }
  return leaves_headers_to_default(in.pipeline.outbox, in.pipeline.route) &&
         find_own_headers_column(columns);
}

/// The first column that evidently holds headers, and that the pipeline does not send. Every new
/// table has a column "headers", so that one counts only if it has values.
std::optional<Error> unsent_header_column(const DoctorInput& in) {
  if (in.pipeline.route.router != RouterKind::native) return std::nullopt;
  for (const TableUse& use : in.more.tables) {
    const Result<OutboxTable> table = check_table(in.known(), use.name);
    if (!table) continue;
    for (const std::string name : {"traceparent", "tracestate", "headers"}) {
      if (name == kHeadersColumn &&
          (!use.fills_headers || in.pipeline.outbox.columns.names_headers ||
           sends_headers_by_default(in, *table->facts))) {
        continue;
      }
      if (!find_column(table->facts->columns, name)) continue;
      if (find_column(table->used_columns, name)) continue;
      return Error{ErrorKind::configuration,
                   "column \"" + name + "\" of " + quote_table_name(use.name) +
                       " is not sent, so consumers do not get it as a header",
                   name == "headers" ? "set outbox.columns.headers: headers"
                                     : "add " + name + " to outbox.headers",
                   {}};
    }
  }
  return std::nullopt;
}

/// The WAL shows a row's move to another partition as an insert.
Error sent_twice(const MovingKey& key) {
  const std::string table = quote_table_name(key.table);
  const std::string column = quote_identifier(key.column);
  const std::string function = quote_identifier(key.table.schema) + ".outrider_refuse_move()";
  Error error{ErrorKind::configuration,
              table + " is partitioned by " + column +
                  ", which looks like a mark for sent rows: each UPDATE that moves a row to "
                  "another partition publishes its event again",
              "first stop updating that column, which the relay does not need; the trigger then "
              "refuses such an UPDATE",
              {}};
  error.fix = "CREATE OR REPLACE FUNCTION " + function +
              " RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''a moved outbox row would be "
              "published again''; END'; CREATE TRIGGER " +
              quote_identifier("outrider_keeps_" + key.column) + " BEFORE UPDATE ON " + table +
              " FOR EACH ROW WHEN (OLD." + column + " IS DISTINCT FROM NEW." + column +
              ") EXECUTE FUNCTION " + function;
  return error;
}

Outcome events_arrive(const DoctorInput& in) {
  if (in.emit.fault) return failed(*in.emit.fault);
  std::vector<Error> warnings = event_warnings(in.known());
  if (in.emit.outdated) warnings.push_back(*in.emit.outdated);
  warnings.insert(warnings.end(), in.overlooked.begin(), in.overlooked.end());
  // The rows from before a replaced slot belong to that incident, which has its own next step.
  if (tells_of_incident(in)) std::erase_if(warnings, std::mem_fn(&Error::events_may_be_missing));
  if (std::optional<Error> unsent = unsent_header_column(in)) warnings.push_back(*unsent);
  for (const MovingKey& key : in.more.moving_keys) warnings.push_back(sent_twice(key));
  if (warnings.empty()) {
    return passed("no message of outrider.emit_message() is skipped, no payload is a large object");
  }
  return as_warning(failed(warnings, ""));
}

Outcome old_rows(const DoctorInput& in) {
  if (in.pipeline.cleanup.retention_ms > 0) {
    return passed("the relay removes them; \"outrider cleanup --dry-run\" tells whether it can");
  }
  std::string told;
  bool has_growing_table = false;
  const auto tell = [&told](const std::string& what, const TableUse& use) {
    told += (told.empty() ? "" : "; ") + what + " about " + std::to_string(use.rows) + " rows, " +
            bytes_words(use.bytes);
  };
  TableUse matches;
  for (const TableUse& use : in.more.tables) {
    const std::string name = quote_table_name(use.name);
    const bool grows = use.rows >= kManyRows && use.deleted == 0 && !use.partitioned;
    if (in.server.rule.lists(use.name) || (grows && !has_growing_table)) {
      tell(name + " holds", use);
    } else {
      matches.rows += use.rows;
      matches.bytes += use.bytes;
    }
    has_growing_table = has_growing_table || grows;
  }
  if (in.server.rule.has_patterns()) {
    tell(told.empty() ? "the matching tables hold" : "further matching tables hold", matches);
  }
  if (messages_only(in)) return skipped("logical messages leave no rows to remove");
  if (told.empty()) return skipped("not checked: no outbox table exists (check 40)");
  if (!has_growing_table) return passed(told);
  return {Verdict::warn,
          told + ": nothing was ever deleted",
          {FixKind::config, "cleanup.retention_ms: 604800000",
           "then run outrider init --apply for the grants. The relay deletes sent rows after those "
           "7 days; a DELETE of your own may also take rows that were never sent"}};
}

// Dead letters ---------------------------------------------------------------------------------

std::string letter_user(const DoctorInput& in) { return in.letters->facts.text(0, "role"); }

/// What makes the objects that are missing, grants included.
Fix install(const DoctorInput& in) {
  return {FixKind::shell, dead_letter_install_command(in.letters->facts),
          "as an administrator; outrider init --apply does the same"};
}

Outcome letter_table(const DoctorInput& in) {
  const bool own_dsn = !in.pipeline.dead_letters.dsn.empty();
  const std::string where = "outrider.dead_letters";
  if (auto judged = judge_dead_letter_facts(in.letters->facts, own_dsn); !judged) {
    Outcome outcome = failed(judged.error());
    const std::string& code = judged.error().code;
    if (code == "42P01" || code == "3F000") {
      outcome.fix = install(in);
    } else if (code == "42501") {
      outcome.fix = {FixKind::sql, dead_letter_grants_sql(letter_user(in)), {}};
    }
    return outcome;
  }
  if (in.letters->version) {
    auto judged = judge_dead_letter_version(*in.letters->version, in.letters->facts, own_dsn);
    if (!judged) return failed(judged.error());
  }
  if (!in.letters->columns.missing.empty()) {
    return failed(
        where + " lacks columns: " + join(in.letters->columns.missing, ", "),
        "something else made or changed it: move it away, then make it with outrider init");
  }
  return passed(where + " in database \"" + in.letters->facts.text(0, "database") + "\", version " +
                std::to_string(kDeadLetterSchemaVersion) + ", with the grants of role \"" +
                letter_user(in) + "\"");
}

Outcome dead_letter_place(const DoctorInput& in) {
  if (!in.pipeline.dead_letters.topic.empty()) {
    const SinkKind sink = in.pipeline.sink();
    return passed("topic \"" + in.pipeline.dead_letters.topic + "\", see " +
                  (words_of(sink).topic_checks != nullptr
                       ? words_of(sink).topic_checks
                       : std::string("the checks of ") + words_of(sink).name));
  }
  if (!needs_dead_letter_table(in.pipeline)) {
    return skipped("dead_letters.on_poison is stop");
  }
  if (!in.letters) return skipped(kNoServer);
  if (in.letters->unreachable) {
    Outcome outcome = failed(*in.letters->unreachable);
    if (outcome.fix.note.empty()) outcome.fix.note = "check dead_letters.dsn";
    return outcome;
  }
  return letter_table(in);
}

Outcome dead_letter_view(const DoctorInput& in) {
  if (!needs_dead_letter_table(in.pipeline)) {
    return skipped("no dead-letter table is used");
  }
  if (!in.letters) return skipped(kNoServer);
  if (in.letters->unreachable || in.letters->facts.text(0, "has_table") != "t") {
    return skipped("not checked: the dead-letter table is not there (check 50)");
  }
  if (in.letters->columns.has_view) return passed("outrider.outbox_dead_letters");
  return {Verdict::warn,
          "view outrider.outbox_dead_letters does not exist, so dead letters cannot be browsed "
          "with SQL",
          install(in)};
}

constexpr char kSlot[] = "Replication slot";
constexpr char kOutbox[] = "Outbox";
constexpr char kLetters[] = "Dead letters";

constexpr std::array kSlotRows = {
    CheckRow{30, kSlot, "slot exists", slot_exists, Needs::server},
    CheckRow{31, kSlot, "slot fits", slot_fits, Needs::slot},
    CheckRow{32, kSlot, "slot is free", slot_free, Needs::slot},
    CheckRow{33, kSlot, "slot is healthy", slot_health, Needs::slot},
    CheckRow{34, kSlot, "failover slot", check_failover_slot, Needs::server},
    CheckRow{35, kSlot, "output plugin", plugin_usable, Needs::server},
    CheckRow{36, kSlot, "Patroni keeps the slot", check_patroni, Needs::server},
    CheckRow{37, kSlot, "large transactions", check_spills, Needs::slot},
    CheckRow{38, kSlot, "awaited standbys", check_awaited_standbys, Needs::server},
    CheckRow{39, kSlot, "events outlive the slot", check_wal_only, Needs::server},
};

constexpr std::array kOutboxRows = {
    CheckRow{40, kOutbox, "outbox tables", outbox_tables, Needs::server},
    CheckRow{41, kOutbox, "publication", publication, Needs::server},
    CheckRow{42, kOutbox, "old rows are removed", old_rows, Needs::server},
    CheckRow{43, kOutbox, "table can be polled", polled_table},
    CheckRow{44, kOutbox, "DDL is recorded", ddl_recorded, Needs::server},
    CheckRow{45, kOutbox, "events are sent whole", events_arrive, Needs::server},
    CheckRow{46, kOutbox, "ids do not collide", check_ids_differ, Needs::server},
    CheckRow{47, kOutbox, "matching tables", check_matches, Needs::server},
    CheckRow{48, kOutbox, "grants on the outbox", check_grants, Needs::server},
    CheckRow{49, kOutbox, "clean-up can work", check_cleanup, Needs::server},
    CheckRow{50, kLetters, "dead-letter place", dead_letter_place},
    CheckRow{51, kLetters, "dead-letter view", dead_letter_view},
};

}  // namespace

std::string slot_plugin(const DoctorInput& in) {
  return in.server.slot ? in.server.slot->plugin : to_string(plugin_plan(in).first.plugin);
}

std::span<const CheckRow> slot_checks() { return kSlotRows; }
std::span<const CheckRow> outbox_checks() { return kOutboxRows; }

}  // namespace outrider
