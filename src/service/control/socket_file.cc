#include "service/control/socket_file.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "service/control/control_server.h"

namespace outrider {
namespace {

constexpr int kBacklog = 16;
constexpr int kLockPauseMs = 20;

tl::unexpected<Error> refused(const std::string& path, const std::string& why,
                              const std::string& hint) {
  return fail(ErrorKind::configuration, "cannot open the control socket \"" + path + "\": " + why,
              hint);
}

tl::unexpected<Error> refused(const std::string& path, int error) {
  switch (error) {
    case ENOENT:
    case ENOTDIR:
      return refused(path, std::strerror(error),
                     "make its folder, owned by the relay's user, or set control.socket to a path "
                     "in one that exists");
    case EACCES:
    case EPERM:
    case EROFS:
      return refused(path, std::strerror(error),
                     "let the relay's user write to the folder, or set control.socket to a path "
                     "in one that it may write to");
    default:
      return refused(path, std::strerror(error),
                     "set control.socket to a path where this process may make a socket");
  }
}

std::string folder_of(const std::string& path) {
  return path.find('/') == std::string::npos ? "." : path.substr(0, path.rfind('/') + 1);
}

sockaddr_un address_of(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::memcpy(address.sun_path, path.data(), path.size());
  return address;
}

int unix_socket() { return socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); }

/// Zero if a process listens at the path, or else the errno of the attempt to connect.
int probe(const std::string& path) {
  const UniqueFd socket(unix_socket());
  if (socket.get() < 0) {
    return errno;
  }
  const sockaddr_un address = address_of(path);
  const int result =
      connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address));
  // A full queue of connections (EAGAIN) is a living process too.
  return result == 0 || errno == EAGAIN ? 0 : errno;
}

/// Nothing is there any more, or an error.
Result<> clear_the_way(const std::string& path) {
  struct stat found {};
  if (lstat(path.c_str(), &found) != 0) {
    return errno == ENOENT ? Result<>() : Result<>(refused(path, errno));
  }
  if (!S_ISSOCK(found.st_mode)) {
    return refused(path, "a file that is not a socket has this name",
                   "move it away, or set control.socket to another path");
  }
  const int error = probe(path);
  if (error == 0) {
    return refused(path, "a running process answers there",
                   "stop that relay, or give each relay on this machine a control.socket of its "
                   "own");
  }
  if (error != ECONNREFUSED && error != ENOENT) {
    return refused(path, error);
  }
  return unlink(path.c_str()) == 0 || errno == ENOENT ? Result<>() : Result<>(refused(path, errno));
}

Result<> lock_folder(const std::string& path, int folder) {
  for (int waited_ms = 0; flock(folder, LOCK_EX | LOCK_NB) != 0; waited_ms += kLockPauseMs) {
    if (errno != EWOULDBLOCK && errno != EINTR) {
      return {};  // A file system without locks: the probe alone has to do.
    }
    if (waited_ms >= kFolderLockMax.count()) {
      return refused(path, "another process holds a lock on its folder",
                     "give the socket a folder that nobody else locks");
    }
    (void)poll(nullptr, 0, kLockPauseMs);
  }
  return {};
}

}  // namespace

SocketFile::~SocketFile() {
  if (fd() >= 0 && is_in_place()) {
    (void)unlink(path_.c_str());
  }
}

bool SocketFile::is_answered(const std::string& path) {
  return path.size() <= kControlPathBytesMax && probe(path) == 0;
}

bool SocketFile::is_in_place() const {
  struct stat found {};
  return lstat(path_.c_str(), &found) == 0 && found.st_dev == device_ && found.st_ino == inode_;
}

Result<SocketFile> SocketFile::open(const std::string& path) {
  if (path.size() > kControlPathBytesMax || path.find('\0') != std::string::npos || path.empty()) {
    return refused(path,
                   "a socket's path has 1 to " + std::to_string(kControlPathBytesMax) +
                       " bytes, none of them zero",
                   "set control.socket to a shorter path");
  }
  const UniqueFd folder(
      ::open(folder_of(path).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NONBLOCK));
  if (folder.get() < 0) {
    return refused(path, errno);
  }
  OUTRIDER_TRY(lock_folder(path, folder.get()));
  OUTRIDER_TRY(clear_the_way(path));
  UniqueFd socket(unix_socket());
  const sockaddr_un address = address_of(path);
  struct stat made {};
  if (socket.get() < 0 || fchmod(socket.get(), S_IRUSR | S_IWUSR) != 0 ||
      bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0 ||
      listen(socket.get(), kBacklog) != 0 || lstat(path.c_str(), &made) != 0) {
    return refused(path, errno);
  }
  SocketFile file;
  file.fd_ = std::move(socket);
  file.path_ = path;
  file.device_ = made.st_dev;
  file.inode_ = made.st_ino;
  return file;
}

}  // namespace outrider
