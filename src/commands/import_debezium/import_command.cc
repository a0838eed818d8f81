#include "commands/import_debezium/import_command.h"

#include <cstdio>
#include <string>

#include "base/exit_code.h"
#include "commands/shared/terminal/report_error.h"

namespace outrider {

int import_command(const ConnectorFlags& flags) {
  ConnectorSource source(flags);
  LoadRequest request;
  source.add_to(request);
  const Result<LoadedConfig> loaded = load_config(request);
  std::fputs(source.last().shown_yaml.c_str(), stdout);
  for (const std::string& warning : source.warnings()) {
    std::fprintf(stderr, "outrider: warning: %s\n", warning.c_str());
  }
  return loaded ? kExitOk : report_error(loaded.error());
}

}  // namespace outrider
