// How a command finds a running relay and asks it something.
//
// The socket is --socket, or control.socket of the configuration. The calls block, and give up when
// the relay says nothing for kSilenceMax.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/json.h"
#include "base/result.h"
#include "config/load.h"
#include "service/control/control_request.h"

namespace outrider {

/// What `dead-letters` takes, as it is typed.
struct LetterFlags {
  std::vector<std::string> numbers;
  std::vector<std::string> ids;
  std::string reason;
  std::string type;
  std::string aggregate_id;
  std::string key;
  std::string older_than;  ///< "90s", "10m", "2h", "7d"
  std::string topic;
  std::string for_topic;
  bool all = false;
  bool dry_run = false;
  bool ahead = false;
  bool accept_loss = false;
  bool yes = false;   ///< Of `discard`: do not ask.
  bool full = false;  ///< Of `show`: long values are not shortened.
};

/// What `republish` takes, as it is typed.
struct RepublishFlags {
  std::string where;
  std::vector<std::string> ids;
  std::string time_column;
  std::string table;
  bool missing = false;
};

struct CommandFlags {
  std::string command;  ///< "dead-letters.list", as on the wire.
  std::string socket;
  std::string pipeline;
  std::string level;                 ///< Of `log-level`.
  std::vector<std::string> restart;  ///< Of `reload`.
  bool json = false;
  bool keep = false;   ///< Of `pause`.
  bool watch = false;  ///< Of status: again each second until interrupted.
  std::string since;
  std::string until;
  std::int64_t timeout_seconds = 60;  ///< For a wait without progress; 0 is no limit.
  LetterFlags letters;
  RepublishFlags republish;
};

/// The status of the relay at this socket, or nothing if none is running. Errors: it turns us away,
/// or (fatal) it does not answer.
Result<std::optional<JsonDom>> relay_status(const std::string& socket);

/// --socket, or else the socket of the configuration.
Result<std::string> control_socket_path(const LoadRequest& request, const CommandFlags& flags);

struct RelayReply {
  std::vector<JsonDom> rows;
  JsonDom result;  ///< Null if the answer was cut off at `rows_max`.
};
/// Sends one request. An answer that the relay reports as unfinished after `deadline` is an error.
/// With `rows_max` 0 the rows are skipped. `on_progress` can end the wait with an error.
Result<RelayReply> query_relay(const std::string& socket, std::string_view command,
                               const ControlArguments& arguments, MonoTime deadline = {},
                               std::size_t rows_max = 1,
                               const std::function<Result<>(const JsonDom&)>& on_progress = {});

}  // namespace outrider
