#include <string>

#include <CLI/CLI.hpp>

#include "commands/inbox/inbox_command.h"

namespace outrider {
namespace {

void add_inbox_selection(CLI::App& command, InboxFlags& flags) {
  command.add_option("--dsn", flags.dsn, "the consumer's connection string")->required();
  command.add_option("NUMBER,--number", flags.numbers, "dead-letter numbers, as list shows them");
  command.add_option("--consumer", flags.consumer, "only this consumer");
  command.add_option("--type", flags.type, "only this event type");
  command.add_option("--state", flags.state, "only this state")
      ->check(CLI::IsMember({"failed", "parked", "due"}));
}

void add_inbox_examples(CLI::App& group, CommandLine& line) {
  const auto add = [&](const std::string& name, const char* purpose, const std::string& words) {
    line.add_example(*group.get_subcommand(name), purpose,
                     "inbox " + name + words + " --dsn 'host=db.internal dbname=mail user=mailer'");
  };
  add("list", "See which events a consumer could not process, and why.", "");
  add("retry", "Try dead letter 1 again, once you have removed the cause.", " 1");
  add("retry", "Try all failed events of one type again.", " --type OrderPaid");
  add("discard", "Delete dead letter 2, whose event then never takes effect.", " 2");
  add("gaps", "See which records left Kafka before a consumer had processed them.", "");
  add("accept", "Close gap 1, once you have sent its events again.", " 1");
}

void add_inbox_gap_commands(CLI::App& group, CommandLine& line, InboxFlags& flags) {
  const auto add = [&](InboxVerb verb, const char* name, const char* help) {
    CLI::App* command = group.add_subcommand(name, help);
    command->add_option("--dsn", flags.dsn, "the consumer's connection string")->required();
    command->callback([verb, &line, &flags] { line.code = inbox_command(verb, flags); });
    return command;
  };
  add(InboxVerb::gaps, "gaps", "list the records that Kafka no longer had; exits with 3 if any")
      ->add_option("--consumer", flags.consumer, "only this consumer");
  add(InboxVerb::accept, "accept", "close gaps whose events you have sent again, or do without")
      ->add_option("NUMBER,--number", flags.numbers, "gap numbers, as gaps shows them")
      ->required();
}

}  // namespace

void add_inbox(CLI::App& app, CommandLine& line) {
  auto& flags = line.add_own_flags<InboxFlags>();
  CLI::App* group = app.add_subcommand(
      "inbox", "list, retry or discard the events that a consumer could not process");
  group->require_subcommand(1);
  const auto add = [&](InboxVerb verb, const char* name, const char* help) {
    CLI::App* command = group->add_subcommand(name, help);
    add_inbox_selection(*command, flags);
    command->callback([verb, &line, &flags] { line.code = inbox_command(verb, flags); });
    return command;
  };
  CLI::App* list =
      add(InboxVerb::list, "list", "list a consumer's dead letters, without their payloads");
  list->add_flag("--all", flags.all, "do not stop after the oldest 100");
  list->add_flag("--json", flags.json, "print a line of JSON for each letter, and all of them");
  list->footer(
      "A failed letter waits for you to retry or discard it. A due one waits for the running\n"
      "inbox, and a parked one for an earlier letter of its key. A letter whose handler is\n"
      "missing or broken is listed as failed, but follows by itself once that works.\n");
  CLI::App* retry =
      add(InboxVerb::retry, "retry", "have the running inbox hand dead letters to its handlers");
  CLI::App* discard =
      add(InboxVerb::discard, "discard", "delete dead letters permanently, without any effect");
  for (CLI::App* command : {retry, discard}) {
    command->add_flag("--all", flags.all, "all failed letters that the filters leave");
    command->add_flag("--dry-run", flags.dry_run, "only list the selected dead letters");
    command->add_flag("--json", flags.json, "print the result as JSON");
    command->footer(
        "Without numbers or --state, only failed letters are selected. Those that are parked\n"
        "behind them follow by themselves.\n");
  }
  discard->add_flag("--yes", flags.yes, "on a terminal, do not ask before --all or a filter");
  add_inbox_gap_commands(*group, line, flags);
  add_inbox_examples(*group, line);
}

}  // namespace outrider
