#include "commands/shared/flags/command_line.h"

#include "base/text.h"
#include "config/docs.h"

namespace outrider {

void CommandLine::add_example(const CLI::App& command, const std::string& purpose,
                              const std::string& arguments) {
  examples_[&command].push_back({purpose, "outrider " + arguments});
}

std::vector<CommandExample> CommandLine::examples_of(const CLI::App& command) const {
  const auto found = examples_.find(&command);
  return found == examples_.end() ? std::vector<CommandExample>() : found->second;
}

std::string exit_codes_text() {
  constexpr std::size_t kMeaningColumn = 7;
  std::string text = "Exit codes:\n";
  for (const ExitCodeHelp& each : kExitCodes) {
    text += padded("  " + std::to_string(each.code), kMeaningColumn) +
            wrap_words(each.meaning, kMeaningColumn, kMeaningColumn, kHelpWidth) + "\n";
  }
  text += "outrider demo exits with 1 if one of its checks fails, and with 130 if interrupted.\n";
  return text;
}

}  // namespace outrider
