// ControlCommands: carries out what comes over the control socket, a piece a turn.
//
// Commands: status, pause, resume, restart, reload, log-level, republish, dead-letters.list|show|
// retry|discard|release|cancel, gaps.list|accept, skip, repair.hold|start; their arguments and
// answers are in docs/reference/control-protocol.md.
// Owns the jobs under way, bounded by the server's clients.
// Server, log and settings outlive it, and so does a target until it is removed. Thread: loop.
// Errors: told to the client.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "service/admin/config_control.h"
#include "service/admin/control_target.h"
#include "service/admin/event_queries.h"
#include "service/admin/forwarding.h"
#include "service/admin/trace_job.h"
#include "service/control/control_server.h"
#include "service/observe/log.h"

namespace outrider {

/// The latest time that a filter takes, in milliseconds since 1970: the end of the year 9999.
inline constexpr std::int64_t kFilterTimeMsMax = 253'402'300'799'000;

class ControlCommands {
 public:
  ControlCommands(ControlServer& server, Log& log, std::vector<ControlTarget*> targets,
                  CommandAccess access = {}, ConfigControl* settings = nullptr);

  /// Adds the commands trace and tail. The events outlive this.
  void show_events(const RecentEvents& events) { events_ = &events; }
  void add_target(ControlTarget& target) { targets_.push_back(&target); }
  void remove_target(const ControlTarget& target);

  /// Take new requests and go on with what is under way. Each turn, after the server's drive().
  void turn(Now now);

  /// Returns what `status` answers for all pipelines, without a new look at the file.
  std::string status_json(Now now) const { return status_of(targets_, now); }

  /// The pipeline has stopped: ends the jobs that use it, with an error for their clients.
  void end_jobs_of(const ControlTarget& target);

  /// When turn() is due even if no descriptor becomes ready.
  std::optional<MonoTime> deadline() const;

 private:
  struct Running {
    ControlTarget* target;  ///< Null for a job that uses no pipeline's connections.
    std::uint64_t session;
    std::unique_ptr<LetterJob> job;
    bool republishes = false;
  };

  /// A status waits a moment for a look at the configuration file.
  struct AskedStatus {
    ControlRequest request;
    MonoTime asked_at;
  };

  Result<> begin(const ControlRequest& request, Now now);
  Result<> carry_out(const ControlRequest& request, Now now);
  std::string status_of(const std::vector<ControlTarget*>& targets, Now now) const;
  bool answer_status(const AskedStatus& asked, Now now);
  Result<> answer_about_events(const ControlRequest& request, Now now);
  Result<> begin_reload(const ControlRequest& request, Now now);
  Result<> set_log_level(const ControlRequest& request);
  Result<> begin_pause(const ControlRequest& request, Now now);
  Result<> cancel_letter_jobs(const ControlRequest& request);
  Result<> begin_restart(const ControlRequest& request, const std::vector<ControlTarget*>& targets,
                         Now now);
  Result<> begin_letters(const ControlRequest& request, LetterCommand command, Now now);
  Result<> begin_gaps(const ControlRequest& request, Now now);
  Result<> begin_repair(const ControlRequest& request, Now now);
  Result<> begin_skip(const ControlRequest& request, Now now);
  Result<> begin_republish(const ControlRequest& request, Now now);
  Result<ControlTarget*> only_target_of(const ControlRequest& request) const;
  Result<std::vector<ControlTarget*>> targets_of(const ControlRequest& request) const;
  std::string names() const;

  ControlServer& server_;
  Log& log_;
  std::vector<ControlTarget*> targets_;
  const CommandAccess access_;
  ConfigControl* const settings_;
  const RecentEvents* events_ = nullptr;
  RequestDesk desk_;
  std::list<Running> running_;
  std::list<AskedStatus> asked_;
  std::weak_ptr<TraceRequest> table_search_;
  std::optional<MonoTime> started_;
};

/// "dead-letters.list" and the like; nothing for other commands.
std::optional<LetterCommand> letter_command_of(std::string_view name);

/// The level that log-level means. Errors: it is missing, no level, or not alone.
Result<LogLevel> log_level_of(const ControlArguments& arguments);

/// The letters a command means. Errors: an argument that is unknown or makes no sense.
Result<LetterOrder> letter_order_of(LetterCommand command, const ControlArguments& arguments);

}  // namespace outrider
