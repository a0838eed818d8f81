#include "commands/repair/repair_lock.h"

#include <fmt/format.h>

#include "commands/repair/slot_holder.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kLockInterval{200};
constexpr char kRepairLockClass[] = "pg_catalog.hashtext('outrider repair')";

std::string lock_holder_sql(const std::string& key) {
  return fmt::format(
      R"(SELECT l.pid, pg_catalog.host(a.client_addr) AS host
FROM pg_catalog.pg_locks l
LEFT JOIN pg_catalog.pg_stat_activity a USING (pid)
WHERE l.locktype = 'advisory' AND l.granted AND l.objsubid = 2
  AND l.database = (
    SELECT oid FROM pg_catalog.pg_database WHERE datname = pg_catalog.current_database())
  AND l.classid = {class}::pg_catalog.oid AND l.objid = {key}::pg_catalog.oid)",
      fmt::arg("class", kRepairLockClass), fmt::arg("key", key));
}

Error other_repair_error(const std::string& slot, const QueryResult& holder) {
  const std::string host = holder.text(0, "host");
  return {ErrorKind::fatal,
          fmt::format("another repair{} is working on slot \"{}\"; nothing was changed",
                      host.empty() ? "" : " from " + host, slot),
          fmt::format("wait for it, or end it, which loses no event, and run the command again; if "
                      "its host is gone, first run: SELECT pg_terminate_backend({})",
                      holder.text(0, "pid")),
          "REPAIR_RUNNING"};
}

}  // namespace

Result<> await_repair_lock(SqlSession& session, const std::string& slot, bool keeps,
                           verify::Activity& activity, std::chrono::seconds patience) {
  const std::string key = fmt::format("pg_catalog.hashtext({})", quote_literal(slot));
  if (keeps && session.pooled()) {
    OUTRIDER_TRY(session.query("BEGIN ISOLATION LEVEL READ COMMITTED"));
  }
  const std::string take =
      fmt::format("SELECT pg_catalog.pg_try_advisory_{}lock({}, {}) AS is_free",
                  keeps && !session.pooled() ? "" : "xact_", kRepairLockClass, key);
  for (const MonoTime end = activity.now().mono + patience;;) {
    OUTRIDER_TRY(const QueryResult taken, session.query(take));
    if (taken.is_true(0, "is_free")) return {};
    OUTRIDER_TRY(const QueryResult holder, session.query(lock_holder_sql(key)));
    if (!holder.rows.empty() && activity.now().mono >= end) {
      return fail(other_repair_error(slot, holder));
    }
    OUTRIDER_TRY(rest_for(activity, kLockInterval));
  }
}

}  // namespace outrider
