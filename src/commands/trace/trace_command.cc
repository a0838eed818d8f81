#include "commands/trace/trace_command.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <utility>

#include "base/exit_code.h"
#include "base/text.h"
#include "commands/shared/flags/pipeline_choice.h"
#include "commands/shared/terminal/report_error.h"
#include "commands/shared/terminal/shown_text.h"
#include "commands/trace/answer_text.h"
#include "commands/trace/stored_search.h"
#include "service/admin/key_rows.h"

namespace outrider::trace {
namespace {

using Answers = std::vector<EventAnswer>;

bool is_unknown(const EventAnswer& answer) { return answer.state == event_state::kUnknown; }

/// Whether the stores may know better than the relay: Kafka can show a later delivery.
bool is_open(const EventAnswer& answer) {
  return is_unknown(answer) || answer.state == event_state::kDiscarded ||
         answer.reason == "receipt" || answer.reason == "republished";
}

class Trace {
 public:
  Trace(const LoadRequest& request, GivenFlags given, const CommandFlags& control,
        const TraceFlags& flags)
      : request_(request),
        given_(std::move(given)),
        control_(control),
        flags_(flags),
        socket_(control_socket_path(request, control)) {}

  Result<Answers> run() {
    Answers answers = ask_relay_about(flags_.id);
    if (!flags_.key.empty()) {
      OUTRIDER_TRY(search_pipelines());
      answers = events_of_key();
    } else if (std::ranges::all_of(answers, is_open)) {
      OUTRIDER_TRY(answers, search_pipelines());
      // Ask the relay again. It may have read the event meanwhile, and the id found in the table
      // may be spelled differently from the one that the user typed.
      if (views_ && std::ranges::count(answers, "kafka", &EventAnswer::source) == 0) {
        Answers newer = ask_relay_about(answers.empty() ? flags_.id : answers.front().id);
        if (answers.empty() || !std::ranges::all_of(newer, is_open)) answers = std::move(newer);
      }
    }
    for (auto& [pipeline, filtered] : filtered_) {
      std::erase_if(answers, [&name = pipeline](const EventAnswer& each) {
        return each.pipeline == name && each.state == event_state::kFiltered;
      });
      answers.push_back(std::move(filtered));
    }
    if (answers.empty()) answers.push_back(not_found());
    for (EventAnswer& answer : answers) {
      answer.command = next_command(answer);
      answer.cause = advice_for(answer).complete(answer.cause);
    }
    return answers;
  }

  /// Whether all stores were searched for the key, as far as the relay or this command can.
  bool complete() const { return complete_; }

 private:
  Answers ask_relay_about(const std::string& id) {
    ControlArguments arguments = {{"id", {id}}};
    if (id.empty()) arguments = {{"key", {flags_.key}}, {"search_table", {"true"}}};
    if (!control_.pipeline.empty()) arguments["pipeline"] = {control_.pipeline};
    arguments["timeout_s"] = {std::to_string(flags_.timeout_seconds)};
    views_ = socket_ ? ask_about_event(*socket_, arguments) : fail(socket_.error());
    Answers answers;
    if (!views_) return answers;
    several_ = several_ || views_->size() > 1;
    for (const RelayView& view : *views_) {
      if (id.empty()) {
        of_key_[view.pipeline] = view;
        continue;
      }
      for (const EventAnswer& event : view.events) {
        // That one pipeline has filtered the event must not end the search in the others.
        (event.state == event_state::kFiltered ? filtered_[view.pipeline]
                                               : answers.emplace_back()) = event;
      }
    }
    return answers;
  }

  const RelayView* active_view(const std::string& pipeline) const {
    if (!views_) return nullptr;
    const auto found = std::ranges::find(*views_, pipeline, &RelayView::pipeline);
    return found == views_->end() || found->standby ? nullptr : &*found;
  }

  Result<Answers> search_pipelines() {
    const Result<LoadedConfig> loaded = load_config(request_);
    if (!loaded && !views_) return fail(request_.path ? loaded.error() : views_.error());
    Answers answers;
    if (!loaded) {
      failures_.push_back(request_.path ? describe(loaded.error())
                                        : "no configuration file was given with -c");
      return answers;
    }
    if (!control_.pipeline.empty()) OUTRIDER_TRY(pipeline_named(loaded->config, control_.pipeline));
    several_ = several_ || loaded->config.pipelines.size() > 1;
    OUTRIDER_TRY(const auto loop, EventLoop::create());
    for (const PipelineConfig& config : loaded->config.pipelines) {
      if (!control_.pipeline.empty() && config.name != control_.pipeline) continue;
      has_kafka_ = has_kafka_ || capabilities_of(config.sink()).verifiable;
      verify::Activity activity(*loop, config.name, control_.json || isatty(STDERR_FILENO) != 1);
      const auto found = flags_.key.empty() ? search_stores(config, flags_, {flags_.id},
                                                            active_view(config.name), activity)
                                            : search_for_key(config, activity);
      if (found) {
        answers.insert(answers.end(), found->begin(), found->end());
      } else if (found.error().code == verify::kInterruptedCode) {
        return fail(found.error());
      } else {
        failures_.push_back(fmt::format("pipeline {}: {}", config.name, describe(found.error())));
      }
    }
    return answers;
  }

  /// Searches the tables if no relay has, then traces by id the rows whose state is unknown. What
  /// it finds goes to `of_key_`.
  Result<Answers> search_for_key(const PipelineConfig& config, verify::Activity& activity) {
    const auto [entry, is_new] = of_key_.try_emplace(config.name);
    FoundEvents& found = entry->second;
    if (is_new) {
      KeyRows rows(activity.loop(), config, flags_.key,
                   activity.now().mono + std::chrono::seconds(flags_.timeout_seconds));
      while (!rows.step(activity.now())) OUTRIDER_TRY(activity.wait(rows.deadline()));
      found = std::move(rows.found());
      for (EventAnswer& each : found.events) each.judge(config);
      found.add_gap("dead_letters", "failed", "the dead letters could not be read");
    }
    std::vector<std::string> ids;
    for (const EventAnswer& each : found.events) {
      if (is_open(each)) ids.push_back(each.id);
    }
    const auto of_letters = [](const FoundEvents::Gap& gap) { return gap.source != "table"; };
    if (ids.empty() && std::ranges::none_of(found.gaps, of_letters)) return {};
    FoundEvents stored;
    OUTRIDER_TRY(stored.events,
                 search_stores(config, flags_, ids, active_view(config.name), activity));
    std::erase_if(stored.events, [&found](const EventAnswer& each) {
      const auto ours = std::ranges::find_if(
          found.events, [&each](const EventAnswer& known) { return known.is_same(each); });
      // Another table may have one of these ids under another key.
      if (ours == found.events.end()) return !each.was_set_aside();
      return ours->source == "relay" && !is_open(*ours) && !ours->was_set_aside();
    });
    std::erase_if(found.gaps, of_letters);
    stored.keep_newest();
    found.merge(stored);
    found.keep_newest();
    return {};
  }

  Answers events_of_key() {
    Answers answers;
    for (const auto& [pipeline, found] : of_key_) {
      answers.insert(answers.end(), found.events.begin(), found.events.end());
      for (const FoundEvents::Gap& gap : found.gaps) {
        failures_.push_back(fmt::format("pipeline {}: {}", pipeline, gap.message));
        complete_ = false;
      }
      if (found.more) fmt::print(stderr, "outrider: {} has older events of this key\n", pipeline);
    }
    if (complete_ && !request_.path) failures_.clear();  // The relay has searched all stores.
    for (const auto& each : failures_) fmt::print(stderr, "outrider: {}\n", shown_text(each));
    return answers;
  }

  EventAnswer not_found() const {
    std::vector<std::string> causes = failures_;
    std::string since;
    bool behind = false;
    for (const RelayView& view : views_.value_or(std::vector<RelayView>())) {
      if (view.standby) continue;
      since = std::max(since, view.complete_since);
      behind = behind || !view.cause.empty() || !view.behind.empty();
      if (!view.cause.empty()) causes.push_back(view.cause);
    }
    if (!views_) causes.push_back(views_.error().message);
    std::string text = since.empty()
                           ? "No active relay answered."
                           : fmt::format("The relay has read no such event since {}.", since);
    if (!failures_.empty()) {
      text += " The search for an older or unread event failed.";
    } else {
      text += fmt::format(
          " No outbox row{} or dead letter has this {}. Either its transaction has not committed, "
          "or its row was deleted{}.",
          has_kafka_ && !flags_.topics.empty() ? ", record in the given topics" : "",
          flags_.key.empty() ? "id" : "key",
          behind || since.empty() ? ", and then the event may still be waiting in the WAL" : "");
      if (has_kafka_ && flags_.topics.empty() && flags_.key.empty()) {
        text += " To search Kafka, add --topic NAME.";
      }
    }
    EventAnswer answer;
    answer.id = flags_.id;
    answer.state = event_state::kUnknown;
    answer.reason = failures_.empty() ? "not_found" : "search_failed";
    answer.message = text;
    answer.cause = join(causes, "; ");
    return answer;
  }

  std::string next_command(const EventAnswer& answer) const {
    std::vector<std::string> words;
    if (answer.state == event_state::kDeadLetter && answer.number) {
      words = {"dead-letters", "retry", "--number", std::to_string(*answer.number)};
    } else if (answer.reason == "missing" && !answer.facts.has_gap) {
      words = {"republish", "--id=" + answer.id, "--table", answer.table};
    } else if (!answer.behind.empty()) {
      words = {"trace", "--id=" + answer.behind};
    } else {
      return {};
    }
    return advice_for(answer).line({"", std::move(words)});
  }

  AdvisedCommands advice_for(const EventAnswer& answer) const {
    const bool is_named = several_ || !control_.pipeline.empty();
    return AdvisedCommands(given_, is_named ? answer.pipeline : "");
  }

  const LoadRequest& request_;
  const GivenFlags given_;
  const CommandFlags& control_;
  const TraceFlags& flags_;
  const Result<std::string> socket_;
  Result<std::vector<RelayView>> views_;
  std::map<std::string, EventAnswer> filtered_;  ///< As the relay says, by pipeline.
  std::map<std::string, FoundEvents> of_key_;    ///< By pipeline.
  std::vector<std::string> failures_;
  bool complete_ = true;
  bool several_ = false;
  bool has_kafka_ = false;
};

}  // namespace

int run_trace(const LoadRequest& request, GivenFlags given, const CommandFlags& control,
              const TraceFlags& flags) {
  if (flags.id.empty() && flags.key.empty()) {
    report_error({ErrorKind::configuration, "there is no event id or key to search for",
                  "give the value of the outbox row's id column, or that of its key with --key",
                  ""});
    return kExitUsage;
  }
  given.socket = control.socket;
  Trace trace(request, std::move(given), control, flags);
  const Result<Answers> answers = trace.run();
  if (!answers) {
    return answers.error().code == verify::kInterruptedCode ? int{kExitInterrupted}
                                                            : report_error(answers.error());
  }
  std::string text =
      control.json ? join(*answers, "", answer_json) : join(*answers, "\n", answer_paragraph);
  if (!control.json && !flags.key.empty() && answers->size() > 1) {
    // List a key's events, and explain the first one that is held up.
    const auto held = std::ranges::find_if(*answers, [](const EventAnswer& each) {
      return each.was_set_aside() || each.state == event_state::kWaiting || !each.command.empty();
    });
    text = join(*answers, "", answer_line) +
           (held == answers->end() ? "" : "\n" + answer_paragraph(*held));
  }
  std::fputs(text.c_str(), stdout);
  return std::ranges::all_of(*answers, is_unknown) || !trace.complete() ? kExitIncomplete : kExitOk;
}

}  // namespace outrider::trace
