// main: the list of commands. Each has a folder beside this file, with its flags and its work.
#include <cstdio>
#include <cstdlib>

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

void add_commands(CLI::App& app, CommandLine& line) {
  add_run(app, line);
  add_check_config(app, line);
  add_import(app, line);
  add_take_over(app, line);
  add_init(app, line);
  add_sql(app, line);
  add_doctor(app, line);
  add_verify(app, line);
  add_repair(app, line);
  add_teardown(app, line);
  add_adopt(app, line);
  add_forget(app, line);
  add_change_over(app, line);
  add_cleanup(app, line);
  add_status(app, line);
  add_pause(app, line);
  add_resume(app, line);
  add_restart(app, line);
  add_reload(app, line);
  add_log_level(app, line);
  add_republish(app, line);
  add_skip(app, line);
  add_dead_letters(app, line);
  add_gaps(app, line);
  add_trace(app, line);
  add_tail(app, line);
  add_demo(app, line);
  add_documentation(app, line);
}

}  // namespace
}  // namespace outrider

int main(int argc, char** argv) {
  // Best effort. Where huge pages are the default, each touched part of the heap would take 2 MiB.
  (void)prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL);
  outrider::open_standard_descriptors();
  outrider::report_crashes(outrider::kVersion);
  outrider::set_library_defaults();
  const int code = outrider::dispatch(argc, argv, outrider::add_commands);
  if (outrider::detached_work_running()) {
    std::fflush(nullptr);
    std::_Exit(code);
  }
  return code;
}
