#include "commands/take_over/take_over_plan.h"

#include <utility>

#include "base/text.h"
#include "commands/shared/start/match_faults.h"
#include "postgres/preflight/preflight_judge.h"

namespace outrider {
namespace {

constexpr std::size_t kSlotNameMax = 63;

std::string slot_called(const std::string& name) { return "slot \"" + name + "\""; }

Plugin plugin_after(const SourceConfig& source, const SlotFacts& slot) {
  const bool wal2json = source.plugin == PluginChoice::automatic
                            ? slot.plugin == "wal2json"
                            : source.plugin == PluginChoice::wal2json;
  return wal2json ? Plugin::wal2json : Plugin::pgoutput;
}

/// Checks that the slot copy left by an interrupted take-over can replace the original slot without
/// loss.
Result<> check_spare(const SourceConfig& source, const TakeOverFacts& facts, const SlotFacts& spare,
                     Plugin plugin) {
  const std::string title = slot_called(spare_slot_name(source.slot));
  if (!facts.new_slot_name.empty() || spare.plugin != to_string(plugin)) {
    return fail(ErrorKind::configuration,
                title + " is left from a take-over to " + spare.plugin + " under the old name",
                "finish that one: run the command without --new-slot, and with that plugin");
  }
  const std::optional<SlotFacts>& slot = facts.server.slot;
  const bool replaceable = !slot || (slot->database == spare.database && !slot->temporary);
  if (spare.database != facts.server.database || spare.temporary || spare.active ||
      spare.wal_status == "lost" || !replaceable) {
    return fail(ErrorKind::fatal,
                title + " cannot replace " + slot_called(source.slot) +
                    ": it is invalidated or in use, or one of them belongs to somebody else",
                "compare both in pg_replication_slots, and see docs/guides/migrating.md, \"If the "
                "take-over is interrupted\"");
  }
  return {};
}

Result<> check_new_slot(const SourceConfig& source, const TakeOverFacts& facts,
                        const SlotFacts& old, Plugin plugin) {
  const std::string& name = facts.new_slot_name;
  if (name.size() > kSlotNameMax || !is_alnum_or(name, "_") || to_lower(name) != name ||
      name == source.slot) {
    return fail(ErrorKind::configuration, "--new-slot \"" + name + "\" is no name for a new slot",
                "give 1 to 63 of a-z, 0-9 and _, other than the old slot's name");
  }
  const std::optional<SlotFacts>& made = facts.new_slot;
  if (made &&
      !(is_readable(*made, plugin, facts.server.version_num) && !made->temporary &&
        made->database == old.database && made->confirmed_flush_lsn == old.confirmed_flush_lsn)) {
    return fail(
        ErrorKind::configuration,
        slot_called(name) + " exists, and is no copy of " + slot_called(source.slot) +
            " as that is now",
        "choose another --new-slot; if an earlier take-over made it, start the relay on it");
  }
  return {};
}

Result<> check_room_for_copy(const SourceConfig& source, const TakeOverFacts& facts) {
  const ServerFacts& server = facts.server;
  if (facts.spare || facts.new_slot) return {};
  if (server.platform == Platform::patroni && facts.new_slot_name.empty()) {
    return fail(ErrorKind::configuration,
                "Patroni drops a slot that it does not know or whose plugin has changed, so " +
                    slot_called(source.slot) + " cannot be replaced safely",
                "copy it to another name with --new-slot NAME");
  }
  if (server.slots_used >= server.slots_max) {
    return fail(ErrorKind::configuration,
                "all " + std::to_string(server.slots_max) +
                    " replication slots are in use, and the copy needs one",
                "raise max_replication_slots and restart PostgreSQL");
  }
  return {};
}

/// Plans to create or repair the publication. That is safe because the slot's current output plugin
/// does not use publications.
Result<> plan_new_publication(const Case& known, const std::vector<OutboxTable>& tables,
                              TakeOverPlan& plan) {
  if (known.facts.in_recovery) {
    return fail(ErrorKind::configuration, "a standby cannot prepare the publication",
                "give a connection to its primary as --dsn");
  }
  StartPlan start;
  Result<> judged = check_publication(known, tables, start);
  // The connector's plugin sent rows of every matching outbox table, so each must be published.
  for (const OutboxTable& table : tables) {
    if (judged && known.facts.publication) judged = check_match_published(known, table);
  }
  if (!judged && known.facts.publication) {
    judged.error().hint += ", or name a new publication in publication.name (source.publication)";
  } else if (!judged) {
    judged.error().hint =
        "give --dsn with a role that owns the outbox and may CREATE in the database";
  }
  plan.publication_sql = start.statements.empty() ? std::string() : start.statements.front();
  plan.warnings = std::move(start.warnings);
  return judged;
}

Result<> plan_publication(const PipelineConfig& pipeline, const TakeOverFacts& facts,
                          TakeOverPlan& plan) {
  ServerFacts seen = plan.needs_point ? facts.admin : plan.afterwards;
  if (plan.needs_point) seen.slot.reset();
  SourceConfig source = pipeline.source;
  source.create_publication = true;
  const Case known{seen, source, pipeline.outbox, pipeline.route};
  OUTRIDER_TRY(const std::vector<OutboxTable> tables, check_tables(known));
  for (const OutboxTable& table : tables) plan.tables.push_back(*table.facts);
  if (auto obstacle = plugin_obstacle(known, tables, plan.plugin)) return fail(*obstacle);
  if (plan.plugin != Plugin::pgoutput) return {};
  plan.wal2json_would_do = !plugin_obstacle(known, tables, Plugin::wal2json);
  if (plan.needs_point) return plan_new_publication(known, tables, plan);
  if (!seen.publication) {
    return fail(
        ErrorKind::configuration,
        "publication \"" + source.publication + "\" does not exist, and " +
            slot_called(source.slot) + " cannot be read with one that is made now",
        std::string("name the connector's own in publication.name (source.publication)") +
            (plan.wal2json_would_do ? ", or set source.plugin: wal2json, which needs none" : ""));
  }
  StartPlan start;
  OUTRIDER_TRY(check_publication(known, tables, start));
  plan.warnings = std::move(start.warnings);
  return {};
}

}  // namespace

bool is_readable(const SlotFacts& slot, Plugin plugin, int version_num) {
  return slot.plugin == to_string(plugin) && !sends_at_prepare(slot, version_num);
}

Result<TakeOverPlan> plan_take_over(const PipelineConfig& pipeline, const TakeOverFacts& facts) {
  const SourceConfig& source = pipeline.source;
  const ServerFacts& server = facts.server;
  const std::optional<SlotFacts>& origin = facts.spare ? facts.spare : server.slot;
  OUTRIDER_TRY(check_wal_level(server));
  if (!origin) {
    return fail(ErrorKind::configuration,
                slot_called(source.slot) + " does not exist: there is nothing to take over",
                "name the connector's slot in slot.name (source.slot)");
  }
  TakeOverPlan plan;
  plan.plugin = plugin_after(source, *origin);
  plan.old_plugin = server.slot ? server.slot->plugin : origin->plugin;
  plan.copies = facts.spare || !facts.new_slot_name.empty() ||
                !is_readable(*origin, plan.plugin, server.version_num);
  plan.needs_point = plan.plugin == Plugin::pgoutput && origin->plugin != "pgoutput";
  plan.failover =
      server.version_num >= kHasFailoverSlots && !server.in_recovery &&
      (source.failover_slot || origin->failover || (server.slot && server.slot->failover));
  if (facts.spare) OUTRIDER_TRY(check_spare(source, facts, *facts.spare, plan.plugin));

  SlotFacts slot = *origin;
  slot.plugin = to_string(plan.plugin);
  slot.two_phase = slot.active = false;
  slot.failover = slot.failover || plan.failover;
  plan.afterwards = server;
  plan.afterwards.slot = slot;
  plan.afterwards.spare_slots.clear();
  const Case known{plan.afterwards, source, pipeline.outbox, pipeline.route};
  OUTRIDER_TRY(check_server(known));
  OUTRIDER_TRY(check_slot_fit(slot, known));
  OUTRIDER_TRY(check_slot_created(*origin, source.slot));
  OUTRIDER_TRY(check_slot(known));
  if (!facts.new_slot_name.empty()) {
    OUTRIDER_TRY(check_new_slot(source, facts, *origin, plan.plugin));
  }
  if (plan.copies) OUTRIDER_TRY(check_room_for_copy(source, facts));
  OUTRIDER_TRY(plan_publication(pipeline, facts, plan));
  for (std::string& line : match_fault_lines(match_faults(pipeline, server, plan.plugin))) {
    plan.warnings.push_back(std::move(line));
  }
  return plan;
}

}  // namespace outrider
