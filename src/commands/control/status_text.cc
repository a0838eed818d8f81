#include "commands/control/status_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "commands/control/reload_text.h"
#include "commands/shared/relay/control_client.h"
#include "commands/shared/terminal/shown_text.h"
#include "service/admin/health_words.h"

namespace outrider {
namespace {

constexpr std::size_t kTroubleBytesShown = 160;
constexpr std::size_t kGapsShown = 5;

std::string with_noun(const JsonDom& number, std::string_view noun) {
  return fmt::format("{} {}{}", number.text(), noun, number.text() == "1" ? "" : "s");
}

bool sends_snapshot(const JsonDom& pipeline) {
  return pipeline["snapshot"]["state"].text() == "reading" && pipeline["role"].text() != "standby";
}

bool recovers(const JsonDom& pipeline) {
  return pipeline["recovery"]["running"].is_true() && pipeline["role"].text() != "standby";
}

/// Whether a row reports a problem that need not make the pipeline unready.
bool needs_attention(const JsonDom& pipeline) {
  const auto is_urgent = [](const JsonDom& verdict) { return verdict["concern"].text() == "act"; };
  return std::ranges::any_of(pipeline["slot_verdicts"].elements(), is_urgent) ||
         !pipeline["table_problems"]["first"].elements().empty() ||
         !pipeline["connections"]["message"].text().empty() ||
         pipeline["stuck_event"].has("event_id");
}

/// The relay's message is its state, such as "NOT READY for 3 s", a colon, and the details.
std::pair<std::string, std::string> state_and_details(const JsonDom& pipeline) {
  const std::string message = shown_text(pipeline["message"].text());
  const std::size_t colon = message.find(": ");
  if (colon == std::string::npos) return {message, ""};
  return {message.substr(0, colon), message.substr(colon + 2)};
}

std::string state_words(const JsonDom& pipeline) {
  const std::string fault = pipeline["fault"]["state"].text();
  if (fault.empty() && pipeline["ready"].is_true()) {
    if (recovers(pipeline)) return "ready, sending missed rows";
    if (sends_snapshot(pipeline)) return "ready, sending its snapshot";
    if (pipeline["mode"].text() == "polling" && pipeline["role"].text() == "active") {
      return "ready, polling";
    }
  }
  const std::string state = state_and_details(pipeline).first;
  return fault == "paused" || fault == "stopping" ? state + ", " + fault : state;
}

/// The worst that any row says, so that the first line never promises more than the rest.
const char* outlook_words(const JsonDom& pipeline) {
  const std::string events = pipeline["fault"]["events"].text();
  if (events == "may_be_missing") return "; EVENTS MAY BE MISSING";
  if (events == "at_risk") return "; EVENTS ARE AT RISK";
  if (needs_attention(pipeline)) return "; needs attention";
  return events == "safe" && !pipeline["ready"].is_true() ? "; events are safe" : "";
}

/// Formats one short line, and then the rows that explain it.
std::string summary_rows(const JsonDom& pipeline) {
  std::string headline = fmt::format("pipeline {}: {}{}\n", shown_text(pipeline["name"].text()),
                                     state_words(pipeline), outlook_words(pipeline));
  const JsonDom fault = pipeline["fault"];
  if (fault.has("cause")) {
    return headline + status_row("cause", fault["cause"].text()) +
           status_row("events", fault["safety"].text()) +
           status_row("to do", fault["remedy"].text());
  }
  if (recovers(pipeline) || sends_snapshot(pipeline)) return headline;  // These have their own row.
  return headline + status_row("reason", state_and_details(pipeline).second);
}

std::string standby_row(const JsonDom& has_standby) {
  if (has_standby.kind() != JsonKind::boolean) return "";
  return status_row("standby", has_standby.is_true() ? "another relay is ready to take over"
                                                     : "none is ready to take over");
}

std::string cleanup_row(const JsonDom& cleanup) {
  if (!cleanup.has("enabled")) return "";
  const auto ms = static_cast<double>(cleanup["retention_ms"].as_uint64().value_or(0));
  return status_row("clean-up", cleanup["enabled"].is_true()
                                    ? "removes sent rows after " + duration_words(ms / 1e3)
                                    : "off, so the relay removes no rows");
}

std::string source_rows(const JsonDom& pipeline) {
  const std::string slot = pipeline["slot"].text();
  const std::string role = pipeline["role"].text();
  std::vector<std::string> words = {role == "none" ? "not connected" : role,
                                    slot.empty() ? pipeline["mode"].text() : "slot " + slot,
                                    pipeline["plugin"].text(), pipeline["guarantee"].text()};
  std::erase(words, "");
  std::string out = status_row("role", join(words, ", "));
  out += status_row("active relay", pipeline["active_relay"].text());
  out += standby_row(pipeline["has_standby"]);
  if (pipeline["paused_by_operator"].is_true()) {
    out += status_row("pause", pipeline["paused_for_all"].is_true()
                                   ? "for all relays, until outrider resume"
                                   : "of this process only; another relay may publish");
  }
  // A standby reads nothing, so it has no positions of its own.
  if (slot.empty() || role == "standby") return out;
  return out + status_row("positions", fmt::format("received {}, flushed {}, confirmed {}",
                                                   pipeline["received_lsn"].text(),
                                                   pipeline["flushed_lsn"].text(),
                                                   pipeline["confirmed_lsn"].text()));
}

std::string recovery_row(const JsonDom& recovery) {
  if (recovery["running"].is_true()) {
    const std::string total = recovery["total"].text();
    return status_row("recovery", total.empty()
                                      ? "looking for rows without a receipt"
                                      : recovery["sent"].text() + " of " + total + " rows sent");
  }
  if (recovery["finished"].as_uint64().value_or(0) == 0) return "";
  return status_row("recoveries", recovery["finished"].text() + " since the start, with " +
                                      with_noun(recovery["all_rows"], "row"));
}

std::string snapshot_row(const JsonDom& snapshot) {
  const std::string total = snapshot["total"].text();
  return status_row("snapshot", snapshot["published"].text() +
                                    (total.empty() ? "" : " of " + total) + " rows sent");
}

std::string backlog_rows(const JsonDom& pipeline) {
  const JsonDom records = pipeline["in_flight_records"];
  std::string out =
      status_row("in flight", records.text() == "0"
                                  ? "nothing"
                                  : fmt::format("{}, {}, oldest {} s", with_noun(records, "record"),
                                                with_noun(pipeline["in_flight_bytes"], "byte"),
                                                pipeline["oldest_unconfirmed_age_s"].text()));
  const JsonDom age = pipeline["unpublished_age"];
  if (age["upper_bound"].is_true()) {
    const auto ms = static_cast<double>(age["ms"].as_uint64().value_or(0));
    out += status_row("not yet read", "any events of the last " + duration_words(ms / 1e3));
  }
  out += recovery_row(pipeline["recovery"]);
  if (sends_snapshot(pipeline)) out += snapshot_row(pipeline["snapshot"]);
  // While rows come from the tables, the row above already shows the progress.
  if (!recovers(pipeline) && !sends_snapshot(pipeline)) {
    out += status_row("catch-up", pipeline["catch_up"]["text"].text());
  }
  for (const JsonDom& verdict : pipeline["slot_verdicts"].elements()) {
    out += status_row(
        "slot", (verdict["concern"].text() == "act" ? "ACT NOW: " : "") + verdict["text"].text());
  }
  return out;
}

std::string counter_rows(const JsonDom& counters) {
  const std::string filtered = counters["events_filtered"].text();
  return status_row(
             "published",
             fmt::format("{} of {} produced, {} failed", counters["events_published"].text(),
                         counters["events_produced"].text(), counters["events_failed"].text())) +
         (filtered.empty() || filtered == "0" ? "" : status_row("filtered", filtered)) +
         status_row("reconnects", fmt::format("database connection lost {}, producer replaced {}",
                                              with_noun(counters["source_losses"], "time"),
                                              with_noun(counters["producer_restarts"], "time")));
}

std::string waiting_row(const JsonDom& letters) {
  const std::optional<std::uint64_t> seconds = letters["waiting_age_s"].as_uint64();
  if (!seconds) return "";
  return status_row("waiting", fmt::format("{} in parked keys, the oldest for {}",
                                           with_noun(letters["waiting"], "event"),
                                           duration_words(static_cast<double>(*seconds))));
}

std::string dead_letter_row(const JsonDom& letters, bool polled) {
  if (letters["place"].text() == "none") return status_row("dead letters", "none are kept");
  const std::string what =
      polled ? "refusals noted in the outbox" : "written to the " + letters["place"].text();
  std::string out = fmt::format("{} {} since the start", letters["stored"].text(), what);
  if (letters["retried"].as_uint64().value_or(0) > 0) {
    out += ", " + letters["retried"].text() + " delivered by a retry";
  }
  // A count from before the newest dead letter would contradict the first line.
  const bool is_counted = !letters["count_outdated"].is_true();
  if (is_counted && !letters["in_table"].text().empty()) {
    out += ", " + letters["in_table"].text() + " there at the last count";
  }
  const std::string reasons = join(letters["by_reason"].members(), ", ", [](const auto& reason) {
    return reason.second.text() + " " + reason.first;
  });
  if (is_counted && !reasons.empty()) out += " (" + reasons + ")";
  if (!polled) out += ", " + with_noun(letters["parked_keys"], "key") + " parked";
  if (letters["retry_running"].is_true()) out += ", a retry is running";
  return status_row("dead letters", out) + waiting_row(letters);
}

std::string stuck_event_rows(const JsonDom& event) {
  if (!event.has("event_id")) return "";
  return status_row("stuck event",
                    fmt::format("{} (topic {}), {} in {} s; the last: {}", event["event_id"].text(),
                                event["topic"].text(), with_noun(event["attempts"], "attempt"),
                                event["seconds"].text(), event["message"].text())) +
         status_row(
             "  remedy",
             "if the event itself is the cause, make it a dead letter with \"outrider skip\"");
}

/// Shows what the error of a stop says beyond its cause and its remedy, which stand above. The
/// evidence of a lost slot is left to the log, since it is outdated once the slot is replaced.
std::string stop_detail_row(const JsonDom& pipeline) {
  const JsonDom fault = pipeline["fault"];
  if (fault["slot_lost"].is_true()) return "";
  std::string detail = pipeline["detail"].text();
  detail = detail.substr(0, detail.find("; hint: "));
  const std::string code = fault["code"].text();
  const std::size_t code_bytes = code.empty() ? 0 : std::min(code.size() + 3, detail.size());
  const bool repeats =
      fault["cause"].text().find(detail.substr(0, detail.size() - code_bytes)) != detail.npos;
  return repeats ? status_row("code", code) : status_row("detail", detail);
}

/// Formats a row for each component's current error, since the summary names only one cause.
std::string trouble_rows(const JsonDom& pipeline) {
  if (pipeline["stop_error"].has("message")) return stop_detail_row(pipeline);
  const auto row = [](std::string_view label, const JsonDom& trouble) {
    std::string text = trouble.text();
    if (text.size() > kTroubleBytesShown) {
      text = text.substr(0, text.rfind(' ', kTroubleBytesShown)) + " ... (more with --json)";
    }
    return status_row(label, text);
  };
  const std::string sink = row(shown_text(pipeline["sink"].text()), pipeline["sink_trouble"]);
  return row("dead letters wait", pipeline["dead_letters"]["trouble"]) +
         row("database", pipeline["database_trouble"]) + sink +
         row("checkpoints", pipeline["checkpoint_trouble"]) +
         status_row("rows wait", pipeline["relay_trouble"].text());
}

/// Formats a list of problems from the status JSON as rows, each with its remedy. If the relay
/// truncated the list, adds a row with the total count followed by the text `rest`.
std::string problem_rows(const JsonDom& problems, const char* label, const char* count_label,
                         const char* rest) {
  const std::vector<JsonDom> first = problems["first"].elements();
  std::string out;
  for (const JsonDom& problem : first) {
    out += status_row(label, problem["message"].text());
    out += status_row("  remedy", problem["hint"].text());
  }
  if (!first.empty() && problems["count"].text() != std::to_string(first.size())) {
    out += status_row(count_label, problems["count"].text() + rest);
  }
  return out;
}

std::string connection_rows(const JsonDom& connections) {
  return status_row("connections", connections["message"].text()) +
         status_row("  remedy", connections["hint"].text());
}

/// A notice is no problem, so it leaves the first line alone.
std::string notice_rows(const JsonDom& notice) {
  return status_row("notice", notice["message"].text()) +
         status_row("  advice", notice["hint"].text());
}

/// `shown_remedy` stands above already, and is not repeated.
std::string gap_rows(const std::vector<JsonDom>& gaps, const std::string& shown_remedy) {
  std::string out;
  for (std::size_t i = 0; i < std::min(gaps.size(), kGapsShown); ++i) {
    out += status_row("gap " + gaps[i]["number"].text(), gaps[i]["message"].text());
    const std::string remedy = gaps[i]["hint"].text();
    if (remedy != shown_remedy) out += status_row("  remedy", remedy);
  }
  if (gaps.size() <= kGapsShown) return out;
  return out +
         status_row("gaps", fmt::format("{} in all; see \"outrider gaps list\"", gaps.size()));
}

std::string pipeline_rows(const JsonDom& pipeline) {
  return source_rows(pipeline) + backlog_rows(pipeline) + counter_rows(pipeline["counters"]) +
         dead_letter_row(pipeline["dead_letters"], pipeline["mode"].text() == "polling") +
         trouble_rows(pipeline) + stuck_event_rows(pipeline["stuck_event"]) +
         connection_rows(pipeline["connections"]) +
         gap_rows(pipeline["gaps"].elements(), pipeline["fault"]["remedy"].text()) +
         problem_rows(pipeline["table_problems"], "table problem", "table problems",
                      " in all; see \"outrider doctor\"") +
         cleanup_row(pipeline["cleanup"]) +
         problem_rows(pipeline["cleanup_blocked"], "clean-up", "clean-up",
                      " causes in all; see \"outrider cleanup --dry-run\"") +
         notice_rows(pipeline["recent_transactions"]);
}

/// Ranks a pipeline; a lower number is more urgent.
int urgency_rank(const JsonDom& pipeline) {
  const std::string events = pipeline["fault"]["events"].text();
  if (events == "may_be_missing" || events == "at_risk") return 0;
  if (pipeline["failed"].is_true()) return 1;
  const bool ready = pipeline["ready"].is_true();
  if (!ready && !pipeline["paused_by_operator"].is_true()) return 2;
  if (needs_attention(pipeline)) return 3;
  if (!ready) return 4;
  return events.empty() ? 6 : 5;
}

std::vector<JsonDom> by_urgency(const JsonDom& status) {
  std::vector<JsonDom> pipelines = status["pipelines"].elements();
  std::ranges::stable_sort(pipelines, {}, urgency_rank);
  return pipelines;
}

}  // namespace

std::string status_row(std::string_view label, const std::string& value) {
  return value.empty() ? "" : fmt::format("  {:<18}  {}\n", label, shown_text(value));
}

std::string status_text(const JsonDom& status, const AdvisedCommands& advice) {
  std::string out;
  const std::vector<JsonDom> pipelines = by_urgency(status);
  for (const JsonDom& pipeline : pipelines) {
    const AdvisedCommands own =
        pipelines.size() > 1 ? advice.of_pipeline(shown_text(pipeline["name"].text())) : advice;
    out += own.complete(summary_rows(pipeline) + pipeline_rows(pipeline));
  }
  out += fmt::format("outrider {}, process {}, up {} s\n", shown_text(status["version"].text()),
                     status["pid"].text(), status["uptime_s"].text());
  return out + config_file_text(status["config_file"]);
}

std::string exit_note_text(const JsonDom& note, const AdvisedCommands& advice) {
  return join(by_urgency(note), "", [&advice](const JsonDom& pipeline) {
    return advice.complete(summary_rows(pipeline)) + stop_detail_row(pipeline) +
           status_row("as of", "the relay's exit; if you have mended this since, start the relay");
  });
}

}  // namespace outrider
