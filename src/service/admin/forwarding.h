// Commands that only the holder of the slot can carry out, when a standby relay is asked for them.
//
// The standby's job leaves the request in the source database, and passes on the answer. The
// holder's RequestDesk submits it to its own control server, as if a client had sent it. Thread:
// loop. The server and the log must outlive both.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "service/admin/letter_jobs.h"
#include "service/observe/log.h"

namespace outrider {

bool needs_slot_holder(const ControlRequest& request);

/// `target` is a standby of a real pipeline, and `refusal` says so. It need not outlive the job.
std::unique_ptr<LetterJob> make_forwarding_job(ControlServer& server, ControlRequest request,
                                               const ControlTarget& target, Error refusal, Now now);

class RequestDesk {
 public:
  RequestDesk(ControlServer& server, Log& log) : server_(server), log_(log) {}

  /// Call it in each turn, after the commands.
  void turn(const std::vector<ControlTarget*>& targets);
  void forget(const ControlTarget& target);
  /// An answer is written in the pipeline's next turn.
  std::optional<MonoTime> deadline() const {
    return has_answered_ ? std::optional(MonoTime()) : std::nullopt;
  }

 private:
  struct Served {
    ControlTarget* target;
    std::string id;
    std::shared_ptr<const ControlAnswer> answer;
    std::size_t lines = 0;  ///< Those that were passed on.
  };

  Result<> serve(ControlTarget& target, const std::string& id, std::string line);

  ControlServer& server_;
  Log& log_;
  std::list<Served> served_;
  bool has_answered_ = false;
};

}  // namespace outrider
