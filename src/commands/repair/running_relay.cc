#include "commands/repair/running_relay.h"

#include <optional>

#include "base/parse_number.h"
#include "commands/shared/database/admin_session.h"
#include "commands/shared/relay/control_client.h"
#include "commands/shared/terminal/shown_text.h"
#include "service/admin/gap_words.h"
#include "service/daemon/exit_note.h"

namespace outrider {
namespace {

constexpr std::chrono::milliseconds kStatusPollInterval{200};
/// Another instance of a service holds the slot briefly whenever it tries its pipeline again.
constexpr std::chrono::seconds kOtherInstancePatience{10};

SearchReport search_report_of(const JsonDom& json) {
  SearchReport search{json["compared"].as_uint64().value_or(0), json["at_server"].is_true()};
  for (const JsonDom& span : json["missing"].elements()) {
    add_span(search.missing[span["table"].text()],
             {parse_number(span["first"].text()).value_or(kUndated),
              parse_number(span["last"].text()).value_or(kEndOfTime)});
  }
  return search;
}

RepublishProgress republish_progress_of(const JsonDom& json) {
  RepublishProgress progress;
  progress.matched = json["matched"].as_uint64();
  progress.sent = json["sent"].as_uint64().value_or(0);
  progress.delivered = json["delivered"].as_uint64().value_or(0);
  progress.refused = json["refused"].as_uint64().value_or(0);
  progress.held = json["held"].as_uint64().value_or(0);
  progress.parked = json["parked"].as_uint64().value_or(0);
  if (json.has("search")) progress.search = search_report_of(json["search"]);
  if (json.has("waiting")) progress.waiting = transient(shown_text(json["waiting"].text()));
  return progress;
}

}  // namespace

Result<> RunningRelay::read_status() {
  status_ = JsonDom();
  if (socket_.empty()) return {};
  OUTRIDER_TRY(const std::optional<JsonDom> process, relay_status(socket_));
  for (const JsonDom& each : process.value_or(JsonDom())["pipelines"].elements()) {
    if (each["name"].text() == pipeline_.name && each["slot"].text() == pipeline_.source.slot) {
      status_ = each;
    }
  }
  return {};
}

Result<RunningRelay::Presence> RunningRelay::await_presence() {
  std::string published;
  for (MonoTime progress_at = activity_.now().mono;;) {
    OUTRIDER_TRY(read_status());
    if (!status_.has("name")) return Presence::absent;
    if (status_["failed"].is_true() && status_["phase"].text() == "stopped")
      return Presence::failed;
    const bool is_patient = capabilities_of(pipeline_.sink()).only_in_service &&
                            activity_.now().mono - progress_at < kOtherInstancePatience;
    if (const std::string active = status_["active_relay"].text(); !active.empty() && !is_patient) {
      return fail(ErrorKind::fatal, "the relay at this control socket is a standby",
                  "run the command beside the relay that holds the slot: " + shown_text(active));
    }
    if (status_["ready"].is_true() && status_["role"].text() == "active" &&
        !status_["recovery"]["running"].is_true()) {
      return Presence::streaming;
    }
    const std::string count = status_["counters"]["events_published"].text();
    if (std::exchange(published, count) != count) progress_at = activity_.now().mono;
    if (status_["paused_by_operator"].is_true() || activity_.now().mono - progress_at >= timeout_) {
      return fail(repair_stalled(shown_text(status_["reason"].text())));
    }
    OUTRIDER_TRY(rest_for(activity_, kStatusPollInterval));
  }
}

Result<> RunningRelay::restart() {
  OUTRIDER_TRY(query_relay(socket_, "restart", {{"pipeline", {pipeline_.name}}}, MonoTime::max()));
  OUTRIDER_TRY(await_stream());
  return {};
}

void RunningRelay::forget_exit() const {
  if (!socket_.empty()) drop_from_exit_note(socket_, pipeline_.name);
}

Result<> RunningRelay::await_decision(const std::vector<Gap>& gaps, Gap::Decision decision) {
  if (gaps.empty()) return {};
  ControlArguments arguments = {{"pipeline", {pipeline_.name}},
                                {"decision", {to_string(decision)}}};
  for (const Gap& gap : gaps) arguments["number"].push_back(std::to_string(gap.number));
  OUTRIDER_TRY(query_relay(socket_, "repair.ask", arguments, MonoTime::max()));
  return {};
}

Result<SlotHolder::State> RunningRelay::await_stream() {
  OUTRIDER_TRY(const Presence presence, await_presence());
  if (presence != Presence::streaming) {
    const std::string why = shown_text(status_["stop_error"]["message"].text());
    return fail(
        ErrorKind::fatal,
        "the relay has stopped during the repair" + (why.empty() ? "" : ": " + why),
        "run the command again; to see why it stopped, run: " + advice_.to_relay({"status"}));
  }
  State state{status_["receipts"].is_true(), sends_missed_rows(pipeline_), {}};
  for (const JsonDom& gap : status_["gaps"].elements()) {
    state.gaps.push_back(gap_from_status(gap, activity_.now().wall));
  }
  return state;
}

Result<RepublishProgress> RunningRelay::republish_missing(const MissingRows& rows) {
  ControlArguments arguments = {{"pipeline", {pipeline_.name}}, {"are_missed", {"true"}}};
  if (!rows.ignores_receipts) {
    arguments["missing"] = {"true"};
    arguments["audit_age_max_ms"] = {std::to_string(age_of(made_at_, activity_).count())};
  }
  if (rows.only_counts) arguments["dry_run"] = {"true"};
  if (!rows.table.empty()) arguments["table"] = {rows.table};
  if (!rows.where.empty()) arguments["where"] = {rows.where};
  // The wait for the answer is outside the loop, which would keep Ctrl-C to itself.
  unblock_signals();
  RepublishWatch watch(activity_, timeout_);
  const auto check = [&](const JsonDom& json) -> Result<> {
    OUTRIDER_TRY(watch.check(republish_progress_of(json)));
    return activity_.wait(MonoTime{});  // It only shows the progress.
  };
  OUTRIDER_TRY(const RelayReply reply,
               query_relay(socket_, "republish", arguments, MonoTime::max(), 0, check));
  return republish_progress_of(reply.result);
}

}  // namespace outrider
