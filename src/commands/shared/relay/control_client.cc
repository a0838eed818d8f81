#include "commands/shared/relay/control_client.h"

#include "base/loop/shown_wait.h"
#include "commands/shared/relay/relay_connection.h"
#include "commands/shared/terminal/shown_text.h"
#include "formats/debezium/connector_import.h"
#include "service/control/automatic_socket.h"
#include "service/daemon/exit_note.h"

namespace outrider {
namespace {

constexpr char kWaitingForRelay[] = "waiting for the relay";

}  // namespace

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
                "remove the empty control.socket and restart the relay, or name its socket with "
                "--socket");
  }
  if (!automatic) return loaded.config.control.socket;
  Result<std::string> found =
      find_automatic_socket(config_file_of(request).value_or(""), has_exit_note);
  // The part of the file that could not be read may name another socket.
  if (!found && found.error().kind == ErrorKind::fatal && report.problem_count > 0) {
    return fail(problems_error(report.problems, report.problem_count));
  }
  return found;
}

Result<RelayReply> query_relay(const std::string& socket, std::string_view command,
                               const ControlArguments& arguments, MonoTime deadline,
                               std::size_t rows_max,
                               const std::function<Result<>(const JsonDom&)>& on_progress) {
  OUTRIDER_TRY(RelayConnection line, RelayConnection::ask(socket, command, arguments));
  std::optional<ShownWait> shown;
  if (!on_progress) shown.emplace(kWaitingForRelay);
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

Result<std::optional<JsonDom>> relay_status(const std::string& socket) {
  Result<RelayConnection> line = RelayConnection::ask(socket, "status", {});
  if (!line && line.error().kind == ErrorKind::configuration) return fail(line.error());
  if (!line) return std::optional<JsonDom>();
  const ShownWait shown(kWaitingForRelay);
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

}  // namespace outrider
