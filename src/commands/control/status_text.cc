#include "commands/control/status_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "base/text.h"
#include "commands/control/reload_text.h"
#include "commands/shared/relay/control_client.h"
#include "commands/shared/terminal/shown_text.h"
#include "core/model/remedy.h"
#include "service/admin/health_words.h"

namespace outrider {
namespace {

constexpr std::size_t kTroubleBytesShown = 160;
constexpr std::size_t kGapsShown = 5;

/// Formats one labelled row, or returns an empty text if `value` is empty.
std::string status_row(std::string_view label, const std::string& value) {
  return value.empty() ? "" : fmt::format("  {:<18}  {}\n", label, shown_text(value));
}

std::string with_noun(const JsonDom& number, std::string_view noun) {
  return fmt::format("{} {}{}", number.text(), noun, number.text() == "1" ? "" : "s");
}

std::string headline(const JsonDom& pipeline) {
  return fmt::format("pipeline {}: {}\n", shown_text(pipeline["name"].text()),
                     pipeline_message(pipeline));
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
  if (pipeline["paused_by_operator"].is_true()) {
    out += status_row("pause", pipeline["paused_for_all"].is_true()
                                   ? "for all relays, until outrider resume"
                                   : "of this process only; another relay may publish");
  }
  if (slot.empty()) return out;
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
  // The position in the WAL stands still during a recovery, however well that goes.
  if (!pipeline["recovery"]["running"].is_true()) {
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

std::string dead_letter_row(const JsonDom& letters, bool polled) {
  if (letters["place"].text() == "none") return status_row("dead letters", "none are kept");
  const std::string what =
      polled ? "refusals noted in the outbox" : "written to the " + letters["place"].text();
  std::string out = fmt::format("{} {} since the start", letters["stored"].text(), what);
  if (!letters["in_table"].text().empty()) {
    out += ", " + letters["in_table"].text() + " there at the last count";
  }
  const std::string reasons = join(letters["by_reason"].members(), ", ", [](const auto& reason) {
    return reason.second.text() + " " + reason.first;
  });
  if (!reasons.empty()) out += " (" + reasons + ")";
  if (!polled) out += ", " + with_noun(letters["parked_keys"], "key") + " parked";
  if (letters["retry_running"].is_true()) out += ", a retry is running";
  return status_row("dead letters", out);
}

std::string stuck_event_rows(const JsonDom& event) {
  if (!event.has("event_id")) return "";
  return status_row("stuck event",
                    fmt::format("{} (topic {}), {} in {} s; the last: {}", event["event_id"].text(),
                                event["topic"].text(), with_noun(event["attempts"], "attempt"),
                                event["seconds"].text(), event["message"].text())) +
         status_row("  remedy",
                    "if the event itself is the cause, make it a dead letter with "
                    "outrider skip");
}

/// Formats a row for each component's current error, since the headline names only one cause.
std::string trouble_rows(const JsonDom& pipeline) {
  if (pipeline["stop_error"].has("message")) return status_row("detail", pipeline["detail"].text());
  const auto row = [](std::string_view label, const JsonDom& trouble) {
    std::string text = trouble.text();
    if (text.size() > kTroubleBytesShown) {
      text = text.substr(0, text.rfind(' ', kTroubleBytesShown)) + " ... (more with --json)";
    }
    return status_row(label, text);
  };
  const std::string sink = pipeline.has("sink")
                               ? row(shown_text(pipeline["sink"].text()), pipeline["sink_trouble"])
                               : row("kafka", pipeline["kafka_trouble"]);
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

std::string gap_rows(const std::vector<JsonDom>& gaps) {
  std::string out;
  for (std::size_t i = 0; i < std::min(gaps.size(), kGapsShown); ++i) {
    out += status_row("gap " + gaps[i]["number"].text(), gaps[i]["message"].text());
    out += status_row("  remedy", gaps[i]["hint"].text());
  }
  if (gaps.size() <= kGapsShown) return out;
  return out + status_row("gaps", fmt::format("{} in all; see outrider gaps list", gaps.size()));
}

std::string pipeline_rows(const JsonDom& pipeline) {
  return source_rows(pipeline) + backlog_rows(pipeline) + counter_rows(pipeline["counters"]) +
         dead_letter_row(pipeline["dead_letters"], pipeline["mode"].text() == "polling") +
         trouble_rows(pipeline) + stuck_event_rows(pipeline["stuck_event"]) +
         gap_rows(pipeline["gaps"].elements()) +
         problem_rows(pipeline["table_problems"], "table problem", "table problems",
                      " in all; see outrider doctor") +
         problem_rows(pipeline["cleanup_blocked"], "clean-up", "clean-up",
                      " causes in all; see outrider cleanup --dry-run");
}

/// Ranks a pipeline; a lower number is more urgent.
int urgency_rank(const JsonDom& pipeline) {
  const std::string events = pipeline["fault"]["events"].text();
  if (events == "may_be_missing" || events == "at_risk") return 0;
  if (pipeline["failed"].is_true()) return 1;
  if (!pipeline["ready"].is_true()) return pipeline["paused_by_operator"].is_true() ? 3 : 2;
  return events.empty() ? 5 : 4;
}

std::vector<JsonDom> by_urgency(const JsonDom& status) {
  std::vector<JsonDom> pipelines = status["pipelines"].elements();
  std::ranges::stable_sort(pipelines, {}, urgency_rank);
  return pipelines;
}

std::string flags_for_remedy(const JsonDom& pipeline, const std::string& file_flag,
                             bool may_be_one_of_several) {
  const bool advises_repair =
      pipeline["fault"]["remedy"].text().find(kRepairAdvice) != std::string::npos;
  if (!advises_repair || !may_be_one_of_several) return file_flag;
  return file_flag + (file_flag.empty() ? "" : " ") + "--pipeline " +
         shell_word(pipeline["name"].text());
}

}  // namespace

std::string status_text(const JsonDom& status, const std::string& file_flag, bool is_filtered) {
  const bool may_be_several = is_filtered || status["pipelines"].elements().size() > 1;
  std::string out;
  for (const JsonDom& pipeline : by_urgency(status)) {
    out += headline(pipeline);
    if (pipeline["fault"].has("remedy")) {
      out += status_row("add to commands", flags_for_remedy(pipeline, file_flag, may_be_several));
    }
    out += pipeline_rows(pipeline);
  }
  out += fmt::format("outrider {}, process {}, up {} s\n", shown_text(status["version"].text()),
                     status["pid"].text(), status["uptime_s"].text());
  return out + config_file_text(status["config_file"]);
}

std::string exit_note_text(const JsonDom& note) {
  return join(by_urgency(note), "", [](const JsonDom& pipeline) {
    return headline(pipeline) + status_row("detail", pipeline["detail"].text());
  });
}

}  // namespace outrider
