#include "commands/shared/relay/relay_connection.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "service/control/control_server.h"

namespace outrider {
namespace {

constexpr int kSilenceMs = std::chrono::milliseconds(kSilenceMax).count();

tl::unexpected<Error> no_relay(const std::string& path, int error) {
  const std::string message = "no relay answers at \"" + path + "\": " + std::strerror(error);
  switch (error) {
    case ENOENT:
    case ECONNREFUSED:
      return fail(ErrorKind::fatal, message,
                  "start the relay, or if it runs, check that its control.socket is this path");
    case EACCES:
    case EPERM:
      return fail(ErrorKind::configuration, message, "run the command as the relay's user or root");
    default:
      return fail(ErrorKind::fatal, message, "check that the path is the relay's control.socket");
  }
}

}  // namespace

Result<RelayConnection> RelayConnection::ask(const std::string& path, std::string_view command,
                                             const ControlArguments& arguments) {
  if (path.empty() || path.size() > kControlPathBytesMax) {
    return no_relay(path, ENAMETOOLONG);
  }
  RelayConnection line(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path, path.data(), path.size());
  if (line.fd_.get() < 0 || ::connect(line.fd_.get(), reinterpret_cast<const sockaddr*>(&address),
                                      sizeof(address)) != 0) {
    return no_relay(path, errno);
  }
  line.send_all(control_request_line(command, arguments) + "\n");
  return line;
}

void RelayConnection::send_all(const std::string& text) const {
  for (std::size_t sent = 0; sent < text.size();) {
    const ssize_t count = send(fd_.get(), text.data() + sent, text.size() - sent, MSG_NOSIGNAL);
    if (count < 0 && errno != EINTR) {
      return;
    }
    sent += count > 0 ? static_cast<std::size_t>(count) : 0;
  }
}

Result<std::optional<std::string>> RelayConnection::next() {
  std::size_t looked = 0;
  while (true) {
    const std::size_t end = buffer_.find('\n', looked);
    if (end != std::string::npos) {
      std::string line = buffer_.substr(0, end);
      buffer_.erase(0, end + 1);
      return std::optional<std::string>(std::move(line));
    }
    looked = buffer_.size();
    OUTRIDER_TRY(const bool more, read_more());
    if (!more) {
      return std::optional<std::string>();
    }
  }
}

Result<bool> RelayConnection::read_more() {
  pollfd wanted{fd_.get(), POLLIN, 0};
  int ready = 0;
  do {
    ready = poll(&wanted, 1, kSilenceMs);
  } while (ready < 0 && errno == EINTR);
  if (ready == 0) {
    return fail(ErrorKind::fatal,
                "the relay has not answered for " + std::to_string(kSilenceMax.count()) + " s",
                "see its log and /livez; the command may still have been carried out");
  }
  std::array<char, 65536> bytes;
  const ssize_t count = recv(fd_.get(), bytes.data(), bytes.size(), 0);
  if (count > 0) {
    buffer_.append(bytes.data(), static_cast<std::size_t>(count));
  }
  return count > 0 || (count < 0 && errno == EINTR);
}

}  // namespace outrider
