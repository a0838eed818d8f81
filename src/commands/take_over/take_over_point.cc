#include "commands/take_over/take_over_point.h"

#include <fmt/format.h>

#include <map>
#include <optional>
#include <string_view>

#include "postgres/client/sql_text.h"
#include "postgres/preflight/publish_matches.h"
#include "postgres/schema/init_sql.h"

namespace outrider {
namespace {

constexpr std::string_view kPointNote = "outrider take-over: ";
constexpr int kPublishesSchemas = 150000;

/// An SQL expression that describes the backend in pg_stat_activity row `a`. Of the columns used,
/// only xact_start needs privileges.
constexpr char kProcessSql[] =
    "'process ' || a.pid || ' (' || concat_ws(', ', a.usename, nullif(a.application_name, '')) "
    "|| ')' || coalesce(' since ' || date_trunc('second', a.xact_start), '')";

struct PublicationState {
  std::string version;
  std::string comment;
  bool may_comment = false;
  /// True if the slot's catalog_xmin is past the publication's last change, so that pgoutput can
  /// already decode the slot.
  bool passed = false;
};

Result<PublicationState> publication_state(TakeOverSession& session) {
  OUTRIDER_TRY(const QueryResult slot,
               session.slots().query(fmt::format(
                   R"(SELECT max(catalog_xmin::text) AS xid
FROM pg_replication_slots
WHERE slot_name = {slot})",
                   fmt::arg("slot", quote_literal(session.source().slot)))));
  const std::optional<std::string>& xid = slot.value(0, "xid");
  const std::string schemas =
      session.version_num() >= kPublishesSchemas
          ? " UNION ALL SELECT xmin FROM pg_publication_namespace WHERE pnpubid = p.oid"
          : "";
  OUTRIDER_TRY(
      const QueryResult rows,
      session.admin().query(fmt::format(
          R"(SELECT obj_description(p.oid, 'pg_publication') AS comment,
  pg_has_role(p.pubowner, 'USAGE') AS may_comment,
  x.*
FROM pg_publication p,
  LATERAL (
    SELECT md5(string_agg(writer::text, ',' ORDER BY writer::text)) AS version,
      bool_and(age(writer) > age({xid}::xid)) AS passed
    FROM (
      SELECT p.xmin
      UNION ALL
      SELECT xmin
      FROM pg_publication_rel
      WHERE prpubid = p.oid{schemas}) w(writer)) x
WHERE p.pubname = {publication})",
          fmt::arg("xid", xid ? quote_literal(*xid) : "NULL"), fmt::arg("schemas", schemas),
          fmt::arg("publication", quote_literal(session.source().publication)))));
  if (rows.rows.empty()) {
    return fail(ErrorKind::transient,
                "publication \"" + session.source().publication + "\" was dropped meanwhile",
                "run the command again");
  }
  return PublicationState{rows.text(0, "version"), rows.text(0, "comment"),
                          rows.is_true(0, "may_comment"), rows.is_true(0, "passed")};
}

/// Returns the sessions whose locks would block a SHARE lock on the outbox, keyed by virtual
/// transaction id.
Result<std::map<std::string, std::string>> outbox_writers(TakeOverSession& session,
                                                          const TakeOverPlan& plan) {
  const std::string tables = "ARRAY(SELECT unnest(" + table_tree_sql("root") + ") FROM unnest('{" +
                             join(plan.tables, ",", &OutboxFacts::oid) + "}'::oid[]) root)";
  OUTRIDER_TRY(const QueryResult rows,
               session.admin().query(fmt::format(
                   R"(SELECT l.virtualtransaction AS id,
  coalesce({process}, 'a prepared transaction') AS who
FROM pg_locks l
LEFT JOIN pg_stat_activity a ON a.pid = l.pid
JOIN pg_database d ON d.oid = l.database
WHERE l.granted
  AND d.datname = current_database()
  AND l.mode NOT IN ('AccessShareLock', 'RowShareLock', 'ShareLock', 'SIReadLock')
  AND l.locktype = 'relation'
  AND l.relation = ANY ({tables}))",
                   fmt::arg("process", kProcessSql), fmt::arg("tables", tables))));
  std::map<std::string, std::string> writers;
  for (std::size_t row = 0; row < rows.rows.size(); ++row) {
    writers[rows.text(row, "id")] = rows.text(row, "who");
  }
  return writers;
}

// Waits for long transactions on the outbox to end before the share lock is requested, because all
// writers would queue behind a blocked request.
Result<> wait_for_long_writers(TakeOverSession& session, const TakeOverPlan& plan) {
  const std::chrono::milliseconds patience(session.flags().lock_timeout_ms);
  OUTRIDER_TRY(auto before, outbox_writers(session, plan));
  if (!before.empty()) OUTRIDER_TRY(session.slots().pause(patience));
  while (!before.empty()) {
    OUTRIDER_TRY(const auto writers, outbox_writers(session, plan));
    std::erase_if(before, [&](const auto& each) { return !writers.contains(each.first); });
    if (before.empty()) break;
    OUTRIDER_TRY(session.wait("waiting for writers of the outbox to end their transactions: " +
                              join(before, ", ", [](const auto& each) { return each.second; })));
  }
  return {};
}

Result<> create_publication(TakeOverSession& session, const TakeOverPlan& plan) {
  const std::int64_t patience = session.flags().lock_timeout_ms;
  // One multi-statement query runs as one transaction, so SET LOCAL and LOCK need no BEGIN.
  std::string sql = "SET LOCAL lock_timeout = " + std::to_string(patience) + "; ";
  if (!plan.tables.empty()) {
    // Lock only the tables that still exist: one may have been dropped since the plan was made.
    const std::string present =
        "SELECT string_agg(oid::regclass::text, ', ') FROM pg_class WHERE oid IN (" +
        join(plan.tables, ", ", &OutboxFacts::oid) + ")";
    sql += do_block(run_on_present_plpgsql("LOCK TABLE ", present, " IN SHARE MODE")) + "; ";
  }
  while (true) {
    if (!plan.tables.empty()) OUTRIDER_TRY(wait_for_long_writers(session, plan));
    const auto made = session.admin().query(sql + plan.publication_sql);
    if (made) break;
    if (made.error().code != "55P03" && made.error().code != "40P01") return fail(made.error());
    OUTRIDER_TRY(
        session.wait("waiting for a share lock on the outbox; each attempt holds up its "
                     "writers for at most --lock-timeout",
                     std::chrono::milliseconds(4 * patience)));
  }
  session.say("publication \"" + session.source().publication + "\" is created");
  return {};
}

// Waits for the database's currently open transactions to end. They are taken from
// pg_current_snapshot(), since the system views can miss one that is being prepared.
Result<> wait_for_open_transactions(TakeOverSession& session) {
  OUTRIDER_TRY(const QueryResult own, session.admin().query("SELECT pg_current_xact_id() AS xid"));
  const std::string sql = fmt::format(
      R"(SELECT coalesce(
  {process}, 'prepared transaction ' || quote_literal(p.gid), 'transaction ' || x) AS who
FROM pg_snapshot_xip(pg_current_snapshot()) x
LEFT JOIN pg_stat_activity a ON a.backend_xid = xid(x)
LEFT JOIN pg_prepared_xacts p ON p.transaction = xid(x)
WHERE coalesce(a.datname, p.database, current_database()) = current_database()
  AND x < {xid}::xid8
ORDER BY x)",
      fmt::arg("process", kProcessSql), fmt::arg("xid", quote_literal(own.text(0, "xid"))));
  while (true) {
    OUTRIDER_TRY(const QueryResult open, session.admin().query(sql));
    if (open.rows.empty()) return {};
    OUTRIDER_TRY(session.wait(
        "waiting for transactions to end that may have written before the publication: " +
        join(open.rows, ", ", [](const auto& row) { return row.front().value_or(""); })));
  }
}

}  // namespace

Result<SafePoint> find_safe_point(TakeOverSession& session, const TakeOverPlan& plan) {
  if (!plan.publication_sql.empty()) OUTRIDER_TRY(create_publication(session, plan));
  OUTRIDER_TRY(const PublicationState state, publication_state(session));
  if (state.passed) return SafePoint{{}, state.version};
  const std::string note = std::string(kPointNote) + state.version + " is complete from ";
  if (state.comment.starts_with(note)) {
    if (const std::optional<Lsn> noted = Lsn::parse(state.comment.substr(note.size()))) {
      return SafePoint{*noted, state.version};
    }
  }
  OUTRIDER_TRY(wait_for_open_transactions(session));
  OUTRIDER_TRY(const QueryResult end,
               session.admin().query("SELECT pg_current_wal_insert_lsn() AS lsn"));
  const std::optional<Lsn> point = Lsn::parse(end.text(0, "lsn"));
  if (!point) {
    return fail(ErrorKind::fatal, "the server named no position", "report this as a bug");
  }
  // Save the first LSN that pgoutput can decode in the publication's comment, for reruns. This also
  // writes WAL, which lets an idle Debezium connector's heartbeats move the slot past that LSN.
  if (state.may_comment && (state.comment.empty() || state.comment.starts_with(kPointNote))) {
    OUTRIDER_TRY(session.admin().query("COMMENT ON PUBLICATION " +
                                       quote_always(session.source().publication) + " IS " +
                                       quote_literal(note + point->to_string())));
  } else {
    session.say(
        "the point cannot be noted in the publication's comment: if this command ends before the "
        "slot is copied, the next one may need the connector to run again");
  }
  return SafePoint{*point, state.version};
}

Result<> check_safe_point(TakeOverSession& session, const SafePoint& point) {
  OUTRIDER_TRY(const PublicationState state, publication_state(session));
  if (state.version == point.version) return {};
  return fail(ErrorKind::transient,
              "publication \"" + session.source().publication + "\" was changed meanwhile",
              "let the connector run, and run the command again");
}

}  // namespace outrider
