// ControlTarget: one pipeline as the commands of the control socket see it.
//
// What a command may ask of a pipeline and no more, so that the commands can be tested without a
// database and a broker. Thread: loop. The adapter over a real pipeline is in control_status.h.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/json.h"
#include "core/ports/dead_letter_store.h"
#include "core/relay/dead_letter_retry.h"
#include "service/pipeline/republish.h"

namespace outrider {

class GapBook;
class Relay;
class RequestBox;
class SupervisedPipeline;

inline constexpr char kStandbyCode[] = "STANDBY";

/// How a command on this host names this process, so that the status page can print whole ones.
struct CommandAccess {
  std::string control_socket;            ///< Empty: none.
  std::vector<std::string> config_args;  ///< Such as -c and an absolute path; never a --set value.
};

class ControlTarget {
 public:
  virtual ~ControlTarget() = default;

  virtual const std::string& name() const = 0;
  /// One JSON object; its fields are documented in docs/reference/control-protocol.md.
  virtual void append_status(JsonWriter& json, Now now) const = 0;
  /// For `trace`; null only in tests.
  virtual const SupervisedPipeline* supervised() const { return nullptr; }

  /// Null unless the pipeline reads a slot within a service.
  virtual SupervisedPipeline* for_repair() { return nullptr; }
  /// The commands of standby relays; null where there are none.
  virtual RequestBox* request_box() { return nullptr; }

  virtual void pause(Now now) = 0;
  virtual void resume(Now now) = 0;

  struct Health {
    bool ready = false;
    std::optional<Error> failure;  ///< Stopped by this, and no restart is on its way.
    std::string reason;
    std::string cause = {};  ///< Why it is not ready and what to do, without library text.
  };
  virtual Health health() const = 0;
  /// Of a failed pipeline. Errors: its configuration is refused, or the process is stopping.
  virtual Result<> request_restart() = 0;

  /// Fails with kStandbyCode, and names the active relay, if this relay waits for the slot.
  virtual Result<> require_active() const { return {}; }
  /// Changes when another relay has held the slot, which ends what this one had begun.
  virtual std::uint64_t tenure() const { return 0; }

  /// On a standby, the gaps that the active relay has told of; else null.
  virtual const GapBook* gaps_of_active() const { return nullptr; }
  /// Null with polling, which has no gaps. Errors: this relay does not know them now.
  virtual Result<GapBook*> gaps() { return nullptr; }

  /// The commands' seat at the table of dead letters; null when there is none.
  virtual DeadLetterReader* letters() = 0;
  /// Why there is none.
  virtual Error no_letters() const = 0;

  /// Errors: the rows cannot be read or mapped.
  virtual Result<std::unique_ptr<Republish>> republish(const RepublishOrder& order) {
    static_cast<void>(order);
    return fail(ErrorKind::configuration, "this pipeline has no tables to read");
  }

  /// For `skip`. Errors: the pipeline does not run.
  virtual Result<Relay*> running_relay() {
    return fail(ErrorKind::configuration, "this pipeline has no events to skip");
  }

  virtual bool start_retry(const RetryRequest& request) = 0;
  virtual void cancel_retry() {}
  /// While on, no letter is sent again. True as soon as none is on its way.
  virtual bool hold_retries(bool on) = 0;
  /// A letter of this key is gone, so those behind it may be sent.
  virtual void retry_parked_key(const std::string& /*key*/) {}
  /// Each event is given by its id and its table.
  virtual void note_discarded(const std::set<std::pair<std::string, std::string>>& /*events*/) {}
  virtual RetryProgress retry_progress() const = 0;
};

}  // namespace outrider
