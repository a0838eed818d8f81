#include "commands/take_over/take_over_steps.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>

#include "commands/take_over/take_over_point.h"
#include "postgres/client/sql_text.h"

namespace outrider {
namespace {

class TakeOverSteps {
 public:
  TakeOverSteps(TakeOverSession& session, const TakeOverPlan& plan)
      : session_(session),
        plan_(plan),
        slot_(session.source().slot),
        copy_(session.flags().new_slot.empty() ? spare_slot_name(slot_)
                                               : session.flags().new_slot) {}

  Result<> run() {
    OUTRIDER_TRY(const std::optional<SlotFacts> copy, session_.slot(copy_));
    if (plan_.copies && !copy) OUTRIDER_TRY(try_plugin());
    if (plan_.needs_point) {
      OUTRIDER_TRY(point_, find_safe_point(session_, plan_));
    }
    if (copy && copy->confirmed_flush_lsn < point_.lsn) {
      return fail(ErrorKind::configuration,
                  "slot \"" + copy_ + "\" exists, and was copied too early for the publication",
                  "choose another --new-slot");
    }
    if (session_.flags().prepare) return copy ? Result<>() : wait_for_connector(false);
    if (!plan_.copies) {
      OUTRIDER_TRY(wait_for_connector(true));
      return keep_failover(slot_);
    }
    if (!copy) OUTRIDER_TRY(make_copy());
    OUTRIDER_TRY(keep_failover(copy_));
    return session_.flags().new_slot.empty() ? replace_slot() : Result<>();
  }

 private:
  std::string title() const { return "slot \"" + slot_ + "\""; }

  std::string copy_sql(const std::string& from, const std::string& to_sql, bool temporary) const {
    return "SELECT pg_copy_logical_replication_slot(" + quote_literal(from) + ", " + to_sql +
           (temporary ? ", true, " : ", false, ") + quote_literal(to_string(plan_.plugin)) + ")";
  }

  static std::string drop_sql(const std::string& name_sql) {
    return "SELECT pg_drop_replication_slot(" + name_sql + ")";
  }

  Result<> keep_failover(const std::string& slot) {
    return plan_.failover ? session_.enable_failover(slot) : Result<>();
  }

  /// Tests the new plugin on a temporary copy of the slot, so that errors appear before the
  /// connector is stopped.
  Result<> try_plugin() {
    const std::string name = "('outrider_trial_' || pg_backend_pid())::name";
    auto tried = session_.slots().query(copy_sql(slot_, name, true) + "; " + drop_sql(name));
    if (tried) return {};
    Error error = tried.error();
    if (is_plugin_unavailable(error.code, error.message, plan_.plugin)) {
      error.kind = ErrorKind::configuration;
      error.hint = std::string("install and allow ") + to_string(plan_.plugin) + " on the server";
    }
    return fail(error);
  }

  std::string why_behind(const SlotFacts& slot) const {
    const std::string point = point_.lsn.to_string();
    if (slot.active) {
      return "KEEP THE CONNECTOR RUNNING: waiting for it to confirm " + point +
             ". That takes two more events and an offset flush (a minute by default); without "
             "events, set its heartbeat.interval.ms";
    }
    return "START THE CONNECTOR AGAIN: nobody reads " + title() + ", which has not passed " +
           point +
           (plan_.wal2json_would_do
                ? ". If it cannot run, set source.plugin: wal2json, which needs no publication"
                : "");
  }

  /// Waits until the connector has confirmed the LSN from which the new plugin can decode. With
  /// `to_stop`, also waits until the slot has been inactive for --settle.
  Result<> wait_for_connector(bool to_stop) {
    const std::chrono::seconds settle(session_.flags().settle_seconds);
    MonoTime free_since = MonoTime::max();
    while (true) {
      OUTRIDER_TRY(const std::optional<SlotFacts> slot, session_.slot(slot_));
      if (!slot || slot->wal_status == "lost") {
        return fail(ErrorKind::fatal, title() + " was dropped or invalidated meanwhile",
                    "see docs/manual/troubleshooting.md, \"Lost slot\"");
      }
      const bool past = slot->confirmed_flush_lsn >= point_.lsn;
      if (past && !to_stop) return {};
      if (!past || slot->active) {
        free_since = MonoTime::max();
        OUTRIDER_TRY(session_.wait(past ? stop_it() : why_behind(*slot)));
        continue;
      }
      free_since = std::min(free_since, session_.now());
      if (session_.now() - free_since >= settle) return {};
      OUTRIDER_TRY(session_.wait(title() + " is free; waiting " + std::to_string(settle.count()) +
                                 " s in case the connector only restarts"));
    }
  }

  std::string stop_it() const {
    return "STOP THE CONNECTOR NOW (do not pause it): waiting for " + title() + " to be free";
  }

  // Copies the slot once the Debezium connector has stopped. A connector restart can move the slot
  // back, so the same statement rechecks that the new plugin can decode from the slot's position. A
  // resumed take-over can therefore trust any copy that it finds.
  Result<> make_copy() {
    const std::string sql = fmt::format(
        R"({copy}
FROM pg_replication_slots
WHERE NOT active AND slot_name = {slot} AND confirmed_flush_lsn >= {point})",
        fmt::arg("copy", copy_sql(slot_, quote_literal(copy_), false)),
        fmt::arg("slot", quote_literal(slot_)),
        fmt::arg("point", quote_literal(point_.lsn.to_string())));
    while (true) {
      OUTRIDER_TRY(wait_for_connector(true));
      if (plan_.needs_point) OUTRIDER_TRY(check_safe_point(session_, point_));
      OUTRIDER_TRY(const QueryResult made, session_.slots().query(sql));
      if (!made.rows.empty()) break;
    }
    session_.say(title() + " is copied to \"" + copy_ + "\"");
    return {};
  }

  // Replaces the Debezium connector's slot with the copy that uses the new plugin. The copy holds
  // all of the slot's events, even if a restarted connector has since recreated the slot, so events
  // may repeat but none is lost.
  Result<> replace_slot() {
    while (true) {
      OUTRIDER_TRY(const std::optional<SlotFacts> copy, session_.slot(copy_));
      OUTRIDER_TRY(const std::optional<SlotFacts> slot, session_.slot(slot_));
      if (!copy || copy->wal_status == "lost" ||
          (slot && (slot->database != copy->database || slot->temporary))) {
        return fail(ErrorKind::transient, title() + " or its copy was changed by somebody else",
                    "run the command again");
      }
      if (slot && is_readable(*slot, plan_.plugin, session_.version_num()) &&
          slot->confirmed_flush_lsn == copy->confirmed_flush_lsn) {
        break;
      }
      if (slot && slot->active) {
        OUTRIDER_TRY(session_.wait(stop_it()));
        continue;
      }
      // Drop and recreate the slot in one query, so that its name is free only for an instant.
      const auto replaced =
          session_.slots().query((slot ? drop_sql(quote_literal(slot_)) + "; " : std::string()) +
                                 copy_sql(copy_, quote_literal(slot_), false));
      if (replaced) continue;
      if (replaced.error().code != "55006" && replaced.error().code != "42710") {
        return fail(replaced.error());
      }
      OUTRIDER_TRY(session_.wait(stop_it()));
    }
    OUTRIDER_TRY(keep_failover(slot_));
    OUTRIDER_TRY(session_.slots().query(drop_sql(quote_literal(copy_))));
    return {};
  }

  TakeOverSession& session_;
  const TakeOverPlan& plan_;
  const std::string slot_;
  const std::string copy_;
  SafePoint point_;
};

}  // namespace

Result<> run_take_over(TakeOverSession& session, const TakeOverPlan& plan) {
  return TakeOverSteps(session, plan).run();
}

}  // namespace outrider
