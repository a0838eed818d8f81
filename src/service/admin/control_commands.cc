#include "service/admin/control_commands.h"

#include <algorithm>
#include <array>
#include <set>
#include <string_view>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "service/admin/control_status.h"
#include "service/admin/empty_arguments.h"
#include "service/admin/gap_commands.h"
#include "service/admin/pause_job.h"
#include "service/admin/reload_job.h"
#include "service/admin/repair_commands.h"
#include "service/admin/republish_job.h"
#include "service/admin/restart_job.h"
#include "service/admin/skip_job.h"

namespace outrider {
namespace {

constexpr char kSeeHelp[] = "see outrider dead-letters --help";
constexpr std::size_t kValuesMax = 1'000;
constexpr std::int64_t kPageLettersMax = 1'000;
constexpr std::int64_t kSecondsMax = 10LL * 365 * 24 * 3600;
/// Past this a status is answered with what was last seen of the configuration file.
constexpr std::chrono::seconds kFileLookWait{2};

using CommandRow = std::pair<std::string_view, LetterCommand>;
constexpr std::array<CommandRow, 5> kLetterCommands = {{
    {"dead-letters.list", LetterCommand::list},
    {"dead-letters.show", LetterCommand::show},
    {"dead-letters.retry", LetterCommand::retry},
    {"dead-letters.discard", LetterCommand::discard},
    {"dead-letters.release", LetterCommand::release},
}};

tl::unexpected<Error> refused(std::string what) {
  return fail(ErrorKind::configuration, std::move(what), kSeeHelp);
}

Result<std::int64_t> whole_number(const std::string& name, const std::string& text,
                                  std::int64_t max) {
  const std::int64_t number = parse_number(text).value_or(0);
  if (number < 1 || number > max) {
    return refused("\"" + text + "\" is not a valid " + name);
  }
  return number;
}

Result<> take_text(std::string& place, const std::string& name,
                   const std::vector<std::string>& values) {
  if (values.size() != 1 || values.front().empty()) {
    return refused("argument \"" + name + "\" needs one text");
  }
  place = values.front();
  return {};
}

Result<> take_flag(bool& place, const std::string& name, const std::vector<std::string>& values) {
  if (values.size() != 1 || (values.front() != "true" && values.front() != "false")) {
    return refused("argument \"" + name + "\" is true or false");
  }
  place = values.front() == "true";
  return {};
}

Result<> take_filter(DeadLetterFilter& filter, const std::string& name,
                     const std::vector<std::string>& values) {
  if (name == "type") return take_text(filter.event_type, name, values);
  if (name == "aggregate_id") return take_text(filter.aggregate_id, name, values);
  if (name == "key") return take_text(filter.parked_key, name, values);
  if (name == "for_topic") return take_text(filter.topic, name, values);
  if (name == "number") {
    for (const std::string& text : values) {
      OUTRIDER_TRY(filter.numbers.emplace_back(),
                   whole_number("dead-letter number", text, INT64_MAX));
    }
  } else if (name == "id") {
    filter.event_ids = values;
  } else if (name == "older_than_s") {
    OUTRIDER_TRY(const std::int64_t seconds,
                 whole_number("number of seconds", values.front(), kSecondsMax));
    filter.older_than = std::chrono::seconds(seconds);
  } else if (name == "since_ms" || name == "until_ms") {
    OUTRIDER_TRY(const std::int64_t ms, whole_number("time", values.front(), kFilterTimeMsMax));
    (name == "since_ms" ? filter.since_ms : filter.until_ms) = ms;
  } else if (name == "reason") {
    filter.reason = parse_dead_letter_reason(values.front());
    if (!filter.reason) return refused("\"" + values.front() + "\" is not a reason");
  } else {
    return refused("argument \"" + name + "\" is unknown");
  }
  return {};
}

/// An event that only waits is sound, so a discard takes it only if it is named.
Result<> spare_waiting(DeadLetterFilter& filter, bool accepts_loss) {
  filter.refused_only = filter.numbers.empty() && !accepts_loss;
  const bool names_key = !filter.parked_key.empty() || !filter.aggregate_id.empty();
  const bool means_waiting = filter.reason && only_waits(*filter.reason);
  if (!filter.numbers.empty() || (accepts_loss ? names_key : !means_waiting)) return {};
  return fail(ErrorKind::configuration,
              "nothing was discarded, because events that only wait have to be named",
              "discard the refused event, and they are sent; to give them up, name their numbers, "
              "or their key with --key and --accept-loss");
}

}  // namespace

std::optional<LetterCommand> letter_command_of(std::string_view name) {
  const auto* row = std::ranges::find(kLetterCommands, name, &CommandRow::first);
  return row == kLetterCommands.end() ? std::nullopt : std::optional(row->second);
}

Result<LogLevel> log_level_of(const ControlArguments& arguments) {
  const auto found = arguments.find("level");
  const bool alone = arguments.size() == 1 && found != arguments.end();
  const std::optional<LogLevel> level =
      alone && found->second.size() == 1 ? parse_log_level(found->second.front()) : std::nullopt;
  if (!level) {
    return fail(ErrorKind::configuration, "log-level needs one level and nothing else",
                "give debug, info, warn or error");
  }
  return *level;
}

Result<LetterOrder> letter_order_of(LetterCommand command, const ControlArguments& arguments) {
  LetterOrder order;
  order.command = command;
  const bool lists = command == LetterCommand::list;
  bool all = false;
  bool filtered = false;
  bool accepts_loss = false;
  for (const auto& [name, values] : arguments) {
    if (values.empty() || values.size() > kValuesMax) {
      return refused("argument \"" + name + "\" needs 1 to " + std::to_string(kValuesMax) +
                     " values");
    }
    if (name == "all" || name == "dry_run") {
      OUTRIDER_TRY(take_flag(name == "all" ? all : order.dry_run, name, values));
    } else if (command == LetterCommand::retry && name == "ahead") {
      OUTRIDER_TRY(take_flag(order.ahead, name, values));
    } else if (command == LetterCommand::discard && name == "accept_loss") {
      OUTRIDER_TRY(take_flag(accepts_loss, name, values));
    } else if (name == "topic") {
      OUTRIDER_TRY(take_text(order.topic, name, values));
    } else if (lists && name == "newest_first") {
      OUTRIDER_TRY(take_flag(order.filter.newest_first, name, values));
    } else if (lists && name == "without_followers") {
      OUTRIDER_TRY(take_flag(order.filter.without_followers, name, values));
    } else if (lists && name == "limit") {
      OUTRIDER_TRY(order.limit, whole_number("limit (1 to 1000)", values.front(), kPageLettersMax));
    } else if (lists && name == "after") {
      OUTRIDER_TRY(order.after, whole_number("dead-letter number", values.front(), INT64_MAX));
    } else if (command == LetterCommand::show && name == "bytes_max") {
      OUTRIDER_TRY(order.bytes_max, whole_number("number of bytes", values.front(), INT32_MAX));
    } else if (name != "pipeline") {  // That was judged first.
      filtered = true;
      OUTRIDER_TRY(take_filter(order.filter, name, values));
    }
  }
  const bool changes = command == LetterCommand::retry || command == LetterCommand::discard;
  if (changes && !filtered && !all) {
    return fail(ErrorKind::configuration, "no dead letters are selected",
                "give their numbers, a filter such as --id or --reason, or --all");
  }
  if (changes && filtered && all) {
    return fail(ErrorKind::configuration, "--all and a filter contradict each other",
                "give one of the two");
  }
  if (command == LetterCommand::show && order.filter.numbers.empty() &&
      order.filter.event_ids.empty()) {
    return refused("show needs a dead letter's number, or an event's --id");
  }
  if (order.ahead && order.filter.numbers.empty() && order.filter.event_ids.empty()) {
    return refused("--ahead needs a dead letter's number, or an event's --id");
  }
  if (command == LetterCommand::release && order.filter.parked_key.empty()) {
    return refused("release needs a key");
  }
  if (!order.topic.empty() && command != LetterCommand::retry) {
    return refused("only retry takes a topic");
  }
  if (command == LetterCommand::discard) OUTRIDER_TRY(spare_waiting(order.filter, accepts_loss));
  return order;
}

ControlCommands::ControlCommands(ControlServer& server, Log& log,
                                 std::vector<ControlTarget*> targets, CommandAccess access,
                                 ConfigControl* settings)
    : server_(server),
      log_(log),
      targets_(std::move(targets)),
      access_(std::move(access)),
      settings_(settings),
      desk_(server, log) {}

void ControlCommands::remove_target(const ControlTarget& target) {
  end_jobs_of(target);
  for (const Running& each : running_) {
    each.job->forget(target);
  }
  desk_.forget(target);
  std::erase(targets_, &target);
}

void ControlCommands::turn(Now now) {
  started_ = started_ ? started_ : now.mono;
  ControlRequest request;
  while (server_.take_request(request)) {
    const bool asks_only = request.command == "status" || request.command == "dead-letters.list" ||
                           request.command == "dead-letters.show" || request.command == "trace" ||
                           request.command == "tail" || request.command == "gaps.list";
    if (request.peer.empty()) {  // HttpCommands logs the others.
      log_.write(asks_only ? LogLevel::debug : LogLevel::info, "command received",
                 {{"command", request.command}, {"uid", request.uid}, {"pid", request.pid}});
    }
    if (Result<> begun = begin(request, now); !begun) {
      server_.finish(request.session, control_error_line(begun.error()));
    }
  }
  asked_.remove_if([&](const AskedStatus& asked) { return answer_status(asked, now); });
  std::set<const ControlTarget*> taken;
  running_.remove_if([&](Running& each) {
    if (!each.job->outlives_client() && !server_.is_open(each.session)) return true;
    const bool at_place = !each.job->reads() || taken.insert(each.target).second;
    return each.job->step(at_place, now);
  });
  desk_.turn(targets_);
}

void ControlCommands::end_jobs_of(const ControlTarget& target) {
  const Error stopped{ErrorKind::transient,
                      "pipeline \"" + target.name() + "\" stopped before the command was done",
                      "run the command again when the pipeline runs",
                      {}};
  running_.remove_if([&](const Running& each) {
    if (each.target == &target && server_.is_open(each.session)) {
      server_.finish(each.session, control_error_line(stopped));
    }
    return each.target == &target;
  });
}

std::optional<MonoTime> ControlCommands::deadline() const {
  std::optional<MonoTime> due = desk_.deadline();
  for (const Running& each : running_) {
    due = earliest(due, each.job->deadline());
  }
  if (!asked_.empty()) {
    // An HTTP request may have ended the look after this turn's commands.
    const MonoTime asked_at = asked_.front().asked_at;
    const bool seen = settings_ == nullptr || settings_->file_seen_at() >= asked_at;
    due = earliest(due, seen ? asked_at : asked_at + kFileLookWait);
  }
  return due;
}

Result<> ControlCommands::begin(const ControlRequest& request, Now now) {
  // A reload's only argument adds pipelines to restart, so an empty list of them widens nothing.
  if (request.command != "reload") {
    OUTRIDER_TRY(refuse_empty_arguments(request.arguments));
  }
  if (!needs_slot_holder(request)) return carry_out(request, now);
  OUTRIDER_TRY(ControlTarget* const target, only_target_of(request));
  const Result<> active = target->require_active();
  if (active || target->request_box() == nullptr) return carry_out(request, now);
  running_.push_back({nullptr, request.session,
                      make_forwarding_job(server_, request, *target, active.error(), now)});
  return {};
}

Result<> ControlCommands::carry_out(const ControlRequest& request, Now now) {
  if (const std::optional<LetterCommand> command = letter_command_of(request.command)) {
    return begin_letters(request, *command, now);
  }
  if ((request.command == "trace" || request.command == "tail") && events_ != nullptr) {
    return answer_about_events(request, now);
  }
  if (request.command == "gaps.list" || request.command == "gaps.accept") {
    return begin_gaps(request, now);
  }
  if (request.command == "log-level") {
    return set_log_level(request);
  }
  if (request.command == "repair.hold" || request.command == "repair.start" ||
      request.command == "repair.ask") {
    return begin_repair(request, now);
  }
  if (request.command == "skip") {
    return begin_skip(request, now);
  }
  if (request.command == "republish") {
    return begin_republish(request, now);
  }
  if (request.command == "reload" && settings_ != nullptr) {
    return begin_reload(request, now);
  }
  if (request.command == "pause" || request.command == "resume") {
    return begin_pause(request, now);
  }
  if (request.command == "dead-letters.cancel") {
    return cancel_letter_jobs(request);
  }
  const bool restarts = request.command == "restart";
  if (!restarts && request.command != "status") {
    return fail(ErrorKind::configuration, "this relay has no command \"" + request.command + "\"",
                "use the outrider of the same version as the running relay");
  }
  OUTRIDER_TRY(const std::vector<ControlTarget*> targets, targets_of(request));
  for (const auto& [name, values] : request.arguments) {
    if (name != "pipeline") {
      return refused("argument \"" + name + "\" is unknown");
    }
  }
  if (restarts) {
    return begin_restart(request, targets, now);
  }
  if (settings_ != nullptr) {
    settings_->look_at_file(now);
  }
  asked_.push_back({request, now.mono});
  return {};
}

bool ControlCommands::answer_status(const AskedStatus& asked, Now now) {
  const std::uint64_t session = asked.request.session;
  if (!server_.is_open(session)) {
    return true;
  }
  if (settings_ != nullptr && settings_->file_seen_at() < asked.asked_at &&
      now.mono < asked.asked_at + kFileLookWait) {
    return false;
  }
  const Result<std::vector<ControlTarget*>> targets = targets_of(asked.request);
  if (!targets) {
    server_.finish(session, control_error_line(targets.error()));
    return true;
  }
  server_.finish(session, "{\"result\":" + status_of(*targets, now) + "}");
  return true;
}

std::string ControlCommands::status_of(const std::vector<ControlTarget*>& targets, Now now) const {
  JsonWriter json;
  append_process_status(json, started_.value_or(now.mono), {targets.begin(), targets.end()}, now,
                        access_, settings_);
  return json.json();
}

Result<> ControlCommands::answer_about_events(const ControlRequest& request, Now now) {
  OUTRIDER_TRY(const std::vector<ControlTarget*> targets, targets_of(request));
  if (request.command == "tail") {
    OUTRIDER_TRY(const std::string result, tail_json(*events_, request.arguments));
    server_.finish(request.session, "{\"result\":" + result + "}");
    return {};
  }
  OUTRIDER_TRY(const auto trace, trace_request_of(request.arguments, table_search_));
  if (targets.empty()) server_.finish(request.session, R"({"result":{"pipelines":[]}})");
  for (ControlTarget* target : targets) {
    running_.push_back(
        {target, request.session, make_trace_job(server_, request.session, *target, trace, now)});
  }
  return {};
}

Result<> ControlCommands::begin_reload(const ControlRequest& request, Now now) {
  std::vector<std::string> restart;
  for (const auto& [name, values] : request.arguments) {
    if (name != "restart") {
      return fail(ErrorKind::configuration, "argument \"" + name + "\" is unknown",
                  "see outrider reload --help");
    }
    restart = values;
  }
  OUTRIDER_TRY(auto report, settings_->request_reload(std::move(restart)));
  running_.push_back({nullptr, request.session,
                      make_reload_job(server_, request.session, std::move(report), now)});
  return {};
}

Result<> ControlCommands::set_log_level(const ControlRequest& request) {
  OUTRIDER_TRY(const LogLevel level, log_level_of(request.arguments));
  const std::string_view word = to_string(level);
  log_.set_level(std::min(log_.level(), LogLevel::warn));  // Said whatever the two levels are.
  log_.write(LogLevel::warn, "the log level was changed by an operator",
             {{"level", word}, {"uid", request.uid}});
  log_.set_level(level);
  JsonWriter json;
  json.open_object().name("result").open_object().name("level").text(word);
  json.close_object().close_object();
  server_.finish(request.session, json.json());
  return {};
}

Result<> ControlCommands::begin_pause(const ControlRequest& request, Now now) {
  OUTRIDER_TRY(const std::vector<ControlTarget*> targets, targets_of(request));
  OUTRIDER_TRY(auto job, make_pause_job(server_, log_, request, targets, now));
  running_.push_back({nullptr, request.session, std::move(job)});
  return {};
}

Result<> ControlCommands::cancel_letter_jobs(const ControlRequest& request) {
  if (request.arguments.size() > request.arguments.count("pipeline")) {
    return refused("cancel takes no argument but the pipeline");
  }
  OUTRIDER_TRY(ControlTarget* const target, only_target_of(request));
  OUTRIDER_TRY(target->require_active());
  // A retry outlives its command, so it may have no job.
  const RetryProgress retry = target->retry_progress();
  target->cancel_retry();
  bool cancelled = retry.running;
  for (const Running& each : running_) {
    cancelled |= each.target == target && each.job->cancel();
  }
  JsonWriter json;
  json.open_object().name("result").open_object().name("cancelled").boolean(cancelled);
  if (retry.running) {
    json.name("delivered").number(retry.delivered).name("refused").number(retry.refused);
  }
  server_.finish(request.session, json.close_object().close_object().json());
  return {};
}

Result<> ControlCommands::begin_restart(const ControlRequest& request,
                                        const std::vector<ControlTarget*>& targets, Now now) {
  std::vector<ControlTarget*> failed = targets;
  std::erase_if(failed, [](const ControlTarget* target) { return !target->health().failure; });
  if (failed.empty() && request.arguments.contains("pipeline")) {
    return fail(ErrorKind::configuration,
                "pipeline \"" + targets.front()->name() +
                    "\" has not failed: " + targets.front()->health().reason,
                "only a failed pipeline can be restarted; the others retry by themselves");
  }
  for (ControlTarget* target : failed) {
    OUTRIDER_TRY(target->request_restart());
    log_.write(LogLevel::warn, "restart requested by an operator",
               {{"pipeline", target->name()}, {"uid", request.uid}});
  }
  running_.push_back({nullptr, request.session,
                      make_restart_job(server_, request.session, std::move(failed), now)});
  return {};
}

Result<> ControlCommands::begin_letters(const ControlRequest& request, LetterCommand command,
                                        Now now) {
  OUTRIDER_TRY(LetterOrder order, letter_order_of(command, request.arguments));
  OUTRIDER_TRY(ControlTarget* const only, only_target_of(request));
  ControlTarget& target = *only;
  if (target.letters() == nullptr) {
    return fail(target.no_letters());
  }
  if (!order.filter.topic.empty() && !target.letters()->names_rows()) {
    return fail(ErrorKind::configuration, "the refused rows of a polled table record no topic",
                "select them by event type, reason or time instead");
  }
  if (order.ahead && !target.letters()->names_rows()) {
    return fail(ErrorKind::configuration, "the rows of a polled table go only in their order",
                "correct the refused row in its table, and retry it");
  }
  if (!only_lists(order) || !target.letters()->ready()) {
    OUTRIDER_TRY(target.require_active());
  }
  if (!target.letters()->ready()) {
    const std::string trouble = describe(target.letters()->trouble());
    return fail(ErrorKind::transient,
                "the dead letters cannot be read yet" + (trouble.empty() ? "" : ": " + trouble),
                "ask the relay that holds the slot, or wait until this one is ready");
  }
  running_.push_back({&target, request.session,
                      make_letter_job(server_, request.session, target, std::move(order), now)});
  return {};
}

Result<> ControlCommands::begin_gaps(const ControlRequest& request, Now now) {
  if (request.command == "gaps.list") {
    OUTRIDER_TRY(const std::vector<ControlTarget*> targets, targets_of(request));
    OUTRIDER_TRY(const std::string answer, list_gaps(request.arguments, targets));
    server_.finish(request.session, answer);
    return {};
  }
  OUTRIDER_TRY(ControlTarget* const target, only_target_of(request));
  OUTRIDER_TRY(auto job, accept_gaps(server_, log_, request, *target, now));
  running_.push_back({target, request.session, std::move(job)});
  return {};
}

Result<> ControlCommands::begin_repair(const ControlRequest& request, Now now) {
  OUTRIDER_TRY(ControlTarget* const target, only_target_of(request));
  if (request.command != "repair.hold") {
    OUTRIDER_TRY(request.command == "repair.ask" ? await_gap_decision(*target, request.arguments)
                                                 : start_for_repair(*target, request.arguments));
    server_.finish(request.session, R"({"result":{}})");
    return {};
  }
  OUTRIDER_TRY(auto job, make_hold_job(server_, request.session, *target, now));
  running_.push_back({nullptr, request.session, std::move(job)});
  return {};
}

Result<> ControlCommands::begin_skip(const ControlRequest& request, Now now) {
  OUTRIDER_TRY(ControlTarget* const target, only_target_of(request));
  OUTRIDER_TRY(Relay* const relay, target->running_relay());
  OUTRIDER_TRY(auto job, make_skip_job(server_, request, *relay, now));
  running_.push_back({target, request.session, std::move(job)});
  return {};
}

/// One at a time: each has a producer and a database session of its own.
Result<> ControlCommands::begin_republish(const ControlRequest& request, Now now) {
  OUTRIDER_TRY(const RepublishOrder order, republish_order_of(request.arguments));
  OUTRIDER_TRY(ControlTarget* const target, only_target_of(request));
  if (std::ranges::any_of(running_, &Running::republishes)) {
    return fail(ErrorKind::transient, "another republish is running", "wait until that is done");
  }
  OUTRIDER_TRY(auto republish, target->republish(order));
  running_.push_back(
      {target, request.session,
       make_republish_job(server_, request.session, std::move(republish), order.dry_run, now),
       true});
  return {};
}

Result<ControlTarget*> ControlCommands::only_target_of(const ControlRequest& request) const {
  OUTRIDER_TRY(const std::vector<ControlTarget*> targets, targets_of(request));
  if (targets.size() != 1) {
    return fail(ErrorKind::configuration, "there are several pipelines: " + names(),
                "name one with --pipeline");
  }
  return targets.front();
}

Result<std::vector<ControlTarget*>> ControlCommands::targets_of(
    const ControlRequest& request) const {
  const auto wanted = request.arguments.find("pipeline");
  if (wanted == request.arguments.end()) {
    return targets_;
  }
  if (wanted->second.size() != 1) {
    return refused("argument \"pipeline\" needs one name");
  }
  const auto found = std::ranges::find(targets_, wanted->second.front(), &ControlTarget::name);
  if (found != targets_.end()) return std::vector{*found};
  return fail(ErrorKind::configuration,
              "there is no pipeline named \"" + wanted->second.front() + "\"",
              "this relay has: " + names());
}

std::string ControlCommands::names() const { return join(targets_, ", ", &ControlTarget::name); }

}  // namespace outrider
