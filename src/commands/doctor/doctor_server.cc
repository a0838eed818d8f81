// Checks 1 to 23: the configuration, the PostgreSQL server and its settings.
#include <fmt/core.h>
#include <algorithm>

#include <array>
#include <cmath>
#include <cstdlib>

#include "base/text.h"
#include "commands/doctor/doctor_check.h"
#include "commands/doctor/doctor_input.h"
#include "core/route/outbox_layout.h"
#include "postgres/preflight/platform.h"
#include "postgres/preflight/server_abilities.h"
#include "postgres/replication/hung_sender.h"

namespace outrider {
namespace {

constexpr std::int64_t kClockToleranceMs = 2'000;
constexpr std::int64_t kKeepSmallMb = 1'024;
constexpr std::int64_t kKeepAdvisedGb = 10;
constexpr std::int64_t kSenderTimeoutLongMs = 300'000;
constexpr int kHasIdleTimeout = 180000;

// Configuration --------------------------------------------------------------------------------

Outcome configuration(const DoctorInput& in) {
  if (in.config_problems.empty()) {
    return passed("understood, secrets included");
  }
  Outcome outcome{Verdict::fail, {}};
  for (const Error& problem : in.config_problems) {
    outcome.found += (outcome.found.empty() ? "" : "; ") + problem.message;
    if (outcome.fix.note.empty()) {
      outcome.fix.note = problem.hint;
    }
  }
  return outcome;
}

Outcome commands(const DoctorInput& in) {
  const std::string unit_folder =
      "/run/outrider-" + (in.config_name.empty() ? in.pipeline.name : in.config_name);
  const Fix fix{FixKind::config, "control.socket: " + unit_folder + "/control.sock",
                "the unit outrider@NAME makes /run/outrider-NAME for NAME.yaml; any other folder "
                "has to exist and to belong to the relay's user"};
  if (!in.control_socket.empty()) {
    const std::string found = "control.socket is " + in.control_socket;
    if (in.control_folder_exists) return passed(found);
    // systemd removes the unit's folder while the relay is stopped.
    const std::string folder = in.control_socket.substr(0, in.control_socket.rfind('/'));
    if (!in.config_name.empty() && folder.ends_with(unit_folder)) {
      return passed(found + "; its folder is there only while outrider@" + in.config_name +
                    " runs");
    }
    return {Verdict::fail, found + ", whose folder does not exist: the relay would not start", fix};
  }
  return {Verdict::warn,
          "control.socket is empty: status, pause and dead-letters cannot reach the relay, and "
          "doctor cannot check it",
          {FixKind::config, "control.socket: auto", {}}};
}

Outcome endpoint(const DoctorInput& in) {
  if (!in.http_listen.empty()) {
    return passed("http.listen is " + in.http_listen);
  }
  if (capabilities_of(in.pipeline.sink()).only_in_service) {
    return skipped("the service that embeds the relay offers its status and metrics");
  }
  return {Verdict::warn,
          "http.listen is empty: no health probes, no metrics, hence no alerts on backlog, age and "
          "dead letters",
          {FixKind::config, "http.listen: 127.0.0.1:9640", {}}};
}

Outcome row_faults(const DoctorInput& in) {
  switch (in.pipeline.dead_letters.on_poison) {
    case OnPoison::dead_letter:
      return passed(
          "an event that cannot be published becomes a dead letter, and the others continue");
    case OnPoison::park_key:
      return passed(
          "an event that cannot be published holds back its key, and other keys continue");
    case OnPoison::stop:
      break;
  }
  return {
      Verdict::warn,
      "dead_letters.on_poison is stop: one event that cannot be published stops the whole pipeline",
      {FixKind::config, "pipelines." + in.pipeline.name + ".dead_letters.on_poison: " +
                            (in.pipeline.dead_letters.topic.empty() ? "park_key" : "dead_letter"),
       "keep stop only if no row may ever be set aside"}};
}

// Server ---------------------------------------------------------------------------------------

std::string value_of(const DoctorInput& in, const char* name, const char* otherwise) {
  const auto at = in.connection.find(name);
  return at == in.connection.end() || at->second.empty() ? otherwise : at->second;
}

std::string first_of(const std::string& list) { return list.substr(0, list.find(',')); }

std::string where(const DoctorInput& in) {
  const auto value = [&in](const char* name, const char* variable, const char* otherwise) {
    const char* set = std::getenv(variable);  // Where libpq looks next.
    return first_of(value_of(in, name, set != nullptr ? set : otherwise));
  };
  return value("host", "PGHOST", "localhost") + ":" + value("port", "PGPORT", "5432");
}

/// What the server shows as its certificate, into the file that has the wrong one.
Fix fetch_certificate(const DoctorInput& in) {
  const std::string file = value_of(in, "sslrootcert", "~/.postgresql/root.crt");
  return {FixKind::shell,
          "openssl s_client -starttls postgres -connect " + where(in) +
              " </dev/null 2>/dev/null | openssl x509 -out " + file,
          "right for a self-signed certificate only, and only after its administrator has "
          "confirmed the fingerprint (openssl x509 -noout -sha256 -fingerprint -in " +
              file +
              "); where a CA signed it, put the certificate of that CA into the file instead"};
}

Outcome reachable(const DoctorInput& in) {
  if (!in.server_fault) {
    Outcome outcome = passed("PostgreSQL " + in.more.version + " at " + where(in) +
                             ", database \"" + in.server.database + "\", role \"" + in.server.role +
                             "\", " + (in.more.tls ? "TLS" : "without TLS"));
    for (const auto& [headline, warning] : in.login_warnings) {
      outcome = warned(outcome.found + "; " + warning.message, warning.hint);
    }
    return outcome;
  }
  Outcome outcome = failed(*in.server_fault);
  if (in.server_fault->cause == ErrorCause::untrusted_certificate) {
    outcome.fix = fetch_certificate(in);
  } else if (outcome.fix.note.empty()) {
    outcome.fix.note = "check host and port in source.dsn, that the server runs, and the network";
  }
  return outcome;
}

Outcome version(const DoctorInput& in) {
  const int major = in.server.version_num / 10000;
  const int oldest = in.pipeline.source.mode == SourceMode::polling ? 12 : 14;
  if (major < oldest) {
    return failed("PostgreSQL " + std::to_string(major) + " is too old",
                  "use PostgreSQL " + std::to_string(oldest) + " or later");
  }
  if (const std::optional<Error> untested = untested_version_warning(in.server.version_num)) {
    return warned(untested->message, untested->hint);
  }
  return passed("PostgreSQL " + std::to_string(major));
}

Outcome wal_level(const DoctorInput& in) {
  const Result<> checked = check_wal_level(in.server);
  if (checked) return passed(in.server.wal_level);
  if (checked.error().kind == ErrorKind::transient) return failed(checked.error());
  return {Verdict::fail, checked.error().message,
          setting_fix(in, {"wal_level", needed_wal_level(in.server.version_num)},
                      "restart PostgreSQL afterwards")};
}

Outcome role(const DoctorInput& in) {
  const std::string name = "role \"" + in.server.role + "\"";
  if (!in.server.may_replicate) {
    return {Verdict::fail,
            name + " lacks the REPLICATION attribute",
            {FixKind::sql, grant_replication_sql(in.server), {}}};
  }
  if (in.server.is_superuser) {
    return warned(name + " is a superuser: the relay needs LOGIN and REPLICATION, nothing else",
                  "make a role with outrider init, and name it in source.dsn");
  }
  return passed(name + " may log in and replicate");
}

Outcome walsender(const DoctorInput& in) {
  if (!in.walsender_asked) {
    return skipped(in.server.may_replicate ? "not checked: wal_level is too low (check 12)"
                                           : "not checked: the role may not replicate (check 13)");
  }
  if (!in.walsender_fault) return passed("opened, and closed again");
  Outcome outcome = failed(*in.walsender_fault);
  if (outcome.fix.note.empty() && outcome.fix.text.empty()) {
    outcome.fix.note = "see what pg_hba.conf says of this database, this role and this machine";
  }
  return outcome;
}

Outcome senders(const DoctorInput& in) {
  if (const std::optional<Outcome> lack = lack_of_senders(in)) return *lack;
  const std::int64_t most = in.server.senders_max;
  const std::string used = std::to_string(in.server.senders_used) + " of " + std::to_string(most) +
                           " walsenders are in use";
  if (in.server.senders_used < most) return passed(used);
  return {Verdict::fail, used + " (max_wal_senders)",
          setting_fix(in, {"max_wal_senders", std::to_string(most + 4)},
                      "restart PostgreSQL afterwards")};
}

Outcome slots(const DoctorInput& in) {
  if (const std::optional<Outcome> lack = lack_of_slots(in)) return *lack;
  const std::int64_t most = in.server.slots_max;
  const std::string used = std::to_string(in.server.slots_used) + " of " + std::to_string(most) +
                           " replication slots are in use";
  if (in.server.slot || in.server.slots_used < most) return passed(used);
  return {Verdict::fail, used + " (max_replication_slots)",
          setting_fix(in, {"max_replication_slots", std::to_string(most + 4)},
                      "restart PostgreSQL afterwards")};
}

Outcome synchronous(const DoctorInput& in) {
  const std::string& names = in.server.synchronous_standby_names;
  const std::string& state = in.more.holder_sync_state;
  if (auto judged = check_synchronous(in.known()); !judged) return failed(judged.error());
  if (state == "sync" || state == "quorum" || state == "potential") {
    return failed(synchronous_error(in.more.holder_application, names, in.pipeline.sink()));
  }
  return passed(names.empty() ? "synchronous_standby_names is empty"
                              : "synchronous_standby_names does not count the relay" +
                                    (state.empty() ? "" : ", sync_state is " + state));
}

Outcome database(const DoctorInput& in) {
  if (in.server.encoding == "SQL_ASCII") {
    return failed("database \"" + in.server.database +
                      "\" has encoding SQL_ASCII, its text may be of any encoding",
                  "move the outbox to a database made with ENCODING 'UTF8' TEMPLATE template0");
  }
  if (in.server.in_recovery) {
    if (in.server.version_num < 160000) {
      return failed("the server is a standby, PostgreSQL before 16 cannot decode there",
                    "point source.dsn at the primary: list all hosts, with "
                    "target_session_attrs=read-write");
    }
    return warned("the server is a standby: the slot is lost when it conflicts with recovery",
                  "unless you have, set hot_standby_feedback = on and primary_slot_name there");
  }
  return passed("encoding " + in.server.encoding + ", a primary");
}

Outcome clock_difference(const DoctorInput& in) {
  const std::int64_t ahead = in.clock_ahead_ms;
  const std::string text =
      fmt::format("the server's clock is {:.1f} s {} this machine's",
                  static_cast<double>(std::abs(ahead)) / 1000, ahead >= 0 ? "ahead of" : "behind");
  if (std::abs(ahead) <= kClockToleranceMs) return passed(text);
  return {Verdict::warn,
          text + ": ages, latencies and record times are wrong by that much",
          {FixKind::shell, "timedatectl set-ntp true", "on both machines"}};
}

// Settings -------------------------------------------------------------------------------------

/// "at 12 MB an hour, the average so far, that lasts 3.5 hours"; empty if nothing is known.
std::string lasting(const DoctorInput& in, std::int64_t keep_bytes) {
  constexpr std::int64_t kKnownSeconds = 600;
  if (in.more.wal_seconds < kKnownSeconds || in.more.wal_bytes <= 0) return {};
  const double hourly =
      static_cast<double>(in.more.wal_bytes) * 3600 / static_cast<double>(in.more.wal_seconds);
  return fmt::format("; at {} an hour, the average so far, that is {:.1f} hours",
                     bytes_words(std::llround(hourly)), static_cast<double>(keep_bytes) / hourly);
}

Outcome keep_size(const DoctorInput& in) {
  const std::int64_t keep = in.server.max_slot_wal_keep_mb;
  const std::int64_t advised_mb = std::max(kKeepAdvisedGb * 1'024, 4 * in.more.max_wal_size_mb);
  const Fix fix =
      setting_fix(in, {"max_slot_wal_keep_size", std::to_string(advised_mb / 1'024) + "GB", false},
                  "choose a limit above the WAL of the longest outage you want to survive, and "
                  "with room for it on the disk");
  if (keep < 0) {
    return {Verdict::warn,
            "max_slot_wal_keep_size is unlimited: no outage loses the slot, but one that is long "
            "enough fills the disk and stops the database",
            fix};
  }
  const std::string size = bytes_words(keep * 1'024 * 1'024);
  const std::string told = "max_slot_wal_keep_size is " + size + lasting(in, keep * 1'024 * 1'024);
  if (in.more.holder_wait_event == kBlockingWrite) {
    return warned(told + ", but it does not protect the disk while the slot's walsender hangs",
                  "see check 33");
  }
  if (keep < std::max(kKeepSmallMb, in.more.max_wal_size_mb)) {
    return {Verdict::warn,
            told +
                ": small; the disk is safe, but an outage that writes more than that loses the "
                "slot and the events in it",
            fix};
  }
  return passed(told);
}

Outcome idle_timeout(const DoctorInput& in) {
  if (in.server.version_num < kHasIdleTimeout) {
    return skipped("idle_replication_slot_timeout came with PostgreSQL 18");
  }
  if (in.server.idle_slot_timeout.empty() || in.server.idle_slot_timeout == "0") {
    return passed("idle_replication_slot_timeout is off");
  }
  return {Verdict::warn,
          "idle_replication_slot_timeout is " + in.server.idle_slot_timeout +
              ": a relay that is stopped for longer loses its slot",
          setting_fix(in, {"idle_replication_slot_timeout", "0", false}, {})};
}

Outcome sender_timeout(const DoctorInput& in) {
  const std::int64_t own = in.pipeline.source.wal_sender_timeout_ms;
  const std::int64_t timeout = own > 0 ? own : in.server.wal_sender_timeout_ms;
  const std::string told = "the server notices a crashed or disconnected relay after " +
                           std::to_string(timeout / 1'000) + " s (" +
                           (own > 0 ? "source.wal_sender_timeout_ms" : "wal_sender_timeout") + ")";
  const Fix fix{FixKind::config,
                "pipelines." + in.pipeline.name + ".source.wal_sender_timeout_ms: 30000",
                {}};
  if (timeout == 0) {
    return {Verdict::warn,
            "wal_sender_timeout is 0: the server never notices a crashed or disconnected relay, "
            "and a standby never gets the slot",
            fix};
  }
  if (timeout > kSenderTimeoutLongMs) {
    return {Verdict::warn, told + ": a standby relay waits that long for the slot", fix};
  }
  return passed(told);
}

constexpr char kConfiguration[] = "Configuration";
constexpr char kServer[] = "PostgreSQL server";
constexpr char kSettings[] = "PostgreSQL settings";

constexpr std::array kConfigurationRows = {
    CheckRow{1, kConfiguration, "configuration", configuration},
    CheckRow{2, kConfiguration, "commands to the relay", commands},
    CheckRow{3, kConfiguration, "health and metrics", endpoint},
    CheckRow{4, kConfiguration, "rows at fault", row_faults},
};

constexpr std::array kServerRows = {
    CheckRow{10, kServer, "server reachable", reachable},
    CheckRow{11, kServer, "server version", version, Needs::server},
    CheckRow{12, kServer, "wal_level", wal_level, Needs::server},
    CheckRow{13, kServer, "role", role, Needs::server},
    CheckRow{14, kServer, "replication connection", walsender, Needs::server},
    CheckRow{15, kServer, "room for a walsender", senders, Needs::server},
    CheckRow{16, kServer, "room for a slot", slots, Needs::server},
    CheckRow{17, kServer, "not a synchronous standby", synchronous, Needs::server},
    CheckRow{18, kServer, "database", database, Needs::server},
    CheckRow{19, kServer, "clock", clock_difference, Needs::server},
    CheckRow{20, kSettings, "max_slot_wal_keep_size", keep_size, Needs::server},
    CheckRow{21, kSettings, "idle slot timeout", idle_timeout, Needs::server},
    CheckRow{22, kSettings, "wal_sender_timeout", sender_timeout, Needs::server},
    CheckRow{23, kSettings, "room for connections", check_connections, Needs::server},
};

}  // namespace

Fix setting_fix(const DoctorInput& in, const ServerSetting& change, const std::string& note) {
  const std::string command = setting_command(in.server, change);
  if (command.empty()) {
    const std::string more = change.needs_restart || note.empty() ? "" : "; " + note;
    return {FixKind::none, {}, setting_hint(in.server, change).text() + more};
  }
  return {in.server.platform == Platform::patroni ? FixKind::shell : FixKind::sql, command, note};
}

std::span<const CheckRow> configuration_checks() { return kConfigurationRows; }
std::span<const CheckRow> server_checks() { return kServerRows; }

}  // namespace outrider
