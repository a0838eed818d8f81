// LetterJob: one command about dead letters, carried out a piece a turn.
//
// While a job reads it is the only one at its place (ControlCommands queues them). It writes to the
// client only while there is room, and never waits. A client that goes away ends list and
// discard; a retry that has begun goes on without it. Thread: loop. The target and the server
// outlive the job.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "base/json.h"
#include "service/admin/control_target.h"
#include "service/control/control_server.h"

namespace outrider {

enum class LetterCommand : std::uint8_t { list, show, retry, discard, release };

struct LetterOrder {
  LetterCommand command = LetterCommand::list;
  DeadLetterFilter filter;
  std::string topic;     ///< Of retry: send there.
  bool dry_run = false;  ///< List what would be done.
  bool ahead = false;    ///< Of retry: pass the earlier letters of a parked key.

  std::int64_t limit = 0;      ///< Of list: the size of a page, or 0 for all letters.
  std::int64_t after = 0;      ///< Of list: the `next` of the page before.
  std::int64_t bytes_max = 0;  ///< Of show: longer values are cut; 0 for none.
};

inline bool only_lists(const LetterOrder& order) {
  return order.command == LetterCommand::list || order.command == LetterCommand::show ||
         order.dry_run;
}

class LetterJob {
 public:
  LetterJob(ControlServer& server, std::uint64_t session, Now now)
      : server_(server), session_(session), progress_at_(now.mono + kProgressInterval) {}
  virtual ~LetterJob() = default;
  /// Go on; true when there is nothing left to do. `at_place`: false while another job reads.
  virtual bool step(bool at_place, Now now) = 0;
  /// True if step() must still be called when the client is gone, to finish what is in flight.
  virtual bool outlives_client() const { return false; }
  /// No other job may be at the place.
  virtual bool reads() const { return false; }
  /// Ends a retry or discard early, with an answer that says what was done. False for other jobs.
  virtual bool cancel() { return false; }
  /// The pipeline is about to be removed from the process.
  virtual void forget(const ControlTarget& /*target*/) {}
  /// When step() is due although no descriptor wakes the loop.
  virtual MonoTime deadline() const { return progress_at_; }

 protected:
  void fail_with(const Error& error) { server_.finish(session_, control_error_line(error)); }

  /// `fill` writes the members of the result.
  template <typename Fill>
  void finish_with(Fill&& fill) {
    JsonWriter json;
    json.open_object().name("result").open_object();
    fill(json);
    server_.finish(session_, json.close_object().close_object().json());
  }

  /// Once a second, if the client has room. `fill` writes the members of the progress.
  template <typename Fill>
  void tell_progress(Now now, Fill&& fill) {
    if (now.mono < progress_at_) return;
    progress_at_ = now.mono + kProgressInterval;
    if (!server_.has_room(session_)) return;
    JsonWriter json;
    fill(json.open_object().name("progress").open_object());
    server_.write_line(session_, json.close_object().close_object().json());
  }

  ControlServer& server_;
  const std::uint64_t session_;

 private:
  static constexpr std::chrono::seconds kProgressInterval{1};
  MonoTime progress_at_;
};

std::unique_ptr<LetterJob> make_letter_job(ControlServer& server, std::uint64_t session,
                                           ControlTarget& target, LetterOrder order, Now now);

/// "2026-02-03T04:05:06.789Z"
std::string time_text(WallTime time);

}  // namespace outrider
