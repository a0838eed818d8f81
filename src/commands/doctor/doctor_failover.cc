// Checks 34, 36 and 38: whether the standbys hold a copy of the slot that a failover can use, and
// whether the slot waits for a standby that cannot answer.
//
// PostgreSQL synchronises failover slots, and Patroni copies the ordinary slots listed in its
// configuration. SQL cannot read that configuration, so the checks look for the copies themselves.
#include <algorithm>

#include "base/text.h"
#include "commands/doctor/doctor_check.h"
#include "commands/doctor/doctor_input.h"
#include "postgres/preflight/platform.h"

namespace outrider {
namespace {

constexpr char kNameAllHosts[] =
    "name the primary and every standby in source.dsn, with target_session_attrs=read-write";

using CopyCheck = Outcome (*)(const StandbyFacts&, const DoctorInput&);

std::string the_copy(const StandbyFacts& standby, const DoctorInput& in) {
  return in.slot_name() + " on standby \"" + standby.address + "\"";
}

/// Checks the slot's copy on each standby. Returns the first failure, else the first warning, else
/// all findings.
Outcome check_copies(const DoctorInput& in, CopyCheck check) {
  std::vector<Outcome> outcomes;
  for (const StandbyFacts& standby : in.standbys) {
    if (standby.unreachable) {
      outcomes.push_back(
          warned(the_copy(standby, in) + " could not be read: " + standby.unreachable->message,
                 "run outrider doctor again when that host is back"));
    } else {
      outcomes.push_back(check(standby, in));
    }
  }
  for (const Verdict verdict : {Verdict::fail, Verdict::warn}) {
    const auto found = std::ranges::find(outcomes, verdict, &Outcome::verdict);
    if (found != outcomes.end()) return *found;
  }
  return passed(join(outcomes, "; ", &Outcome::found));
}

Outcome synced_copy(const StandbyFacts& standby, const DoctorInput& in) {
  const std::string copy = the_copy(standby, in);
  const std::string drop = drop_slot_sql(in.pipeline.source.slot);
  if (!standby.slot) {
    Outcome missing =
        failed(copy + " does not exist: a failover loses it",
               "on the standby set sync_replication_slots = on, hot_standby_feedback = on, "
               "primary_slot_name, and a dbname in primary_conninfo");
    if (in.server.platform == Platform::patroni) {
      missing.fix = {FixKind::shell, patroni_sync_slots_command(in.server), {}};
    }
    return missing;
  }
  if (!standby.slot->synced) {
    const bool may_go = in.server.platform == Platform::patroni && standby.slot->failover;
    return failed(copy + " is a slot of its own and no copy of the primary's",
                  std::string(may_go ? "Patroni 5 and later drop it by themselves, so run outrider "
                                       "doctor again in a minute; otherwise, "
                                     : "") +
                      "if nothing reads it on the standby (the primary's slot keeps this "
                      "pipeline's events), drop it there: " +
                      drop);
  }
  if (standby.slot->temporary) {
    return failed(copy + " is synced but still temporary: a failover loses it",
                  "wait until the slot on the primary has moved past the copy's position: write an "
                  "event, let the relay confirm it, then run outrider doctor again");
  }
  if (standby.slot->is_invalidated()) {
    return failed(copy + " is invalidated",
                  "on the standby drop it, so that it is copied again: " + drop);
  }
  return passed(copy + " is synced and not temporary");
}

Fix keep_slot(const DoctorInput& in, const std::string& note) {
  return {FixKind::shell,
          patroni_keep_slot_command(in.server, in.pipeline.source.slot, slot_plugin(in)), note};
}

Outcome patroni_copy(const StandbyFacts& standby, const DoctorInput& in) {
  const std::string copy = the_copy(standby, in);
  if (!standby.slot) {
    return {Verdict::warn,
            copy +
                " does not exist: a failover loses the slot, and Patroni drops it at the next "
                "restart unless it is listed under slots: or ignore_slots:",
            keep_slot(in, "Patroni then restarts each replica once, to copy the slot")};
  }
  if (standby.slot->is_invalidated()) {
    return warned(copy + " is invalidated", "Patroni copies it again; see its log on that standby");
  }
  if (standby.trial.finding == SlotTrial::Finding::whole) {
    return passed(copy + " is at " + standby.slot->confirmed_flush_lsn.to_string() +
                  ", and has its snapshot");
  }
  if (standby.trial.finding == SlotTrial::Finding::unknown) {
    return warned("doctor cannot tell whether a promotion would skip commits of " + copy + ": " +
                      standby.trial.obstacle,
                  "run outrider doctor again, as a role that may replicate; do not switch over "
                  "until this check passes");
  }
  return failed(copy + (standby.trial.finding == SlotTrial::Finding::stalls
                            ? " is stalled, as when it lacks its snapshot and waits for an old "
                              "transaction: a promotion may skip commits"
                            : " lacks its snapshot: a promotion would skip commits"),
                "do not switch over yet; keep a relay running, and the copy is safe about a minute "
                "after the server's oldest writing transaction has ended");
}

}  // namespace

Outcome check_failover_slot(const DoctorInput& in) {
  const bool wanted = in.pipeline.source.failover_slot;
  if (wanted && !in.server.slot) {
    if (auto possible = check_new_failover_slot(in.server); !possible) {
      return failed(possible.error());
    }
  }
  if (in.server.version_num < kHasFailoverSlots) {
    return skipped("failover slots came with PostgreSQL 17");
  }
  if (!in.server.slot) return skipped(kNoSlot);
  if (in.server.in_recovery) {
    return in.server.slot->synced ? synced_copy({"source.dsn", {}, in.server.slot}, in)
                                  : skipped("the slot is a standby's own");
  }
  if (in.server.slot->failover) {
    if (!in.standbys.empty()) return check_copies(in, synced_copy);
    if (in.more.physical_slots == 0) return skipped("it is a failover slot; no standby is known");
    return warned(in.slot_name() + " is a failover slot, and source.dsn names no standby to check",
                  kNameAllHosts);
  }
  if (!wanted && in.server.platform == Platform::patroni) {
    return skipped("an ordinary slot, which is for Patroni to copy (check 36)");
  }
  if (!wanted && in.more.physical_slots == 0 && in.standbys.empty()) {
    return skipped("no standby is known, and the slot is not a failover slot");
  }
  return {Verdict::warn,
          in.slot_name() + " is not a failover slot: the promotion of a standby loses it",
          {FixKind::shell, make_failover_slot_command(in.server, in.pipeline.source.slot),
           "with the relay stopped, as a role with REPLICATION, at the primary"}};
}

Outcome check_awaited_standbys(const DoctorInput& in) {
  const bool waits = in.server.slot ? in.server.slot->failover : in.pipeline.source.failover_slot;
  if (!waits || in.server.in_recovery) return skipped("only a primary's failover slot waits");
  if (in.more.awaited_slots.empty()) return skipped("synchronized_standby_slots is empty");
  std::vector<std::string> working;
  std::vector<std::string> faults;
  for (const AwaitedSlot& slot : in.more.awaited_slots) {
    if (slot.fault.empty()) working.push_back(slot.name);
    if (!slot.fault.empty()) faults.push_back("slot \"" + slot.name + "\" " + slot.fault);
  }
  if (faults.empty()) return passed("a standby is connected to " + join(working, ", "));
  const Advice advice =
      "start that standby. If it is gone, or events cannot wait and a failover to it may lack "
      "some that were published, " +
      setting_hint(in.server, {"synchronized_standby_slots", join(working, ","), false});
  return failed(advice.error(ErrorKind::configuration,
                             "PostgreSQL holds all events back until each slot in "
                             "synchronized_standby_slots has them, and " +
                                 join(faults, ", and ") + "; no event is lost"));
}

Outcome check_patroni(const DoctorInput& in) {
  if (in.server.platform != Platform::patroni) return skipped("Patroni does not run this server");
  if (in.server.slot ? in.server.slot->failover : in.pipeline.source.failover_slot) {
    return passed(
        "Patroni keeps a failover slot from 4.1 on, and from 5 on also drops the stale one of a "
        "former primary (check 34); do not list it under slots:");
  }
  if (!in.server.slot) {
    return {Verdict::warn, "Patroni drops " + in.slot_name() + " unless it is listed under slots:",
            keep_slot(in, "as soon as the slot exists, with the plugin that it then has")};
  }
  if (!in.standbys.empty()) return check_copies(in, patroni_copy);
  return {Verdict::warn,
          "Patroni drops " + in.slot_name() +
              " unless it is listed under slots:, and source.dsn names no standby to show that",
          keep_slot(in, std::string("unless it is listed; for a real check, ") + kNameAllHosts)};
}

}  // namespace outrider
