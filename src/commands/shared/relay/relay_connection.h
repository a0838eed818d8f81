// RelayConnection is one request to a relay's control socket, and the lines of its answer.
//
// It is for commands, and blocks. It gives up when the relay says nothing for kSilenceMax.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "base/unique_fd.h"
#include "service/control/control_request.h"

namespace outrider {

/// A relay that is alive says something once a second while a command is under way.
inline constexpr std::chrono::seconds kSilenceMax{30};

class RelayConnection {
 public:
  /// Connects, and sends the request.
  static Result<RelayConnection> ask(const std::string& path, std::string_view command,
                                     const ControlArguments& arguments);

  /// The next line; nothing at the end.
  Result<std::optional<std::string>> next();

 private:
  explicit RelayConnection(int fd) : fd_(fd) {}

  /// A relay that does not want the request answers before it has read it all: no error here.
  void send_all(const std::string& text) const;
  Result<bool> read_more();

  UniqueFd fd_;
  std::string buffer_;
};

}  // namespace outrider
