#include "service/admin/pause_job.h"

#include <fmt/format.h>

#include <list>
#include <string>
#include <utility>

#include "base/text.h"
#include "postgres/peers/pause_change.h"
#include "service/pipeline/supervised_pipeline.h"

namespace outrider {
namespace {

enum class PauseOrder : std::uint8_t { pause_here, pause_all, resume };

Result<PauseOrder> pause_order_of(const ControlRequest& request) {
  PauseOrder order = request.command == "pause" ? PauseOrder::pause_here : PauseOrder::resume;
  for (const auto& [name, values] : request.arguments) {
    if (name == "pipeline") continue;
    const std::string value = values.size() == 1 ? values.front() : "";
    const bool is_keep = name == "keep" && order != PauseOrder::resume;
    if (!is_keep || (value != "true" && value != "false")) {
      return fail(ErrorKind::configuration,
                  fmt::format("argument \"{}\" is {}", name, is_keep ? "true or false" : "unknown"),
                  fmt::format("see outrider {} --help", request.command));
    }
    if (value == "true") order = PauseOrder::pause_all;
  }
  return order;
}

const WalSource* wal_source_of(const ControlTarget& target) {
  return target.supervised() != nullptr ? target.supervised()->current().wal() : nullptr;
}

Result<> check_pause_has_place(const ControlTarget& target) {
  const WalSource* const wal = wal_source_of(target);
  const bool reads_standby =
      wal != nullptr && wal->slot_health().value_or(SlotHealth()).server_in_recovery;
  if (wal != nullptr && !reads_standby) return {};
  return fail(
      ErrorKind::configuration,
      fmt::format("pipeline \"{}\" {}, and has no place to store a pause: nothing was paused",
                  target.name(), reads_standby ? "reads from a standby server" : "polls"),
      "pause each of its relays without --keep, or name another pipeline with --pipeline");
}

const char* pause_log_message(PauseOrder order) {
  if (order == PauseOrder::resume) return "resumed by an operator";
  return order == PauseOrder::pause_all
             ? "an operator asks to pause all relays, until outrider resume"
             : "paused by an operator: this process reads no events until you run outrider resume";
}

class PauseJob final : public LetterJob {
 public:
  PauseJob(ControlServer& server, std::uint64_t session, PauseOrder order, Now now)
      : LetterJob(server, session, now), order_(order) {}

  void add(ControlTarget& target, Now now) {
    const WalSource* const wal = wal_source_of(target);
    names_.push_back({target.name(), wal != nullptr ? wal->active_relay() : ""});
    if (order_ == PauseOrder::pause_here) return target.pause(now);
    const bool pauses = order_ == PauseOrder::pause_all;
    if (!pauses) target.resume(now);
    if (wal == nullptr || (!pauses && !wal->peers().has_tables())) return;
    const Pipeline& pipeline = target.supervised()->current();
    changes_.push_back({target.name(), pauses || wal->peers().is_paused(),
                        std::make_unique<PauseChange>(pipeline.loop(), pipeline.config().source,
                                                      pipeline.source_dsn(), pauses)});
  }

  bool step(bool /*at_place*/, Now now) override {
    changes_.remove_if([&](const Change& each) {
      const Result<bool> done = each.change->drive(now);
      if (!done && each.is_needed) {
        failed_.push_back(each.pipeline);
        error_ = done.error();
      }
      return done.value_or(true);
    });
    if (changes_.empty()) {
      finish();
      return true;
    }
    tell_progress(now, [this](JsonWriter& json) {
      json.name("waiting").text(changes_.front().change->wait_reason());
    });
    return false;
  }

  MonoTime deadline() const override {
    MonoTime due = LetterJob::deadline();
    for (const Change& each : changes_) due = std::min(due, each.change->deadline().value_or(due));
    return due;
  }

 private:
  struct Named {
    std::string pipeline;
    std::string active_relay;
  };
  struct Change {
    std::string pipeline;
    /// False for a resume without a known stored pause, which works while the database is down.
    bool is_needed = true;
    std::unique_ptr<PauseChange> change;
  };

  void finish() {
    if (!failed_.empty()) {
      return fail_with(prefixed(
          fmt::format("cannot {} all relays of pipeline \"{}\"{}: ",
                      order_ == PauseOrder::resume ? "resume" : "pause", join(failed_, "\", \""),
                      failed_.size() < names_.size() ? " (the others are done)" : ""),
          error_));
    }
    finish_with([this](JsonWriter& json) {
      json.name("pipelines").open_array();
      for (const auto& [name, active_relay] : names_) {
        json.open_object().name("name").text(name);
        json.name("paused_by_operator").boolean(order_ != PauseOrder::resume);
        if (order_ == PauseOrder::pause_all) json.name("paused_for_all").boolean(true);
        if (!active_relay.empty()) json.name("active_relay").text(active_relay);
        json.close_object();
      }
      json.close_array();
    });
  }

  const PauseOrder order_;
  std::vector<Named> names_;
  std::list<Change> changes_;
  std::vector<std::string> failed_;
  Error error_;
};

}  // namespace

Result<std::unique_ptr<LetterJob>> make_pause_job(ControlServer& server, Log& log,
                                                  const ControlRequest& request,
                                                  const std::vector<ControlTarget*>& targets,
                                                  Now now) {
  OUTRIDER_TRY(const PauseOrder order, pause_order_of(request));
  for (const ControlTarget* target : targets) {
    if (order == PauseOrder::pause_all) OUTRIDER_TRY(check_pause_has_place(*target));
  }
  auto job = std::make_unique<PauseJob>(server, request.session, order, now);
  for (ControlTarget* target : targets) {
    job->add(*target, now);
    log.write(
        LogLevel::warn, pause_log_message(order),
        {{"pipeline", target->name()},
         request.peer.empty() ? LogField("uid", request.uid) : LogField("peer", request.peer)});
  }
  return job;
}

}  // namespace outrider
