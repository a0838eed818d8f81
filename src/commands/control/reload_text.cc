#include "commands/control/reload_text.h"

#include <fmt/format.h>

#include "base/text.h"
#include "commands/shared/terminal/shown_text.h"

namespace outrider {
namespace {

std::string listed_settings(const JsonDom& texts) {
  return join(texts.elements(), ", ", [](const JsonDom& each) { return shown_text(each.text()); });
}

/// Formats a change like "pipeline shop: restarted (route.topic)". `tense` precedes the verb: it is
/// "would be " for a change that is not applied yet, and otherwise empty.
std::string pipeline_change_text(const JsonDom& pipeline, const char* tense) {
  const std::string settings = listed_settings(pipeline["settings"]);
  return fmt::format("pipeline {}: {}{}{}", shown_text(pipeline["name"].text()), tense,
                     shown_text(pipeline["action"].text()),
                     settings.empty() ? "" : " (" + settings + ")");
}

std::string reloaded_state_text(const JsonDom& pipeline) {
  const std::string state = pipeline["state"].text();
  const std::string reason = shown_text(pipeline["reason"].text());
  if (state == "removed") {
    return {};
  }
  if (state == "failed") {
    return fmt::format(
        ", NOT RUNNING, {}\n  Its events wait in the database, if outrider init has set it up. "
        "Correct the file and reload again, "
        "or remove the cause and run: outrider restart --pipeline {}",
        reason, shown_text(pipeline["name"].text()));
  }
  if (state == "paused") {
    return ", still paused until you run outrider resume";
  }
  if (state == "not_ready") {
    return fmt::format(", NOT READY, {}\n  It keeps trying; outrider status shows its progress.",
                       reason);
  }
  return state == "ended" ? ", has finished its run" : ", ready, " + reason;
}

std::string settings_line(const char* lead, const JsonDom& texts) {
  const std::string settings = listed_settings(texts);
  return settings.empty() ? "" : fmt::format("{}: {}\n", lead, settings);
}

}  // namespace

std::string reload_text(const JsonDom& result) {
  std::string out;
  std::size_t unchanged = 0;
  for (const JsonDom& pipeline : result["pipelines"].elements()) {
    if (pipeline["action"].text() == "unchanged" && pipeline["state"].text() != "failed") {
      ++unchanged;
    } else {
      out += pipeline_change_text(pipeline, "") + reloaded_state_text(pipeline) + "\n";
    }
  }
  out += settings_line("applied", result["settings"]);
  out +=
      settings_line("NOT APPLIED until the process is restarted", result["needs_process_restart"]);
  const std::string file = shown_text(result["file"].text());
  if (out.empty()) {
    out = file.empty() ? "the relay reads no configuration file, so nothing has changed\n"
                       : "nothing has changed\n";
  } else if (unchanged > 0) {
    out += fmt::format("{} pipeline{} unchanged\n", unchanged, unchanged == 1 ? "" : "s");
  }
  for (const JsonDom& warning : result["warnings"].elements()) {
    out += fmt::format("warning: {}\n", shown_text(warning.text()));
  }
  return file.empty() ? out : fmt::format("the relay has read {}\n{}", file, out);
}

std::string config_file_text(const JsonDom& file) {
  const std::string state = file["state"].text();
  const std::string path = shown_text(file["path"].text());
  if (state == "reloading") {
    return fmt::format("{} is being reloaded\n", path);
  }
  if (state == "invalid") {
    std::string out =
        fmt::format("{} is INVALID; the relay runs on, but could not start again\n", path);
    const std::string error = file["error"].text();
    for (const std::string_view line : split_at(error, '\n')) {
      out += fmt::format("  {}\n", shown_text(std::string(line)));
    }
    return out;
  }
  if (state != "differs") {
    return {};
  }
  std::string out = fmt::format("{} differs from what runs\n", path);
  for (const JsonDom& pipeline : file["pipelines"].elements()) {
    out += fmt::format("  {} by outrider reload\n", pipeline_change_text(pipeline, "would be "));
  }
  out += settings_line("  would be applied by outrider reload", file["settings"]);
  return out + settings_line("  needs a restart of the process", file["needs_process_restart"]);
}

}  // namespace outrider
