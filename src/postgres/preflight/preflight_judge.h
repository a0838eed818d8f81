// The rules of preflight: facts and configuration in, a StartPlan or one Error out.
//
// Split by what is judged: server and slot, outbox tables, publication. All functions are pure; all
// errors are configuration, fatal or (where it heals by itself) transient, each with the exact fix.
// Rules that PostgreSQL's manual does not state were provoked on a server and stand at their place.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/config.h"
#include "core/route/outbox_layout.h"
#include "postgres/preflight/preflight.h"
#include "postgres/preflight/server_facts.h"

namespace outrider {

/// All that a verdict rests on. Refers to its parts; lives no longer than one judgement.
struct Case {
  const ServerFacts& facts;
  const SourceConfig& source;
  const OutboxConfig& outbox;
  const RouteConfig& route;
};

inline constexpr char kReplicatedRowsSent[] =
    "outbox.skip_replicated (origin=none) needs pgoutput and PostgreSQL 16, so replicated rows are "
    "sent too";

/// An outbox table that is there, with the columns a record is made of.
struct OutboxTable {
  const OutboxFacts* facts = nullptr;
  std::vector<Column> used_columns;
  std::vector<std::string> event_columns;  ///< StartPlan::event_columns.
};

/// How to move a relay's slot between wal2json and pgoutput. The page gives the order of the steps.
inline constexpr char kChangePluginHint[] =
    "convert the slot with outrider take-over, which keeps its unsent events "
    "(docs/guides/plugins.md)";

/// What to do about another reader's slot that has a foreign plugin, or two_phase.
inline constexpr char kTakeOverHint[] =
    "keep the slot and its reader running, and run outrider take-over with the same file, which "
    "converts the slot without losing its unsent events (docs/guides/migrating.md)";

bool sends_at_prepare(const SlotFacts& slot, int version_num);
/// Made with a plugin that the relay cannot read, such as Debezium's decoderbufs.
bool has_foreign_plugin(const SlotFacts& slot);
std::string drop_slot_sql(const std::string& slot);

Result<> check_wal_level(const ServerFacts& facts);
Result<> check_server(const Case& known);
Result<> check_synchronous(const Case& known);
Result<> check_new_failover_slot(const ServerFacts& facts);

/// Spares a slot with which another relay has replaced the one that was `seen`.
std::string drop_invalidated_sql(const std::string& slot, const SlotFacts& seen);
/// A slot that anybody made or read meanwhile would be replaced, or would pass events over.
Result<> check_no_take_over(const ServerFacts& facts, const SourceConfig& source);
/// Begins the hint about a missing slot, whose name may be a mistake for one of `slots`: a new slot
/// would skip that one's backlog. Ends with "; otherwise ", or is empty.
std::string other_slots_hint(const std::vector<std::string>& slots);
/// For a slot that is about to be created beside one that nobody reads.
std::optional<Error> idle_slots_warning(const ServerFacts& facts, const SourceConfig& source);
/// The server lists a slot from the start of its creation, which waits for open transactions.
Result<> check_slot_created(const SlotFacts& slot, const std::string& name);
Result<> check_slot_fit(const SlotFacts& slot, const Case& known);
Result<> check_slot(const Case& known);
Result<> check_capacity(const Case& known);

Result<OutboxTable> check_table(const Case& known, const QualifiedName& name);

/// The fault of a listed table is an error. A table that only matches a pattern is left out.
Result<std::vector<OutboxTable>> check_tables(const Case& known);

/// The tables that pass check_table.
std::vector<OutboxTable> usable_tables(const Case& known);

/// What is wrong with these tables under this plugin; nothing if all is well.
std::optional<Error> plugin_obstacle(const Case& known, const std::vector<OutboxTable>& tables,
                                     Plugin plugin);

/// Choose the plugin: fills plugin, plugin_reason and fallback_plugin. Only a listed table can rule
/// out the plugin that the slot or the configuration names.
Result<> choose_plugin(const Case& known, const std::vector<OutboxTable>& tables,
                       std::optional<Plugin> instead, StartPlan& plan);

/// pgoutput only: adds the statement that creates the publication, or warnings. No table: there
/// only has to be one. Judges the publication as a whole and for the listed tables.
Result<> check_publication(const Case& known, const std::vector<OutboxTable>& tables,
                           StartPlan& plan);

/// Whether the publication, which exists, carries every row of a table that matches a pattern.
Result<> check_match_published(const Case& known, const OutboxTable& table);

/// Whether a new publication is to carry generated columns: an event needs one, and the server can.
bool publishes_generated(const Case& known, const std::vector<OutboxTable>& tables);

/// The table and its inheritance children, which unlike partitions are published one by one.
std::vector<PartitionFacts> published_members(const OutboxFacts& table);

/// Those of `tables` that outbox.tables lists by name.
std::vector<OutboxTable> listed_tables(const Case& known, std::vector<OutboxTable> tables);

/// Why the rows of a table that matches a pattern would not arrive with this plugin.
std::optional<Error> match_obstacle(const Case& known, const OutboxTable& table, Plugin plugin);

/// Returns the cause, cost and remedy if, in this set-up, wal2json cannot be limited to the outbox.
std::optional<Error> wal2json_sends_other_tables(const Case& known);
/// wal2json or pgoutput options, partition roots, follows_all_tables.
Result<> plan_stream(const Case& known, const std::vector<OutboxTable>& tables, StartPlan& plan);

void add_warnings(const Case& known, StartPlan& plan);

Result<StartPlan> judge_case(const Case& known, std::optional<Plugin> instead);

/// The statement that adds `library` to output_plugin_libraries and keeps what is there.
std::string allow_plugin_sql(const std::optional<std::string>& output_plugin_libraries,
                             const std::string& library);

/// CREATE PUBLICATION for just these tables, inserts only; for none: events are messages.
std::string create_publication_sql(const std::string& publication,
                                   const std::vector<QualifiedName>& tables,
                                   bool generated_columns);

/// wal2json's add-tables syntax for one name (its own escape is a backslash).
std::string wal2json_name(const std::string& name);

}  // namespace outrider
