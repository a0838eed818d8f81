#include "commands/trace/tail_command.h"

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include <cstdio>
#include <utility>

#include "base/exit_code.h"
#include "commands/shared/terminal/report_error.h"
#include "commands/trace/answer_text.h"
#include "core/route/outbox_layout.h"

namespace outrider::trace {
namespace {

/// The pause between polls. With the cap on events per reply, it bounds the load on the relay.
constexpr int kTailPauseMs = 100;

/// Flushes standard output and sleeps until the next poll. Returns false if the output is closed.
bool pause_while_read() {
  pollfd output{STDOUT_FILENO, 0, 0};
  return std::fflush(stdout) == 0 && poll(&output, 1, kTailPauseMs) <= 0;
}

void print_events(const JsonDom& page, bool json) {
  std::string text;
  if (const std::uint64_t missed = page["missed"].as_uint64().value_or(0); missed > 0) {
    text = json ? fmt::format("{{\"missed\":{}}}\n", missed)
                : fmt::format("({} events passed too quickly to be shown or filtered)\n", missed);
  }
  for (const JsonDom& event : page["events"].elements()) {
    text += (json ? answer_json : answer_line)(EventAnswer::from(event));
  }
  std::fputs(text.c_str(), stdout);
}

}  // namespace

int run_tail(const LoadRequest& request, const CommandFlags& control, const TailFlags& flags) {
  const Result<std::string> socket = control_socket_path(request, control);
  if (!socket) return report_error(socket.error());
  ControlArguments arguments = flags.filters;
  // The relay compares table names as strings, so add the canonical quoted form of each name to the
  // table filter.
  for (const std::string& typed : std::vector(arguments["table"])) {
    const Result<QualifiedName> name = parse_table_name(typed);
    if (name) arguments["table"].push_back(quote_table_name(*name));
  }
  std::erase_if(arguments, [](const auto& filter) { return filter.second.empty(); });
  if (!control.pipeline.empty()) arguments["pipeline"] = {control.pipeline};
  arguments["last"] = {std::to_string(flags.last)};
  std::string process;
  bool away = false;
  do {
    const Result<RelayReply> reply = query_relay(*socket, "tail", arguments);
    if (!reply && process.empty()) return report_error(reply.error());
    if (!std::exchange(away, !reply) && !reply) {
      std::fprintf(stderr, "outrider: %s; trying again until interrupted\n",
                   reply.error().message.c_str());
    }
    if (!reply) continue;
    const std::string before = std::exchange(process, reply->result["process"].text());
    if (!before.empty() && before != process) {
      std::fputs("outrider: the relay has restarted; its last events may not be shown\n", stderr);
      arguments["after"] = {"0"};
      continue;
    }
    print_events(reply->result, control.json);
    arguments["after"] = {reply->result["cursor"].text()};
  } while (!flags.no_follow && pause_while_read());
  return kExitOk;
}

}  // namespace outrider::trace
