// The part of doctor's check 44 that tells whether an installed event trigger can do its work.
#include <fmt/format.h>

#include <utility>

#include "commands/doctor/doctor_input.h"
#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

// The trigger's functions are not handed to a superuser as they are, since their present owner may
// have changed them.
Fix trigger_rights_fix(const QueryResult& state) {
  if (state.is_true(0, "lacks_superuser")) {
    return {FixKind::sql, "DROP SCHEMA outrider_ddl CASCADE",
            "then run outrider init --apply as a superuser for each pipeline of this database, and "
            "change no outbox table in between"};
  }
  return {FixKind::sql,
          fmt::format("GRANT {} TO {}", state.text(0, "lacked_roles"),
                      quote_identifier(state.text(0, "owner"))),
          "as a superuser, or a role that may grant them"};
}

}  // namespace

Fix install_trigger() {
  return {FixKind::shell, "outrider init --apply --role '' -c FILE --dsn DSN",
          "with this configuration's file and a superuser's DSN; the relay may go on running"};
}

std::optional<Outcome> trigger_fault(const DoctorInput& in) {
  const QueryResult& state = in.more.trigger;
  if (state.rows.empty() || in.server.in_recovery) return std::nullopt;
  const std::optional<PublicationFacts>& publication = in.server.publication;
  const bool adds_tenants = in.server.rule.has_patterns() && slot_plugin(in) == "pgoutput" &&
                            publication && !publication->all_tables;
  const auto fault = [adds_tenants](const std::string& what, Fix fix) {
    return Outcome{adds_tenants ? Verdict::fail : Verdict::warn,
                   fmt::format("the event trigger cannot do its work: {}{}", what,
                               adds_tenants ? ". The rows of a new tenant may not be relayed" : ""),
                   std::move(fix)};
  };
  if (const std::string missing = state.text(0, "missing"); !missing.empty()) {
    return fault("it lacks " + missing, install_trigger());
  }
  if (const std::string disabled = state.text(0, "disabled"); !disabled.empty()) {
    return fault(disabled + " is disabled, or enabled only for replicas", install_trigger());
  }
  if (state.is_true(0, "switched_off")) {
    return fault("the setting event_triggers is off",
                 {FixKind::sql,
                  fmt::format("ALTER DATABASE {} SET event_triggers = on",
                              quote_identifier(in.server.database)),
                  "it applies to new sessions, unless their role has a setting of its own"});
  }
  if (const std::string roles = state.text(0, "lacked_roles"); !roles.empty()) {
    return fault(fmt::format("it runs as role \"{}\", which may not change the publication or the "
                             "tables that belong to {}",
                             state.text(0, "owner"), roles),
                 trigger_rights_fix(state));
  }
  if (!state.is_true(0, "outdated") || !in.more.records_ddl) return std::nullopt;
  return Outcome{Verdict::warn, "the event trigger's functions are not those of this release",
                 install_trigger()};
}

}  // namespace outrider
