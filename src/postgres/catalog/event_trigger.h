// The statements that install, find and remove the event trigger of sql/event_trigger.sql.
//
// One trigger serves all pipelines of a database; each registers its slot and tables with it. Pure.
// What it records and why is in docs/internals/design/catalog.md.
#pragma once

#include <string>

#include "config/config.h"
#include "core/route/table_rule.h"

namespace outrider {

/// A FROM clause that yields one row `e` if the event trigger is installed. Finding the schema
/// outrider_ddl is not enough: any role with CREATE could have made it, and the relay would then
/// run that role's functions with its own privileges.
inline constexpr char kEventTriggerRow[] =
    "FROM pg_catalog.pg_event_trigger e "
    "JOIN pg_catalog.pg_proc ef ON ef.oid = e.evtfoid "
    "JOIN pg_catalog.pg_namespace en ON en.oid = ef.pronamespace "
    "WHERE e.evtname = 'outrider_ddl_end' AND en.nspname = 'outrider_ddl'";

/// The condition that the trigger has today's layout. The first one counts as absent until
/// sql/event_trigger.sql has converted it.
inline constexpr char kEventTriggerIsConverted[] =
    "EXISTS (SELECT FROM pg_catalog.pg_event_trigger WHERE evtname = 'outrider_ddl_drop')";

/// The privileges that the event trigger grants to `role` on each new table that matches an outbox
/// pattern. If `role` is empty, the previously registered role and privileges stay in effect.
struct MatchGrant {
  std::string role;
  /// A privilege list in GRANT syntax that includes SELECT, or empty for none.
  std::string privileges;
};

/// Returns PL/pgSQL that installs or upgrades the trigger and makes it watch the tables of `rule`
/// for the slot. If the role may not create event triggers, the SQL warns instead of failing.
std::string install_event_trigger_body(const SourceConfig& source, const TableRule& rule,
                                       const MatchGrant& grant);

/// Builds a query that returns a row if the trigger and the slot's registration are up to date.
std::string event_trigger_installed_sql(const SourceConfig& source, const TableRule& rule,
                                        const MatchGrant& grant);

/// Builds a query that calls nothing of the trigger, and returns a row if that is installed: its
/// `owner`, the `lacked_roles` that own what it has to change (and `lacks_superuser`), the triggers
/// that are `disabled`, its `missing` parts, and whether it is `switched_off` or `outdated`.
std::string event_trigger_state_sql(const SourceConfig& source, const TableRule& rule);

/// Builds a query that returns a row if the trigger is enabled and watches all tables of `rule`.
std::string event_trigger_watches_sql(const SourceConfig& source, const TableRule& rule);

/// Builds a query that returns a row if the slot is registered with the trigger. Its column
/// `may_remove` is true if the current role has the privileges to remove the trigger.
std::string event_trigger_serves_sql(const std::string& slot);

/// Returns SQL that unregisters the slot, and drops the trigger if no other slot uses it.
std::string remove_event_trigger_sql(const std::string& slot);

}  // namespace outrider
