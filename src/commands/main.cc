// main: the list of commands. Each has a folder beside this file, with its flags and its work.
#include <cstdio>
#include <cstdlib>
#include <vector>

#include <sys/prctl.h>

#include "base/crash/crash_report.h"
#include "base/loop/detached.h"
#include "base/version.h"
#include "commands/adopt/adopt_command.h"
#include "commands/change_over/change_over.h"
#include "commands/check_config/check_config.h"
#include "commands/cleanup/cleanup_command.h"
#include "commands/cli/arguments.h"
#include "commands/cli/dispatch.h"
#include "commands/cli/library_defaults.h"
#include "commands/control/control_command.h"
#include "commands/demo/demo.h"
#include "commands/doctor/doctor_command.h"
#include "commands/documentation/documentation_flags.h"
#include "commands/forget_position/forget_command.h"
#include "commands/import_debezium/import_command.h"
#include "commands/inbox/inbox_command.h"
#include "commands/init/init_command.h"
#include "commands/repair/repair_command.h"
#include "commands/run/run_command.h"
#include "commands/sql/sql_command.h"
#include "commands/take_over/take_over_command.h"
#include "commands/teardown/teardown_command.h"
#include "commands/trace/tail_command.h"
#include "commands/trace/trace_command.h"
#include "commands/verify/command.h"

namespace outrider {
namespace {

/// `outrider --help` and the man page show the groups and their commands in this order.
std::vector<CommandGroup> command_groups() {
  return {
      {"Everyday commands",
       {add_init, add_doctor, add_run, add_status, add_dead_letters, add_repair}},
      {"Try it and check a set-up", {add_demo, add_check_config, add_cleanup, add_sql}},
      {"Control a running relay",
       {add_pause, add_resume, add_reload, add_restart, add_log_level, add_skip}},
      {"Find events and send them again",
       {add_trace, add_tail, add_verify, add_gaps, add_republish, add_inbox}},
      {"Replace Debezium", {add_import, add_take_over}},
      {"Move or remove a pipeline", {add_adopt, add_change_over, add_forget, add_teardown}},
      {"Documentation", {add_documentation}},
  };
}

}  // namespace
}  // namespace outrider

int main(int argc, char** argv) {
  // Best effort. Where huge pages are the default, each touched part of the heap would take 2 MiB.
  (void)prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL);
  outrider::open_standard_descriptors();
  outrider::report_crashes(outrider::kVersion);
  outrider::set_library_defaults();
  const int code = outrider::dispatch(argc, argv, outrider::command_groups());
  if (outrider::detached_work_running()) {
    std::fflush(nullptr);
    std::_Exit(code);
  }
  return code;
}
