#include "commands/repair/service_relay.h"

#include <string>
#include <utility>

#include "commands/shared/relay/control_client.h"
#include "commands/shared/terminal/shown_text.h"
#include "service/admin/repair_commands.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kReturnPollInterval{100};

}  // namespace

Result<> ServiceRelay::hold() {
  OUTRIDER_TRY(RelayConnection line, RelayConnection::ask(service_.socket(), "repair.hold",
                                                          {{"pipeline", {config_.name}}}));
  while (true) {
    OUTRIDER_TRY(const std::optional<std::string> text, line.next());
    const JsonDom answer = JsonDom::parse(text.value_or("")).value_or(JsonDom());
    if (answer["progress"]["held"].is_true()) break;
    if (answer.has("progress")) continue;
    if (!answer.has("error")) return fail(repair_stalled("the service has ended"));
    return fail(ErrorKind::fatal, shown_text(answer["error"]["message"].text()),
                shown_text(answer["error"]["hint"].text()));
  }
  hold_.emplace(std::move(line));
  return {};
}

Result<> ServiceRelay::catch_up() {
  ControlArguments arguments = repair_arguments(terms_);
  arguments["pipeline"] = {config_.name};
  OUTRIDER_TRY(query_relay(service_.socket(), "repair.start", arguments, MonoTime::max()));
  OUTRIDER_TRY(await_stream());
  return {};
}

// The next command must not meet the pipeline between its two runs.
Result<> ServiceRelay::stop() {
  hold_.reset();
  for (const MonoTime end = activity_.now().mono + timeout_; activity_.now().mono < end;) {
    OUTRIDER_TRY(service_.read_status());
    const JsonDom& status = service_.status();
    if (!status["under_repair"].is_true() && !status["restarting"].is_true()) return {};
    OUTRIDER_TRY(rest_for(activity_, kReturnPollInterval));
  }
  return fail(repair_stalled("the service has not returned to its usual settings"));
}

std::uint64_t ServiceRelay::recovered_rows() const {
  return service_.status()["recovery"]["all_rows"].as_uint64().value_or(0);
}

std::uint64_t ServiceRelay::dead_letters() const {
  return service_.status()["counters"]["dead_letters"].as_uint64().value_or(0);
}

Result<SlotHolder::State> ServiceRelay::await_stream() {
  OUTRIDER_TRY(State state, service_.await_stream());
  state.recovers = sends_missed_rows(RepairStarts(config_, terms_).config());
  return state;
}

}  // namespace outrider
