#include "commands/control/control_command.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "base/exit_code.h"
#include "base/loop/shown_wait.h"
#include "base/text.h"
#include "commands/control/control_text.h"
#include "commands/control/status_text.h"
#include "commands/control/status_without_relay.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/relay/relay_connection.h"
#include "commands/shared/terminal/report_error.h"
#include "config/time_argument.h"
#include "core/model/dead_letter.h"
#include "service/admin/control_commands.h"
#include "service/admin/gap_commands.h"
#include "service/admin/republish_job.h"
#include "service/daemon/exit_note.h"

namespace outrider {
namespace {

constexpr int kWatchMs = 1'000;

/// If no relay answers `status`, its last words or else the records tell how things stand.
Result<RelayConnection> ask_or_explain(const LoadRequest& request, const Result<std::string>& path,
                                       const AdvisedCommands& advice, const CommandFlags& flags,
                                       const ControlArguments& arguments) {
  Result<RelayConnection> line =
      path ? RelayConnection::ask(*path, flags.command, arguments) : fail(path.error());
  if (line || flags.command != "status") return line;
  std::string text;
  if (const std::optional<JsonDom> note = path ? read_exit_note(*path) : std::nullopt) {
    text = exit_note_text(*note, advice);
    line.error().hint = "the relay has exited on an error, and was not started again";
  } else if (line.error().kind == ErrorKind::fatal && !flags.watch) {
    text = status_without_relay(request, flags.pipeline, advice);
  }
  std::fputs(text.c_str(), flags.json ? stderr : stdout);
  std::fflush(stdout);
  return line;
}

/// Asks a person before a discard by --all or a filter, and again if more have come meanwhile.
Result<> confirm_discard(const std::string& path, const CommandFlags& flags,
                         ControlArguments arguments) {
  const LetterFlags& letters = flags.letters;
  if (flags.command != "dead-letters.discard" || letters.yes || letters.dry_run ||
      !letters.numbers.empty() || !letters.ids.empty() || isatty(STDIN_FILENO) == 0 ||
      isatty(STDERR_FILENO) == 0) {
    return {};
  }
  arguments["dry_run"] = {"true"};
  for (std::uint64_t agreed_to = 0;;) {
    const MonoTime deadline = SystemClock().now().mono + kSilenceMax;
    OUTRIDER_TRY(const RelayReply reply, query_relay(path, flags.command, arguments, deadline, 0));
    const std::uint64_t count = reply.result["matched"].as_uint64().value_or(0);
    if (count <= std::exchange(agreed_to, count)) return {};
    std::fprintf(stderr, "This deletes %s dead letter%s. Each may be its event's only copy.\n",
                 std::to_string(count).c_str(), count == 1 ? "" : "s");
    if (!agreed(stderr)) {
      return fail(ErrorKind::configuration, "nothing was discarded",
                  "--dry-run lists them, and --yes skips the question");
    }
  }
}

Result<int> converse(const LoadRequest& request, const AdvisedCommands& advice,
                     const CommandFlags& flags) {
  OUTRIDER_TRY(const ControlArguments arguments, control_arguments(flags));
  const Result<std::string> path = control_socket_path(request, flags);
  if (path) OUTRIDER_TRY(confirm_discard(*path, flags, arguments));
  OUTRIDER_TRY(RelayConnection line, ask_or_explain(request, path, advice, flags, arguments));
  ControlText text(flags, advice);
  // From its first line on, the relay tells its progress itself.
  std::optional<ShownWait> shown(std::in_place, "waiting for the relay");
  while (true) {
    OUTRIDER_TRY(const std::optional<std::string> answer, line.next());
    shown.reset();
    if (!answer) {
      return fail(ErrorKind::fatal, "the relay ended the connection before the command was done",
                  "see the relay's log, and try again");
    }
    OUTRIDER_TRY(const std::optional<int> code, text.show(*answer));
    if (code) {
      return *code;
    }
  }
}

void put(ControlArguments& arguments, const char* name, const std::string& value) {
  if (!value.empty()) {
    arguments[name] = {value};
  }
}

void put(ControlArguments& arguments, const char* name, const std::vector<std::string>& values) {
  if (!values.empty()) arguments[name] = values;
}

Result<> put_time_range(ControlArguments& arguments, const CommandFlags& flags) {
  const WallTime now = SystemClock().now().wall;
  std::optional<WallTime> start;
  for (const auto& [name, text] :
       {std::pair("since", flags.since), std::pair("until", flags.until)}) {
    if (text.empty()) continue;
    const Result<WallTime> time = parse_time(text, now);
    if (time && std::exchange(start, *time) >= *time) {
      return fail(ErrorKind::configuration, "--since is not before --until",
                  "give the start of the range in --since and its end in --until");
    }
    if (flags.command == "republish") {
      // PostgreSQL reads the other forms itself, as values of the column's type.
      const bool is_own_form = time && (text.starts_with('@') || parse_duration(text));
      put(arguments, name, is_own_form ? sql_time_text(*time) : text);
      continue;
    }
    if (!time) return fail(time.error());
    const auto ms = std::chrono::floor<std::chrono::milliseconds>(time->time_since_epoch());
    arguments[std::string(name) + "_ms"] = {
        std::to_string(std::clamp<std::int64_t>(ms.count(), 1, kFilterTimeMsMax))};
  }
  return {};
}

/// What the relay would refuse as well, but as a fault of the command line.
Result<> check_flags(const CommandFlags& flags) {
  OUTRIDER_TRY(const ControlArguments arguments, control_arguments(flags));
  if (const std::optional<LetterCommand> command = letter_command_of(flags.command)) {
    OUTRIDER_TRY(letter_order_of(*command, arguments));
  }
  if (flags.command == "republish") {
    OUTRIDER_TRY(republish_order_of(arguments));
  }
  if (flags.command == "gaps.accept") {
    OUTRIDER_TRY(gap_numbers_of(arguments));
  }
  if (flags.command == "log-level") {
    OUTRIDER_TRY(log_level_of(arguments));
  }
  return {};
}

/// Until interrupted. A relay that goes away after it has answered once is waited for: it may be
/// on its way back.
int watch(const LoadRequest& request, const AdvisedCommands& advice, const CommandFlags& flags) {
  const bool screen = isatty(STDOUT_FILENO) == 1 && !flags.json;
  bool answered = false;
  while (true) {
    // Home and clear: each answer takes the place of the one before.
    std::fputs(screen ? "\x1b[H\x1b[2J" : "", stdout);
    const Result<int> code = converse(request, advice, flags);
    if (!code && !answered) {
      return report_error(code.error());
    }
    if (!code) {
      (void)report_error(code.error());
    }
    answered = true;
    std::fputs(screen || flags.json ? "" : "\n", stdout);
    if (std::fflush(stdout) != 0) {
      return kExitOk;  // Whoever read it has gone.
    }
    (void)poll(nullptr, 0, kWatchMs);
  }
}

}  // namespace

std::optional<std::int64_t> parse_age(std::string_view text) {
  const std::int64_t ms = parse_duration(text).value_or(std::chrono::milliseconds(0)).count();
  return ms > 0 && ms % 1'000 == 0 ? std::optional(ms / 1'000) : std::nullopt;
}

std::string letter_reasons() {
  return join(kDeadLetterReasons, ", ", [](const auto& reason) { return reason.second; });
}

Result<ControlArguments> control_arguments(const CommandFlags& flags) {
  const LetterFlags& letters = flags.letters;
  ControlArguments arguments;
  put(arguments, "pipeline", flags.pipeline);
  put(arguments, "level", flags.level);
  put(arguments, "restart", flags.restart);
  put(arguments, "where", flags.republish.where);
  OUTRIDER_TRY(put_time_range(arguments, flags));
  put(arguments, "time_column", flags.republish.time_column);
  put(arguments, "table", flags.republish.table);
  put(arguments, "id", flags.republish.ids);
  put(arguments, "missing", flags.republish.missing ? "true" : "");
  put(arguments, "type", letters.type);
  put(arguments, "aggregate_id", letters.aggregate_id);
  put(arguments, "key", letters.key);
  put(arguments, "topic", letters.topic);
  put(arguments, "for_topic", letters.for_topic);
  put(arguments, "all", letters.all ? "true" : "");
  put(arguments, "dry_run", letters.dry_run ? "true" : "");
  put(arguments, "ahead", letters.ahead ? "true" : "");
  put(arguments, "accept_loss", letters.accept_loss ? "true" : "");
  put(arguments, "keep", flags.keep ? "true" : "");
  if (!letters.reason.empty() && !parse_dead_letter_reason(letters.reason)) {
    return fail(ErrorKind::configuration, "\"" + letters.reason + "\" is not a reason",
                "--reason takes one of: " + letter_reasons());
  }
  put(arguments, "reason", letters.reason);
  if (!letters.older_than.empty()) {
    const std::optional<std::int64_t> age = parse_age(letters.older_than);
    if (!age) {
      return fail(ErrorKind::configuration, "\"" + letters.older_than + "\" is not a duration",
                  "write a whole number and s, m, h or d, for example --older-than 10m");
    }
    arguments["older_than_s"] = {std::to_string(*age)};
  }
  for (const std::string& number : letters.numbers) {
    if (flags.command != "gaps.accept" && !std::ranges::all_of(number, is_digit)) {
      // The word is repeated only if it cannot be part of a connection string.
      const std::string id = is_alnum_or(number, "-_") ? number : "ID";
      return fail(ErrorKind::configuration, "a dead letter's number has digits only",
                  "for an event id write: outrider " + replace_all(flags.command, ".", " ") +
                      " --id " + id);
    }
  }
  put(arguments, "number", letters.numbers);
  put(arguments, "id", letters.ids);
  return arguments;
}

int control_command(const LoadRequest& request, GivenFlags given, const CommandFlags& flags) {
  if (const Result<> checked = check_flags(flags); !checked) {
    (void)report_error(checked.error());
    return kExitUsage;
  }
  given.socket = flags.socket;
  const AdvisedCommands advice(std::move(given), flags.pipeline);
  if (flags.watch) {
    return watch(request, advice, flags);
  }
  Result<int> code = converse(request, advice, flags);
  if (code) return *code;
  code.error().hint = advice.complete(code.error().hint);
  return report_error(code.error());
}

}  // namespace outrider
