#include "commands/run/run_command.h"

#include <cstdio>
#include <cstdlib>

#include "commands/shared/terminal/report_error.h"

namespace outrider {
namespace {

/// What run_command() loads from, with a connector's tables looked up anew.
RenewedLoad renewed_load(ConfigFlags flags) {
  RenewedLoad renewed{request_of(flags)};
  if (flags.source) {
    flags.source->do_without_dead_letter_table(renewed.load);
    flags.source->copy_to(renewed.load);
    renewed.warnings = flags.source->warnings();
  }
  return renewed;
}

}  // namespace

int run_command(ConfigFlags& flags, RunRequest request, const UntilFlags& until) {
  if (until.lsn.empty() && until.time.empty() && !until.idle_seconds) {
    request.renew = [flags] { return renewed_load(flags); };
  }
  request.load = request_of(flags);
  if (auto parsed = parse_until(until)) {
    request.until = *parsed;
  } else {
    (void)report_error(parsed.error());
    return kExitUsage;
  }
  if (flags.source) flags.source->do_without_dead_letter_table(request.load);
  auto loaded = load_config(request.load);
  if (!loaded) {
    return report_error(loaded.error());
  }
  if (request.until.bound.lsn && loaded->config.pipelines.size() > 1) {
    std::fputs(
        "outrider: --until-lsn is a position of one server; the file has several pipelines\n",
        stderr);
    return kExitUsage;
  }
  Log log(loaded->config.log);
  if (flags.source) {
    flags.source->log_keys(log);
    flags.source->copy_to(request.load);
  }
  SystemClock clock;
  auto app = Daemon::create(loaded->config, request, log, clock);
  if (!app) {
    return report_error(app.error());
  }
  const int code = (*app)->run();
  // The sockets close with the process; tearing down a producer whose broker is gone could block.
  std::fflush(nullptr);
  std::_Exit(code);
}

}  // namespace outrider
