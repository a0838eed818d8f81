// Chooses the path of the control socket for `control.socket: auto`, the default.
//
// The socket's name is a hash of the configuration file's path, so a command finds it without
// reading the file. Relays that share a file get numbered sockets. Only directories in which no
// other user can create a socket are used: the /run directory of the systemd unit or container
// image, or a private temporary directory. Root also looks in those of other users.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "service/control/control_server.h"

namespace outrider {

inline constexpr std::string_view kAutomaticSocket = "auto";
inline constexpr int kRelaysPerFileMax = 8;

struct AutomaticSocket {
  std::unique_ptr<ControlServer> server;
  std::string path;
};

/// Opens the control socket in the first usable folder, or returns why none is.
/// `config_file` is empty if the relay has no configuration file.
Result<AutomaticSocket> open_automatic_socket(EventLoop& loop, const std::string& config_file);

/// Returns the socket path of the relay that runs `config_file`, or else a path where a stopped
/// relay recorded its exit (`has_exit_note`). Errors: `fatal` if there is neither, `configuration`
/// if several relays run the file.
Result<std::string> find_automatic_socket(const std::string& config_file,
                                          bool (*has_exit_note)(const std::string& path));

}  // namespace outrider
