#include "commands/teardown/teardown_command.h"

#include <algorithm>
#include <cstdio>
#include <functional>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <unistd.h>

#include "base/text.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/database/checkpoint_place.h"
#include "commands/shared/database/intended_target.h"
#include "commands/shared/database/pipeline_traces.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "commands/shared/losses/loss_check.h"
#include "commands/shared/start/owner_check.h"
#include "commands/teardown/other_users.h"
#include "commands/teardown/waiting_events.h"
#include "config/secrets.h"
#include "core/route/outbox_layout.h"
#include "postgres/catalog/event_trigger.h"
#include "postgres/checkpoints/checkpoint_sql.h"
#include "postgres/client/message_schema.h"
#include "postgres/client/sql_text.h"
#include "postgres/peers/relay_tables.h"
#include "postgres/schema/doctor_facts.h"
#include "postgres/schema/init_sql.h"
#include "postgres/schema/receipt_state.h"
#include "postgres/schema/refused_view.h"
#include "service/pipeline/pipeline.h"

namespace outrider {
namespace {

constexpr char kName[] = "outrider_teardown";

struct Step {
  std::string purpose;
  std::string sql;
};

/// What is there to be dropped.
struct Found {
  ServerFacts server;
  DoctorFacts more;
  bool has_publication = false;
  bool has_trigger = false;  ///< The event trigger watches tables for the slot.
  bool may_remove_trigger = false;
  std::vector<QualifiedName> tables;
  bool has_functions = false;      ///< Those that send events.
  bool drops_letters = false;      ///< The dead-letter table exists, and is empty.
  bool letters_wait = false;       ///< It exists, and is not.
  bool drops_checkpoints = false;  ///< Their table exists, and holds no other pipeline's.
  ReceiptState receipts;
  bool drops_receipts = false;  ///< Their tables exist, and hold no other pipeline's.
  bool is_paused = false;
  std::string disown;  ///< Removes the pipeline from outrider.owners; empty if it is not there.
  /// Those of its tables whose rows another pipeline's clean-up may keep for it until then.
  std::vector<QualifiedName> released;
  bool drops_relay_tables = false;  ///< They exist, and the database has no other slot.
  std::size_t matches = 0;          ///< Tables that only match a pattern.
  std::vector<std::string> spared;  ///< What stays for others' sake, and why.
};

/// Refuses the teardown, and warns of what the slot that stays will do.
tl::unexpected<Error> left_behind(const PipelineConfig& pipeline, std::string message,
                                  const std::string& hint, std::string code = {}) {
  const std::string warning = "; while slot \"" + pipeline.source.slot +
                              "\" is there the server keeps WAL for it until the disk is full";
  return fail(ErrorKind::configuration, std::move(message), hint + (polls(pipeline) ? "" : warning),
              std::move(code));
}

Result<bool> only_own_checkpoints(SqlSession& session, const PipelineConfig& pipeline) {
  OUTRIDER_TRY(QueryResult rows, session.query(checkpoint_table_present_sql()));
  if (rows.rows.empty() || !pipeline.delivery.checkpoint_dsn.empty()) return false;
  OUTRIDER_TRY(rows, session.query("SELECT 1 FROM outrider.checkpoints c WHERE c.checkpoint IS NOT "
                                   "NULL AND (c.database, c.slot, c.source_name) <> "
                                   "(pg_catalog.current_database()::text, " +
                                   quote_literal(pipeline.source.slot) + ", " +
                                   quote_literal(pipeline.source.name) + ")"));
  return rows.rows.empty();
}

Result<> look_at_relay_tables(SqlSession& session, const std::string& slot, bool tables,
                              Found& found) {
  OUTRIDER_TRY(QueryResult rows, session.query("SELECT 1 WHERE " + relay_tables_usable_sql()));
  if (rows.rows.empty()) return {};
  OUTRIDER_TRY(
      rows,
      session.query(fmt::format(
          "SELECT {0} IN (SELECT slot FROM outrider.pauses) AS paused, {0} = ALL (SELECT slot "
          "FROM outrider.pauses UNION SELECT slot_name::text FROM "
          "pg_catalog.pg_replication_slots WHERE database = pg_catalog.current_database()) "
          "AS alone",
          quote_literal(slot))));
  found.is_paused = rows.text(0, "paused") == "t";
  found.drops_relay_tables = tables && rows.text(0, "alone") == "t";
  return {};
}

Result<Found> look(SqlSession& session, const PipelineConfig& pipeline, bool tables) {
  Found found;
  OUTRIDER_TRY(found.server, read_server(session, kName, pipeline.source.slot));
  OUTRIDER_TRY(QueryResult rows, session.query(doctor_slot_statement(pipeline.source.slot)));
  take_doctor_slot(rows, found.more);
  OUTRIDER_TRY(rows, session.query(publication_statement(pipeline.source.publication)));
  found.has_publication = !rows.rows.empty();
  OUTRIDER_TRY(rows, session.query(event_trigger_serves_sql(pipeline.source.slot)));
  found.has_trigger = !rows.rows.empty();
  found.may_remove_trigger = found.has_trigger && rows.text(0, "may_remove") == "t";
  OUTRIDER_TRY(found.receipts, read_receipt_state(std::bind_front(&SqlSession::query, &session),
                                                  pipeline.source.slot));
  if (found.server.in_recovery) found.receipts = {};
  OUTRIDER_TRY(look_at_relay_tables(session, pipeline.source.slot, tables, found));
  OUTRIDER_TRY(const Disowning owned, plan_disowning(session, pipeline));
  found.disown = owned.sql;
  if (!owned.sql.empty() && found.receipts.has_other_pipelines) found.released = owned.tables;
  found.drops_relay_tables &= !owned.has_other_pollers;
  if (!tables) return found;
  found.drops_receipts = found.receipts.is_installed && !found.receipts.has_other_pipelines;
  OUTRIDER_TRY(const TableRule rule, TableRule::create(pipeline.outbox));
  OUTRIDER_TRY(rows, session.query(doctor_tables_statement(rule)));
  take_doctor_tables(rows, found.more);
  // A pattern's matches belong to the tenants' migrations, and init has created none of them.
  for (const TableUse& use : found.more.tables) {
    if (rule.lists(use.name)) found.tables.push_back(use.name);
  }
  found.matches = found.more.tables.size() - found.tables.size();
  OUTRIDER_TRY(rows, session.query(message_functions_present_sql()));
  found.has_functions = !rows.rows.empty();
  OUTRIDER_TRY(rows, session.query(dead_letter_columns_statement()));
  if (!rows.rows.empty()) {
    OUTRIDER_TRY(rows, session.query("SELECT 1 FROM outrider.dead_letters LIMIT 1"));
    found.letters_wait = !rows.rows.empty();
    found.drops_letters = !found.letters_wait;
  }
  OUTRIDER_TRY(found.drops_checkpoints, only_own_checkpoints(session, pipeline));
  return found;
}

Result<> check_slot(const Found& found, const PipelineConfig& pipeline) {
  if (!found.server.slot) return {};
  const SlotFacts& slot = *found.server.slot;
  const std::string name = "replication slot \"" + pipeline.source.slot + "\"";
  if (slot.type != "logical" || slot.database != found.server.database) {
    return fail(ErrorKind::configuration,
                name + " is not a logical slot of database \"" + found.server.database + "\"",
                "name the slot of this pipeline with --slot, or another database with --dsn");
  }
  if (slot.active) {
    return left_behind(
        pipeline,
        name + " is in use (process " + std::to_string(slot.active_pid) + "): nothing was dropped",
        "stop every relay of this slot, then run the command again", "55006");
  }
  return {};
}

// Only the slot and its entry in the event trigger are the pipeline's by name. Everything else is
// spared if anybody else may use it.
Result<> spare_shared(SqlSession& session, const Config& config, const PipelineConfig& pipeline,
                      const TeardownFlags& flags, Found& found) {
  const SourceConfig& source = pipeline.source;
  OUTRIDER_TRY(const SlotOwner owner, find_slot_owner(session, pipeline));
  const bool owns_slot = owner.kind == SlotOwner::Kind::own || !flags.slot.empty();
  if (!owns_slot) {
    if (found.server.slot) {
      found.spared.push_back("slot \"" + source.slot + "\": this pipeline polls, and " + owner.why +
                             ". It keeps WAL; if it is this pipeline's, add --slot " + source.slot);
    }
    found.server.slot.reset();
    found.is_paused = found.drops_relay_tables = false;
    found.has_trigger = found.may_remove_trigger = false;
    if (std::exchange(found.receipts.is_registered, false)) found.drops_receipts = false;
  }
  OUTRIDER_TRY(check_slot(found, pipeline));
  OUTRIDER_TRY(check_intended_target(session, pipeline, found.server));
  const Leaving leaving{pipeline, found.server.database, owns_slot ? source.slot : "",
                        found.tables};
  OUTRIDER_TRY(OtherUsers users, find_other_users(session, config, leaving));
  // With a connector's file, --publication says that no unknown slot reads it.
  if (pipeline.route.router == RouterKind::debezium && !flags.publication.empty() &&
      !users.publication_is_named) {
    users.publication.clear();
  }
  const auto is_spared = [&found](const std::string& what, const UserNames& names) {
    if (!names.empty()) found.spared.push_back(what + ": may be used by " + join(names, ", "));
    return !names.empty();
  };
  const auto spare = [&is_spared](bool& drops, const std::string& what, const UserNames& names) {
    drops = drops && !is_spared(what, names);
  };
  spare(found.has_publication, "publication " + quote_identifier(source.publication),
        users.publication);
  std::erase_if(found.tables, [&](const QualifiedName& table) {
    return is_spared("table " + quote_table_name(table), users.tables[table]);
  });
  spare(found.has_functions, "functions outrider.emit_message and annotate",
        users.message_functions);
  found.drops_relay_tables &= users.dead_letters.empty();
  spare(found.drops_letters, "table outrider.dead_letters", users.dead_letters);
  spare(found.drops_checkpoints, "table outrider.checkpoints", users.checkpoints);
  return {};
}

/// One row for each thing in the way: what only its owner may drop, and we are not.
std::string foreign_statement(const Found& found, const PipelineConfig& pipeline) {
  constexpr const char* kOwned = " AND NOT pg_catalog.pg_has_role(";
  std::string sql =
      "SELECT 'publication ' || pg_catalog.quote_ident(pubname) AS what "
      "FROM pg_catalog.pg_publication WHERE pubname = " +
      quote_literal(pipeline.source.publication) + kOwned + "pubowner, 'USAGE')";
  if (!found.has_publication) sql += " AND false";
  std::vector<QualifiedName> tables = found.tables;
  if (found.drops_letters) {
    tables.push_back({"outrider", "dead_letters"});
  }
  if (found.drops_checkpoints) tables.push_back({"outrider", "checkpoints"});
  if (found.drops_relay_tables) tables.push_back({"outrider", "pauses"});
  if (found.drops_receipts) tables.push_back({"outrider", "receipts"});
  for (const QualifiedName& table : tables) {
    sql += " UNION ALL SELECT " + quote_literal("table " + quote_table_name(table)) +
           " FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace "
           "WHERE n.nspname = " +
           quote_literal(table.schema) + " AND c.relname = " + quote_literal(table.table) + kOwned +
           "c.relowner, 'USAGE')";
  }
  return sql;
}

/// Before anything goes: the slot would be gone for good, and the rest would stay.
Result<> check_owner(SqlSession& session, const Found& found, const PipelineConfig& pipeline) {
  OUTRIDER_TRY(const QueryResult rows, session.query(foreign_statement(found, pipeline)));
  if (rows.rows.empty()) return {};
  const std::string all =
      join(rows.rows, ", ", [](const auto& row) { return row[0].value_or(""); });
  return left_behind(
      pipeline, "role \"" + found.server.role + "\" does not own " + all + ": nothing was dropped",
      "give --dsn with an administrator's connection", "42501");
}

/// What applications use there, sql/emit.sql and sql/inbox.sql, is not ours to drop.
constexpr const char* kDropSchemaIfEmpty =
    "; DO $$ BEGIN DROP SCHEMA outrider; EXCEPTION WHEN dependent_objects_still_exist THEN NULL; "
    "END $$";

/// Inheritance children belong to the outbox. CASCADE would also take views and foreign keys. A
/// sequence stays if another table, such as a detached partition, has a default that uses it.
std::string drop_with_children_sql(const QualifiedName& table) {
  constexpr std::string_view kBlock = R"(DECLARE members pg_catalog.regclass[] := {1};
      shared pg_catalog.regclass;
    BEGIN
      IF {0} IS NULL THEN RETURN; END IF;
      FOR shared IN SELECT DISTINCT owned.objid FROM pg_catalog.pg_depend owned
        JOIN pg_catalog.pg_class s ON s.oid = owned.objid AND s.relkind = 'S'
        JOIN pg_catalog.pg_depend used ON used.refobjid = s.oid AND used.refclassid = s.tableoid
        JOIN pg_catalog.pg_attrdef d ON d.oid = used.objid AND d.tableoid = used.classid
        WHERE owned.classid = s.tableoid AND owned.refclassid = s.tableoid AND owned.deptype = 'a'
          AND owned.refobjid = ANY (members) AND d.adrelid <> ALL (members)
      LOOP EXECUTE 'ALTER SEQUENCE ' || shared || ' OWNED BY NONE'; END LOOP;
      EXECUTE 'DROP TABLE ' || pg_catalog.array_to_string(members, ', ');
    END)";
  const std::string root = "pg_catalog.to_regclass(" + quote_literal(quote_table_name(table)) + ")";
  return "DO " + quote_literal(fmt::format(kBlock, root, table_tree_sql(root)));
}

// The slot first: it is what keeps WAL, and the rest is of no use without it.
std::vector<Step> plan(const Found& found, const PipelineConfig& pipeline) {
  std::vector<Step> steps;
  const std::string& slot = pipeline.source.slot;
  if (found.server.slot) {
    steps.push_back({"slot \"" + slot + "\", which keeps " +
                         bytes_words(found.more.retained_bytes) + " of WAL; " +
                         bytes_words(found.more.unconfirmed_bytes) + " of it was never confirmed",
                     "SELECT pg_catalog.pg_drop_replication_slot(" + quote_literal(slot) + ")"});
  }
  if (found.receipts.is_registered && found.receipts.is_writable) {
    steps.push_back(
        {"the pipeline's receipts, which say what it has sent", unregister_pipeline_sql(slot)});
  }
  if (found.is_paused) {
    steps.push_back({"the pipeline's pause",
                     "DELETE FROM outrider.pauses WHERE slot = " + quote_literal(slot)});
  }
  if (!found.disown.empty()) {
    steps.push_back({"the record of what the pipeline owns", found.disown});
  }
  if (found.may_remove_trigger) {
    steps.push_back({"the slot's entry in the event trigger, which itself goes with its last slot",
                     remove_event_trigger_sql(slot)});
  }
  if (found.has_publication) {
    const std::string name = quote_identifier(pipeline.source.publication);
    steps.push_back({"publication " + name, "DROP PUBLICATION IF EXISTS " + name});
  }
  for (const QualifiedName& table : found.tables) {
    steps.push_back({"table " + quote_table_name(table) + " with all its rows",
                     drop_refused_view_sql(table) + "; " + drop_with_children_sql(table)});
  }
  if (found.has_functions) {
    steps.push_back(
        {"functions outrider.emit_message and annotate, by which an application sends events",
         drop_message_functions_sql() + kDropSchemaIfEmpty});
  }
  if (found.drops_letters) {
    steps.push_back({"table outrider.dead_letters, which is empty",
                     std::string("DROP VIEW IF EXISTS outrider.outbox_dead_letters; ") +
                         "DROP TABLE outrider.dead_letters; "
                         "DROP FUNCTION IF EXISTS outrider.utf8_or_null(bytea); "
                         "DROP TABLE IF EXISTS outrider.schema_version" +
                         kDropSchemaIfEmpty});
  }
  if (found.drops_checkpoints) {
    steps.push_back({"table outrider.checkpoints, which no other slot uses",
                     std::string("DROP TABLE outrider.checkpoints") + kDropSchemaIfEmpty});
  }
  if (found.drops_receipts) {
    steps.push_back({"the tables of the receipts, which no other pipeline uses",
                     fmt::format("DROP TABLE {}{}", kReceiptTables, kDropSchemaIfEmpty)});
  }
  if (found.drops_relay_tables) {
    steps.push_back({"the tables of pauses, discards and owners, which no other pipeline uses",
                     fmt::format("DROP TABLE IF EXISTS {}{}", kRelayTables, kDropSchemaIfEmpty)});
  }
  return steps;
}

void tell_spared(const Found& found) {
  if (found.spared.empty()) return;
  std::printf("This stays, because it may not be this pipeline's alone:\n");
  for (const std::string& each : found.spared) std::printf("  - %s\n", each.c_str());
  std::printf("Run the command again when the others are gone, or drop by hand what none uses.\n");
}

void tell(const Found& found, const std::vector<Step>& steps, SinkKind sink, bool tables) {
  std::printf("In database \"%s\" this is dropped:\n", found.server.database.c_str());
  for (const Step& step : steps) std::printf("  - %s\n", step.purpose.c_str());
  std::printf(
      "What stays: the relay's role, outrider.emit(), inboxes, the %s of %s%s%s%s\n",
      words_of(sink).destinations, words_of(sink).name,
      found.drops_checkpoints && !capabilities_of(sink).position_topic
          ? ""
          : " (before a slot of this name is made again, run outrider forget-position)",
      tables ? "" : ", all tables (--tables drops them)",
      found.letters_wait
          ? ", and outrider.dead_letters, which holds dead letters that were never delivered"
          : "");
  if (found.matches > 0) {
    std::printf("Tables that only match a pattern stay too (%zu).\n", found.matches);
  }
  if (found.receipts.is_installed && !found.receipts.is_writable) {
    std::printf("Any receipts stay too: run the command again as a role that may delete them.\n");
  }
  if (found.has_trigger && !found.may_remove_trigger) {
    std::printf("The event trigger stays too: run the command again as its owner.\n");
  }
  std::fflush(stdout);
}

Result<> confirm(const PipelineConfig& pipeline) {
  const bool can_ask = isatty(STDIN_FILENO) != 0;
  if (can_ask && agreed(stdout)) return {};
  return left_behind(
      pipeline,
      can_ask ? "nothing was dropped"
              : "nothing was dropped: there is no terminal to ask for confirmation",
      can_ask ? "run the command again and type yes" : "add --yes to skip the confirmation");
}

Result<> run(SqlSession& session, const std::vector<Step>& steps) {
  std::size_t number = 0;
  for (const Step& step : steps) {
    std::printf("[%zu/%zu] %s ... ", ++number, steps.size(),
                step.purpose.substr(0, step.purpose.find(',')).c_str());
    std::fflush(stdout);
    auto done = session.change_schema([&]() -> Result<> {
      OUTRIDER_TRY(session.query(step.sql));
      return {};
    });
    std::printf("%s\n", done ? "dropped" : "failed");
    std::fflush(stdout);
    if (!done) return fail(std::move(done).error());
  }
  return {};
}

bool keeps_checkpoint(const PipelineConfig& pipeline) {
  return !pipeline.source.dsn.empty() && !polls(pipeline) && pipeline.delivery.witness;
}

/// A broker that is gone must not keep a slot alive. Its checkpoint then stays as it is.
std::optional<StoredPosition> checkpoint_if_readable(const PipelineConfig& pipeline,
                                                     const SlotIdentity& slot) {
  if (!keeps_checkpoint(pipeline)) return std::nullopt;
  const auto place = checkpoint_place_of(pipeline);
  const auto stored = place ? (*place)->read(slot).value_or(std::nullopt) : std::nullopt;
  const bool is_foreign =
      stored && !slot.system_id.empty() && stored->identity.system_id != slot.system_id;
  return is_foreign ? std::nullopt : stored;
}

Result<> check_unsent_events(SqlSession& session, const PipelineConfig& pipeline,
                             const Found& found, bool accepts_loss, const AdvisedCommands& advice) {
  Losses losses;
  if (polls(pipeline)) {
    OUTRIDER_TRY(add_unmarked_rows(losses, session, pipeline,
                                   found.released.empty() ? found.tables : found.released,
                                   advice));
    return refuse_losses(losses, accepts_loss);
  }
  const SlotIdentity identity{system_identifier_of(session), found.server.database,
                              pipeline.source.slot};
  // Whoever accepts the loss need not wait for a broker that may be gone.
  const std::optional<StoredPosition> checkpoint =
      accepts_loss ? std::nullopt : checkpoint_if_readable(pipeline, identity);
  OUTRIDER_TRY(const Damage damage, examine_damage(session, pipeline, checkpoint));
  OUTRIDER_TRY(add_skipped_rows(losses, session, damage));
  add_open_gaps(losses, damage.contents.gaps);
  if (losses.empty()) OUTRIDER_TRY(add_departed_rows(losses, session, damage));
  if (losses.empty()) add_untold_events(losses, damage, pipeline);
  add_unfinished_snapshot(losses, damage, advice);
  const std::optional<SlotFacts>& slot = found.server.slot;
  // A pipeline that only takes a snapshot owes nothing that its slot has.
  if (slot && !slot->is_invalidated() && !slot->synced &&
      pipeline.source.snapshot != SnapshotMode::only) {
    const Lsn delivered = damage.receipts_fit_slot ? damage.receipts_position : Lsn();
    OUTRIDER_TRY(add_waiting_events(losses, session, pipeline, *slot, delivered, advice));
  }
  return refuse_losses(losses, accepts_loss);
}

/// The note in the checkpoint tells relays and `forget-position` that the slot is gone on purpose.
Result<> run_and_note(SqlSession& session, const std::vector<Step>& steps, const Found& found,
                      const PipelineConfig& pipeline) {
  OUTRIDER_TRY(run(session, steps));
  if (!keeps_checkpoint(pipeline)) return {};
  const SlotIdentity slot{system_identifier_of(session), found.server.database,
                          pipeline.source.slot};
  if (const Result<> noted = forbid_slot_replacement(pipeline, slot); !noted) {
    std::printf(
        "The checkpoint could not be told of the teardown, so a relay that is started again may "
        "make a new slot; outrider forget-position --accept-loss prevents that. The cause: %s\n",
        noted.error().message.c_str());
  }
  return {};
}

}  // namespace

Result<> teardown_command(const LoadRequest& request, const TeardownFlags& flags) {
  const PipelineChoice choice{flags.pipeline, flags.slot, flags.publication};
  OUTRIDER_TRY(const LoadedConfig loaded, load_incomplete_config(request, choice));
  OUTRIDER_TRY(const PipelineConfig pipeline, choose_pipeline(loaded.config, flags.pipeline));
  OUTRIDER_TRY(const std::string conninfo,
               resolve_conninfo(flags.dsn.empty() ? pipeline.source.dsn : SecretText{flags.dsn}));
  if (conninfo.empty()) {
    return fail(ErrorKind::configuration, "teardown needs a database to connect to",
                "give --dsn, or -c with a file whose pipeline has source.dsn");
  }
  OUTRIDER_TRY(const auto session,
               open_admin_session(conninfo, kName, flags.dsn.empty() ? "source.dsn" : "--dsn"));
  const auto survey = [&]() -> Result<Found> {
    OUTRIDER_TRY(Found seen, look(*session, pipeline, flags.tables));
    OUTRIDER_TRY(spare_shared(*session, loaded.config, pipeline, flags, seen));
    OUTRIDER_TRY(check_owner(*session, seen, pipeline));
    return seen;
  };
  OUTRIDER_TRY(const Found found, survey());
  const std::vector<Step> steps = plan(found, pipeline);
  tell_spared(found);
  if (steps.empty() && !found.spared.empty()) return {};
  if (steps.empty()) {
    std::printf("nothing to drop: database \"%s\" has no slot \"%s\" and no publication \"%s\"\n",
                found.server.database.c_str(), pipeline.source.slot.c_str(),
                pipeline.source.publication.c_str());
    return {};
  }
  if (!flags.accept_loss) {
    const bool has_file = !loaded.config_name.empty();
    OUTRIDER_TRY(check_may_give_up_slot(*session, pipeline, has_file));
  }
  const AdvisedCommands advice(flags.given, loaded.config, pipeline);
  OUTRIDER_TRY(check_unsent_events(*session, pipeline, found, flags.accept_loss, advice));
  tell(found, steps, pipeline.sink(), flags.tables);
  if (flags.yes) return run_and_note(*session, steps, found, pipeline);
  OUTRIDER_TRY(confirm(pipeline));
  // The answer may have taken long enough for another pipeline to start.
  OUTRIDER_TRY(const Found now, survey());
  if (!std::ranges::equal(steps, plan(now, pipeline), {}, &Step::sql, &Step::sql)) {
    return left_behind(pipeline, "nothing was dropped: the database has changed meanwhile",
                       "run the command again");
  }
  if (!flags.accept_loss) OUTRIDER_TRY(check_unsent_events(*session, pipeline, now, false, advice));
  return run_and_note(*session, steps, found, pipeline);
}

}  // namespace outrider
