#include <string>

#include <CLI/CLI.hpp>

#include "commands/control/control_command.h"
#include "commands/control/control_flags.h"

namespace outrider {
namespace {

void add_numbers_and_ids(CLI::App& command, LetterFlags& flags) {
  command.add_option("NUMBER,--number", flags.numbers, "dead-letter numbers, as list shows them");
  command.add_option("--id", flags.ids, "only these event ids");
}

void add_filters(CLI::App& command, CommandFlags& all) {
  LetterFlags& flags = all.letters;
  add_numbers_and_ids(command, flags);
  command.add_option("--reason", flags.reason, "only this reason: " + letter_reasons());
  command.add_option("--type", flags.type, "only this event type");
  command.add_option("--for-topic", flags.for_topic, "only those that were meant for this topic");
  command.add_option("--aggregate-id", flags.aggregate_id, "only this aggregate");
  command.add_option("--key", flags.key, "only this parked key");
  add_time_range(command, "only those that last failed", all.since, all.until);
  command.add_option("--older-than", flags.older_than, "like --until with an age, such as 7d")
      ->type_name("DURATION");
}

void add_letter_examples(CLI::App& group, CommandLine& line) {
  const auto add = [&](const std::string& name, const char* purpose, const char* arguments) {
    line.add_example(*group.get_subcommand(name), purpose,
                     "dead-letters " + name + " " + arguments);
  };
  add("list", "See which events were refused, and why.", "-c outrider.yaml");
  add("show", "Look at dead letter 1.", "1 -c outrider.yaml");
  add("retry", "Send dead letter 1 again, once you have removed the cause.", "1 -c outrider.yaml");
  add("retry", "Send all of them again.", "--all -c outrider.yaml");
  add("discard", "Delete dead letter 2, whose event is then never sent.", "2 -c outrider.yaml");
  add("release", "Send the events that are parked for one key.", "order-17 -c outrider.yaml");
  add("cancel", "Stop a long retry.", "-c outrider.yaml");
}

}  // namespace

void add_dead_letters(CLI::App& app, CommandLine& line) {
  auto& control = line.add_own_flags<CommandFlags>();
  CLI::App* group = app.add_subcommand(
      "dead-letters", "list, retry or discard the events that could not be published");
  group->require_subcommand(1);
  LetterFlags& flags = control.letters;
  const auto add = [&](const char* name, const char* help) {
    CLI::App* added =
        add_control(*group, line, control, name, help, std::string("dead-letters.") + name);
    add_timeout(*added, control);
    return added;
  };
  add_filters(*add("list", "list dead letters, without their payloads"), control);
  CLI::App* show = add("show", "show a dead letter with its headers and payload");
  add_numbers_and_ids(*show, flags);
  show->add_flag("--full", flags.full, "do not shorten long values (--json never does)");
  // --set takes all the words after it, so in "show --set a=b 2" it has taken the number.
  show->parse_complete_callback([&flags, &sets = line.flags.sets] {
    if (sets.size() > 1 && sets.back().find('=') == std::string::npos) {
      flags.numbers.push_back(sets.back());
      sets.pop_back();
    }
  });
  CLI::App* retry = add("retry", "send dead letters again, oldest first");
  CLI::App* discard = add("discard", "delete refused events permanently, without sending them");
  for (CLI::App* command : {retry, discard}) {
    add_filters(*command, control);
    command->add_flag("--all", flags.all, "all dead letters of the pipeline");
  }
  discard->add_flag("--yes", flags.yes, "on a terminal, do not ask before --all or a filter");
  discard->add_flag("--accept-loss", flags.accept_loss,
                    "with --key, also delete the events that only wait behind a refused one");
  retry->add_option("--topic", flags.topic,
                    "send them to this topic instead (not possible for reason unroutable)");
  retry->add_flag("--ahead", flags.ahead,
                  "send only these, such as a correction, and keep their key parked");
  CLI::App* release = add("release", "retry all dead letters of a parked key, and unblock the key");
  release->add_option("KEY,--key", flags.key, "the parked key")->required()->expected(1);
  add_control(*group, line, control, "cancel", "stop the retry or discard that is running",
              "dead-letters.cancel");
  for (CLI::App* command : {retry, discard, release}) {
    command->add_flag("--dry-run", flags.dry_run, "only list the selected dead letters");
  }
  add_letter_examples(*group, line);
  for (CLI::App* command : {retry, release}) {
    command->footer(
        "Exit code 65: an event failed again, and remains a dead letter. After a timeout or\n"
        "Ctrl-C the relay continues the retry in the background, until dead-letters cancel.\n");
  }
}

}  // namespace outrider
