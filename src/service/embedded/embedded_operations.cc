// The members of EmbeddedRelay that watch and operate it. Each operation is a command of the
// control protocol, so it does just what `outrider` does.
#include <unistd.h>

#include <utility>

#include "base/exit_code.h"
#include "base/parse_number.h"
#include "config/time_argument.h"
#include "service/embedded/embedded_parts.h"
#include "service/embedded/relay_status.h"
#include "service/embedded/service_host.h"

namespace outrider {
namespace {

using QuestionKind = RelayLink::Question::Kind;

/// Kubernetes gives a probe one second by default.
constexpr std::chrono::milliseconds kWatchTimeout{500};

[[noreturn]] void throw_error(const Error& error) { throw RelayError(end_by(error)); }

Error error_in(const JsonDom& json) {
  const bool is_usage = json["kind"].text() == to_string(ErrorKind::configuration);
  return {is_usage ? ErrorKind::configuration : ErrorKind::fatal, json["message"].text(),
          json["hint"].text(), json["code"].text()};
}

Error unfinished(const RelayLink& link, const std::string& waiting) {
  if (link.is_relay_thread()) {
    return {ErrorKind::configuration, "a callback of the relay cannot wait for the relay",
            "make this call on a thread of the service", ""};
  }
  if (link.known_end()) return transient("the relay has ended", "ask another instance");
  return transient("the operation has timed out" + (waiting.empty() ? "" : ": " + waiting),
                   "nothing is lost, and it may still take effect; look before you repeat it",
                   "COMMAND_TIMEOUT");
}

ControlArguments of_named_pipeline(const std::string& pipeline) {
  if (pipeline.empty()) return {};
  return {{"pipeline", {pipeline}}};
}

ControlArguments arguments_of(const LetterSelection& which) {
  ControlArguments arguments = of_named_pipeline(which.pipeline);
  for (const std::int64_t number : which.numbers) {
    arguments["number"].push_back(std::to_string(number));
  }
  if (!which.event_ids.empty()) arguments["id"] = which.event_ids;
  if (!which.parked_key.empty()) arguments["key"] = {which.parked_key};
  if (!which.event_type.empty()) arguments["type"] = {which.event_type};
  if (which.all) arguments["all"] = {"true"};
  return arguments;
}

RelayLetter letter_in(const JsonDom& row) {
  RelayLetter letter;
  letter.number = parse_number(row["number"].text()).value_or(0);
  letter.event_id = row["event_id"].text();
  letter.event_type = row["event_type"].text();
  letter.aggregate_id = row["aggregate_id"].text();
  letter.topic = row["topic"].text();
  if (row["parked_key"].kind() == JsonKind::string) letter.parked_key = row["parked_key"].text();
  letter.reason = row["reason"].text();
  letter.code = row["code"].text();
  letter.message = row["message"].text();
  letter.attempts = row["attempts"].as_uint64().value_or(0);
  if (const Result<WallTime> time = parse_time(row["failed_at"].text(), WallTime())) {
    letter.failed_at = *time;
  }
  return letter;
}

ReloadResult reload_result_of(const JsonDom& json) {
  ReloadResult result{json["exit_code"].as_uint64() == std::uint64_t{kExitOk}, {}};
  for (const JsonDom& pipeline : json["pipelines"].elements()) {
    const std::string state = pipeline["state"].text();
    if (state != "failed" && state != "not_ready") continue;
    result.notes.push_back("pipeline " + pipeline["name"].text() + ": " +
                           pipeline["reason"].text());
  }
  for (const JsonDom& setting : json["needs_process_restart"].elements()) {
    result.notes.push_back(setting.text() + " is not applied until the service is restarted");
  }
  for (const JsonDom& warning : json["warnings"].elements()) result.notes.push_back(warning.text());
  return result;
}

}  // namespace

EmbeddedRelay::Parts::Outcome EmbeddedRelay::Parts::command(std::string name,
                                                            ControlArguments arguments) {
  ControlRequest request{.uid = getuid(),
                         .pid = getpid(),
                         .command = std::move(name),
                         .arguments = std::move(arguments)};
  const RelayLink::Reply reply =
      link->ask({QuestionKind::command, std::move(request)}, operation_timeout_);
  Outcome outcome;
  std::string waiting;
  for (const std::string& line : reply.lines) {
    const JsonDom json = JsonDom::parse(line).value_or(JsonDom());
    if (json.has("error")) throw_error(error_in(json["error"]));
    if (json.has("row")) outcome.rows.push_back(json["row"]);
    outcome.result = json["result"];
    waiting = json["progress"]["waiting"].text();
  }
  if (!reply.is_finished) throw_error(unfinished(*link, waiting));
  return outcome;
}

RelayStatus EmbeddedRelay::status() const {
  RelayLink& link = *parts_->link;
  RelayLink::Reply reply = link.ask({QuestionKind::status}, kWatchTimeout);
  if (reply.is_finished) return relay_status_of(std::move(reply.lines.front()));
  RelayStatus status;
  status.alive = !link.is_hung();
  const std::optional<RelayEnd> end = link.known_end();
  status.reason = end ? "the relay has ended: " + end->reason
                      : "the relay's thread does not answer; check that its callbacks return";
  return status;
}

std::string EmbeddedRelay::metrics() const {
  RelayLink::Reply reply = parts_->link->ask({QuestionKind::metrics}, kWatchTimeout);
  return reply.is_finished ? std::move(reply.lines.front()) : std::string();
}

void EmbeddedRelay::pause(PauseScope scope, const std::string& pipeline) {
  ControlArguments arguments = of_named_pipeline(pipeline);
  if (scope == PauseScope::all_instances) arguments["keep"] = {"true"};
  parts_->command("pause", std::move(arguments));
}

void EmbeddedRelay::resume(const std::string& pipeline) {
  parts_->command("resume", of_named_pipeline(pipeline));
}

ReloadResult EmbeddedRelay::reload() {
  return reload_result_of(parts_->command("reload", {}).result);
}

ReloadResult EmbeddedRelay::reload(std::string config_text) {
  RelayLink& link = *parts_->link;
  if (link.is_relay_thread()) throw_error(unfinished(link, ""));
  const std::lock_guard lock(parts_->reloading);
  std::optional<std::string> former = link.config_text();
  if (!former) {
    throw_error({ErrorKind::configuration, "this relay was given a file, and not config_text",
                 "change the file, and call reload() without an argument", ""});
  }
  link.set_config_text(std::move(config_text));
  try {
    return reload();
  } catch (const RelayError& error) {
    if (error.exit_code() == kExitConfiguration) link.set_config_text(std::move(*former));
    throw;
  }
}

LetterPage EmbeddedRelay::dead_letters(const LetterSelection& which, std::int64_t after,
                                       std::size_t limit) {
  ControlArguments arguments = arguments_of(which);
  arguments["limit"] = {std::to_string(limit)};
  if (after != 0) arguments["after"] = {std::to_string(after)};
  const Parts::Outcome outcome = parts_->command("dead-letters.list", std::move(arguments));
  LetterPage page{{}, parse_number(outcome.result["next"].text())};
  for (const JsonDom& row : outcome.rows) page.letters.push_back(letter_in(row));
  return page;
}

RetriedLetters EmbeddedRelay::retry_dead_letters(const LetterSelection& which) {
  const JsonDom result = parts_->command("dead-letters.retry", arguments_of(which)).result;
  const auto count = [&result](const char* name) { return result[name].as_uint64().value_or(0); };
  return {count("delivered"), count("refused"), count("skipped"), count("queued")};
}

std::uint64_t EmbeddedRelay::discard_dead_letters(const LetterSelection& which) {
  const JsonDom result = parts_->command("dead-letters.discard", arguments_of(which)).result;
  return result["discarded"].as_uint64().value_or(0);
}

}  // namespace outrider
