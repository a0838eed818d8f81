#include <CLI/CLI.hpp>

#include "commands/doctor/doctor_command.h"

namespace outrider {

void add_doctor(CLI::App& app, CommandLine& line) {
  CLI::App* doctor = app.add_subcommand(
      "doctor", "check server, slot, tables, brokers and topics, and suggest fixes");
  auto& flags = line.add_own_flags<DoctorFlags>();
  add_source_flags(*doctor, line.flags);
  doctor->add_option("--pipeline", flags.pipeline, "only this pipeline (default: all)");
  doctor->add_option("--topic", flags.topics, "also check this topic (may be repeated)");
  doctor->add_flag("--json", flags.json, "print one JSON object per pipeline");
  doctor->add_flag("--list", flags.list, "list the checks without running them");
  doctor->add_flag("--all", flags.all, "also print the checks that found nothing wrong");
  doctor->add_flag("--test-event", flags.test_event,
                   "post one signed test event to the webhook, and show its answer");
  line.add_example(*doctor, "Check everything that the relay needs.", "doctor -c outrider.yaml");
  doctor->footer(
      "Changes nothing on any server, and sends an event only with --test-event.\n"
      "Exit code 0: nothing failed (there may be warnings). 1: a check failed; each says what to\n"
      "run. 78: the configuration cannot be read at all.\n");
  doctor->callback([&line, &flags] {
    line.code = doctor_command(request_of(line.flags), given_flags_of(line.flags), flags);
  });
}

}  // namespace outrider
