#include "commands/shared/flags/command_line.h"

#include "base/text.h"

namespace outrider {

std::string exit_codes_text() {
  std::string text = "Exit codes:\n";
  for (const ExitCodeHelp& each : kExitCodes) {
    text += "  " + padded(std::to_string(each.code), 5) + each.meaning + "\n";
  }
  text += "outrider demo exits with 1 if one of its checks fails, and with 130 if interrupted.\n";
  return text;
}

}  // namespace outrider
