#include "commands/cli/man_page.h"

#include "base/text.h"
#include "commands/cli/help_text.h"

namespace outrider {
namespace {

/// As text that troff prints as it stands.
std::string escaped(const std::string& text) {
  // The added line break lets the first line be treated like the others.
  std::string out = replace_all(replace_all("\n" + text, "\\", "\\e"), "-", "\\-");
  out = replace_all(replace_all(out, "\n.", "\n\\&."), "\n'", "\n\\&'");
  return out.substr(1);
}

std::string options_text(const CommandTree& command) {
  std::string text;
  for (const CommandOption& option : command.options) {
    text += ".TP\n";
    if (option.names.empty()) {
      text += "\\fI" + escaped(option.argument) + "\\fR\n";
    } else {
      const std::string names = join(option.names, ", ", [](const std::string& name) {
        return "\\fB" + escaped(name) + "\\fR";
      });
      text +=
          names + (option.takes_value ? " \\fI" + escaped(option.value_name) + "\\fR" : "") + "\n";
    }
    text += escaped(option.help) +
            (option.standard.empty() ? "" : " (default: " + escaped(option.standard) + ")") + "\n";
  }
  return text;
}

void add_command(const CommandTree& command, const std::string& path, const std::string& exit_codes,
                 std::string& text) {
  text += ".SS \"outrider " + escaped(path) + "\"\n" + escaped(command.help) + ".\n";
  if (!command.examples.empty()) {
    // troff would print a plain apostrophe as a curly one, which no shell accepts.
    text += ".P\n.nf\n" + replace_all(escaped(examples_text(command)), "'", "\\(aq") + ".fi\n";
  }
  text += options_text(command);
  if (!command.footer.empty() && command.commands.empty() &&
      !command.footer.starts_with(exit_codes)) {
    text += ".P\n" + escaped(command.footer) + (command.footer.back() == '\n' ? "" : "\n");
  }
  for (const CommandTree& each : command.commands) {
    add_command(each, path + " " + each.name, exit_codes, text);
  }
}

}  // namespace

std::string man_page(const CommandTree& tree, const std::string& version) {
  std::string text =
      ".TH " + to_upper(tree.name) + " 1 \"\" \"outrider " + escaped(version) +
      "\" \"User Commands\"\n.SH NAME\noutrider \\- relays committed outbox rows "
      "from PostgreSQL to a broker or a webhook\n.SH SYNOPSIS\n\\fBoutrider\\fR \\fICOMMAND\\fR "
      "[\\fIFLAGS\\fR]\n.SH DESCRIPTION\n" +
      escaped(tree.help) +
      ".\nThe options of the configuration file: \\fBoutrider options\\fR.\n"
      ".SH OPTIONS\n" +
      options_text(tree) + ".SH COMMANDS\n";
  for (const CommandTree& each : tree.commands) add_command(each, each.name, tree.footer, text);
  return text + ".SH EXIT STATUS\n.nf\n" + escaped(tree.footer) +
         ".fi\n.SH SEE ALSO\n\\fBpsql\\fR(1)\n";
}

}  // namespace outrider
