#include "commands/shared/relay/control_client.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <utility>

#include "base/exit_code.h"
#include "base/text.h"
#include "base/unique_fd.h"
#include "commands/check_config/check_config.h"
#include "commands/control/control_text.h"
#include "commands/control/status_text.h"
#include "commands/shared/database/admin_session.h"
#include "config/time_argument.h"
#include "core/model/dead_letter.h"
#include "formats/debezium/connector_import.h"
#include "service/admin/control_commands.h"
#include "service/admin/gap_commands.h"
#include "service/admin/republish_job.h"
#include "service/control/automatic_socket.h"
#include "service/control/control_server.h"
#include "service/daemon/exit_note.h"

namespace outrider {
namespace {

constexpr int kWatchMs = 1'000;
constexpr int kSilenceMs = std::chrono::milliseconds(kSilenceMax).count();

tl::unexpected<Error> no_relay(const std::string& path, int error) {
  const std::string message = "no relay answers at \"" + path + "\": " + std::strerror(error);
  switch (error) {
    case ENOENT:
    case ECONNREFUSED:
      return fail(ErrorKind::fatal, message,
                  "check that the relay runs with control.socket set to this path");
    case EACCES:
    case EPERM:
      return fail(ErrorKind::configuration, message, "run the command as the relay's user or root");
    default:
      return fail(ErrorKind::fatal, message, "check that the path is the relay's control.socket");
  }
}

/// One connection to a relay.
class Line {
 public:
  explicit Line(int fd) : fd_(fd) {}

  /// Connects, and sends the request.
  static Result<Line> ask(const std::string& path, std::string_view command,
                          const ControlArguments& arguments) {
    if (path.empty() || path.size() > kControlPathBytesMax) {
      return no_relay(path, ENAMETOOLONG);
    }
    Line line(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    if (line.fd_.get() < 0 || ::connect(line.fd_.get(), reinterpret_cast<const sockaddr*>(&address),
                                        sizeof(address)) != 0) {
      return no_relay(path, errno);
    }
    line.send_all(control_request_line(command, arguments) + "\n");
    return line;
  }

  /// A relay that does not want the request answers before it has read it all: no error here.
  void send_all(const std::string& text) const {
    for (std::size_t sent = 0; sent < text.size();) {
      const ssize_t count = send(fd_.get(), text.data() + sent, text.size() - sent, MSG_NOSIGNAL);
      if (count < 0 && errno != EINTR) {
        return;
      }
      sent += count > 0 ? static_cast<std::size_t>(count) : 0;
    }
  }

  /// The next line; nothing at the end.
  Result<std::optional<std::string>> next() {
    std::size_t looked = 0;
    while (true) {
      const std::size_t end = buffer_.find('\n', looked);
      if (end != std::string::npos) {
        std::string line = buffer_.substr(0, end);
        buffer_.erase(0, end + 1);
        return std::optional<std::string>(std::move(line));
      }
      looked = buffer_.size();
      OUTRIDER_TRY(const bool more, read_more());
      if (!more) {
        return std::optional<std::string>();
      }
    }
  }

 private:
  Result<bool> read_more() {
    pollfd wanted{fd_.get(), POLLIN, 0};
    int ready = 0;
    do {
      ready = poll(&wanted, 1, kSilenceMs);
    } while (ready < 0 && errno == EINTR);
    if (ready == 0) {
      return fail(ErrorKind::fatal,
                  "the relay has not answered for " + std::to_string(kSilenceMax.count()) + " s",
                  "see its log and /livez; the command may still have been carried out");
    }
    std::array<char, 65536> bytes;
    const ssize_t count = recv(fd_.get(), bytes.data(), bytes.size(), 0);
    if (count > 0) {
      buffer_.append(bytes.data(), static_cast<std::size_t>(count));
    }
    return count > 0 || (count < 0 && errno == EINTR);
  }

  UniqueFd fd_;
  std::string buffer_;
};

Result<Line> ask_or_explain(const std::string& path, const CommandFlags& flags,
                            const ControlArguments& arguments) {
  Result<Line> line = Line::ask(path, flags.command, arguments);
  if (line || flags.command != "status") return line;
  if (const std::optional<JsonDom> note = read_exit_note(path)) {
    std::fputs(exit_note_text(*note).c_str(), flags.json ? stderr : stdout);
    std::fflush(stdout);
    line.error().hint = "the relay has exited on an error, and was not started again";
  }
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

Result<int> converse(const LoadRequest& request, const CommandFlags& flags) {
  OUTRIDER_TRY(const ControlArguments arguments, control_arguments(flags));
  OUTRIDER_TRY(const std::string path, control_socket_path(request, flags));
  OUTRIDER_TRY(confirm_discard(path, flags, arguments));
  OUTRIDER_TRY(Line line, ask_or_explain(path, flags, arguments));
  const char* file_option = request.translate ? "--debezium " : "-c ";
  ControlText text(flags, request.path ? file_option + shell_word(*request.path) : "");
  while (true) {
    OUTRIDER_TRY(const std::optional<std::string> answer, line.next());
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

constexpr std::array<DeadLetterReason, 8> kReasons = {
    DeadLetterReason::unroutable,     DeadLetterReason::undecodable,
    DeadLetterReason::too_large,      DeadLetterReason::bad_timestamp,
    DeadLetterReason::refused,        DeadLetterReason::topic_missing,
    DeadLetterReason::not_authorised, DeadLetterReason::key_parked,
};

}  // namespace

std::optional<std::int64_t> parse_age(std::string_view text) {
  const std::int64_t ms = parse_duration(text).value_or(std::chrono::milliseconds(0)).count();
  return ms > 0 && ms % 1'000 == 0 ? std::optional(ms / 1'000) : std::nullopt;
}

Result<std::string> control_socket_path(const LoadRequest& request, const CommandFlags& flags) {
  if (!flags.socket.empty()) {
    return flags.socket;
  }
  LoadRequest lenient = request;
  lenient.complete = false;
  // A connector's keys say nothing about the socket, and importing them would need the database.
  if (lenient.translate) {
    lenient.translate = [](const std::string&) { return Result<std::string>(kImportedHead); };
  }
  OUTRIDER_TRY(const ConfigReport report, report_config(lenient));
  const LoadedConfig& loaded = report.loaded;
  // The relay judges the file for a reload, and questions must work while it is being edited.
  const bool relay_judges = flags.command == "status" || flags.command == "reload" ||
                            flags.command == "trace" || flags.command == "tail" ||
                            lenient.translate;
  const bool automatic = loaded.config.control.socket == kAutomaticSocket;
  const bool names_socket = automatic || loaded.config.control.socket.starts_with('/');
  if (report.problem_count > 0 && !(relay_judges && names_socket)) {
    return fail(problems_error(report.problems, report.problem_count));
  }
  if (loaded.config.control.socket.empty()) {
    return fail(ErrorKind::configuration, "no control socket is configured",
                "name the relay's file with -c or --debezium, or its socket with --socket; if the "
                "file has no control.socket, set it to auto and restart the relay");
  }
  if (automatic) {
    return find_automatic_socket(config_file_of(request).value_or(""), has_exit_note);
  }
  return loaded.config.control.socket;
}

Result<RelayReply> query_relay(const std::string& socket, std::string_view command,
                               const ControlArguments& arguments, MonoTime deadline,
                               std::size_t rows_max,
                               const std::function<Result<>(const JsonDom&)>& on_progress) {
  OUTRIDER_TRY(Line line, Line::ask(socket, command, arguments));
  RelayReply reply;
  while (true) {
    OUTRIDER_TRY(const std::optional<std::string> text, line.next());
    if (!text) break;
    const JsonDom answer = JsonDom::parse(*text).value_or(JsonDom());
    if (const JsonDom error = answer["error"]; answer.has("error")) {
      const bool usage = error["kind"].text() == to_string(ErrorKind::configuration);
      return fail(usage ? ErrorKind::configuration : ErrorKind::fatal,
                  shown_text(error["message"].text()), shown_text(error["hint"].text()));
    }
    if (answer.has("row") && rows_max > 0) reply.rows.push_back(answer["row"]);
    if (on_progress && answer.has("progress")) OUTRIDER_TRY(on_progress(answer["progress"]));
    reply.result = answer["result"];
    if (answer.has("result") || (rows_max > 0 && reply.rows.size() == rows_max)) return reply;
    if (!answer.has("row") && SystemClock().now().mono >= deadline) break;
  }
  return fail(ErrorKind::fatal, "the relay did not finish its answer",
              "see the relay's log, and try again");
}

std::string letter_reasons() {
  return join(kReasons, ", ", [](DeadLetterReason reason) { return to_string(reason); });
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

namespace {

/// Until interrupted. A relay that goes away after it has answered once is waited for: it may be
/// on its way back.
int watch(const LoadRequest& request, const CommandFlags& flags) {
  const bool screen = isatty(STDOUT_FILENO) == 1 && !flags.json;
  bool answered = false;
  while (true) {
    // Home and clear: each answer takes the place of the one before.
    std::fputs(screen ? "\x1b[H\x1b[2J" : "", stdout);
    const Result<int> code = converse(request, flags);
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

Result<std::optional<JsonDom>> relay_status(const std::string& socket) {
  Result<Line> line = Line::ask(socket, "status", {});
  if (!line && line.error().kind == ErrorKind::configuration) return fail(line.error());
  if (!line) return std::optional<JsonDom>();
  while (true) {
    OUTRIDER_TRY(const std::optional<std::string> text, line->next());
    if (!text) return std::optional<JsonDom>();  // It has just exited.
    const JsonDom answer = JsonDom::parse(*text).value_or(JsonDom());
    if (answer.has("result")) return std::optional(answer["result"]);
    if (!answer.has("progress")) {
      return fail(ErrorKind::transient,
                  "the relay gives no status: " + shown_text(answer["error"]["message"].text()),
                  shown_text(answer["error"]["hint"].text()));
    }
  }
}

int control_command(const LoadRequest& request, const CommandFlags& flags) {
  if (const Result<> checked = check_flags(flags); !checked) {
    (void)report_error(checked.error());
    return kExitUsage;
  }
  if (flags.watch) {
    return watch(request, flags);
  }
  const Result<int> code = converse(request, flags);
  return code ? *code : report_error(code.error());
}

}  // namespace outrider
