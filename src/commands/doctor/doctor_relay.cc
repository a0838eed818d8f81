// Check 5: what the running relay says about the pipeline. Only the relay knows the topics that
// rows are really routed to, and which event holds up the others.
#include <poll.h>

#include <array>
#include <chrono>

#include "commands/doctor/doctor_input.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "commands/shared/relay/control_client.h"
#include "service/control/automatic_socket.h"
#include "service/daemon/exit_note.h"

namespace outrider {
namespace {

/// How long doctor waits for a relay that is starting, reconnecting or creating a topic.
constexpr std::chrono::seconds kRelaySettleTime{5};
constexpr int kRelayAskAgainMs = 200;

std::optional<JsonDom> pipeline_named(const JsonDom& status, const std::string& name) {
  for (const JsonDom& pipeline : status["pipelines"].elements()) {
    if (pipeline["name"].text() == name) return pipeline;
  }
  return std::nullopt;
}

RelayFacts ask_relay_once(const std::string& socket, const std::string& name) {
  RelayFacts facts;
  const Result<std::optional<JsonDom>> status = relay_status(socket);
  if (!status) {
    facts.error = status.error();
    return facts;
  }
  facts.running = status->has_value();
  const std::optional<JsonDom> told = facts.running ? *status : read_exit_note(socket);
  if (told) facts.pipeline = pipeline_named(*told, name);
  return facts;
}

bool may_settle(const RelayFacts& facts) {
  const JsonDom fault = facts.pipeline.value_or(JsonDom())["fault"];
  return fault["state"].text() == "not_ready" &&
         std::chrono::seconds(fault["seconds"].as_uint64().value_or(0)) < kRelaySettleTime;
}

Outcome running_relay(const DoctorInput& in) {
  const RelayFacts& relay = in.relay;
  if (in.control_socket.empty()) return skipped("not asked: control.socket is empty (check 2)");
  if (relay.error) {
    // A relay that refuses doctor's control connection may still be healthy, so that is only a
    // warning. A relay that never replies fails the check.
    return {relay.error->kind == ErrorKind::fatal ? Verdict::fail : Verdict::warn,
            relay.error->message,
            {FixKind::none, "", relay.error->hint}};
  }
  if (!relay.pipeline) {
    return skipped(relay.running ? "the running relay does not have this pipeline"
                                 : "no relay is running at control.socket");
  }
  const JsonDom& pipeline = *relay.pipeline;
  std::string message = shown_text(pipeline["message"].text());
  const JsonDom fault = pipeline["fault"];
  // Those checks tell of the incident as it is now, so it is told once.
  if (fault["state"].text() == "gaps") {
    message = message.substr(0, message.find(": ")) + " (check 110)";
  } else if (fault["slot_lost"].is_true() && tells_of_incident(in)) {
    message = message.substr(0, message.find(": ")) + ", because of its slot (see below)";
  }
  // If the relay exited with an error, only warn: doctor's other checks show whether it persists.
  if (!relay.running) return {Verdict::warn, "no relay is running; the last one said: " + message};
  if (!pipeline["ready"].is_true()) return {Verdict::fail, message};
  return {pipeline["fault"].has("state") ? Verdict::warn : Verdict::pass, message};
}

constexpr std::array kRelayRows = {CheckRow{kRelayCheck, "Relay", "running relay", running_relay}};

}  // namespace

void read_relay(DoctorInput& input, const std::string& config_file) {
  if (input.control_socket.empty()) return;
  const Result<std::string> socket = input.control_socket == kAutomaticSocket
                                         ? find_automatic_socket(config_file, has_exit_note)
                                         : input.control_socket;
  if (!socket) {
    if (socket.error().kind == ErrorKind::configuration) {
      input.relay.error = socket.error();
      input.relay.error->hint.insert(0, "run outrider status, and ");
    }
    return;
  }
  const auto end = std::chrono::steady_clock::now() + kRelaySettleTime;
  while (true) {
    input.relay = ask_relay_once(*socket, input.pipeline.name);
    if (!may_settle(input.relay) || std::chrono::steady_clock::now() >= end) return;
    (void)poll(nullptr, 0, kRelayAskAgainMs);
  }
}

std::span<const CheckRow> relay_checks() { return kRelayRows; }

}  // namespace outrider
