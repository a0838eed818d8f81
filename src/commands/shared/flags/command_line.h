// CommandLine is what the commands share while their flags are parsed, and the chosen one runs.
//
// The parser writes through references, so this object must outlive it.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/exit_code.h"
#include "commands/shared/flags/command_flags.h"

namespace outrider {

struct CommandExample {
  std::string purpose;  ///< A sentence that says what the command line does.
  std::string command;  ///< As it is typed into a shell.
};

class CommandLine {
 public:
  /// Makes the place for one command's own flags, which lives as long as this object.
  template <typename Flags>
  Flags& add_own_flags() {
    const auto made = std::make_shared<Flags>();
    own_flags_.push_back(made);
    return *made;
  }

  /// Adds an example to the help of `command`. `arguments` are the words after "outrider".
  void add_example(const CLI::App& command, const std::string& purpose,
                   const std::string& arguments);
  std::vector<CommandExample> examples_of(const CLI::App& command) const;

  ConfigFlags flags;
  int code = kExitOk;  ///< The command that runs leaves its exit code here.

 private:
  std::vector<std::shared_ptr<void>> own_flags_;
  std::map<const CLI::App*, std::vector<CommandExample>> examples_;
};

/// The longest line of a help text.
inline constexpr std::size_t kHelpWidth = 100;

/// The list of exit codes, for the end of a help text.
std::string exit_codes_text();

}  // namespace outrider
