#include "service/control/automatic_socket.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <set>
#include <utility>
#include <vector>

#include "base/murmur2.h"
#include "base/text.h"
#include "service/control/socket_file.h"

namespace outrider {
namespace {

namespace fs = std::filesystem;

std::string socket_in(const std::string& folder, const std::string& config_file, int number) {
  std::error_code ignored;
  const fs::path file = fs::absolute(config_file, ignored);
  // Resolve symlinks only in the directory: Kubernetes retargets the file's link on each ConfigMap
  // update.
  std::string identity = fs::weakly_canonical(file.parent_path(), ignored) / file.filename();
  if (identity == "/dev/stdin") identity += std::to_string(getpid());
  return folder + "/" + std::to_string(murmur2(identity)) + "-" + std::to_string(number) + ".sock";
}

std::vector<std::string> service_folders(const std::string& config_file) {
  return {"/run/outrider-" + fs::path(config_file).stem().string(), "/run/outrider"};
}

std::string user_folder_in(const char* parent) {
  const fs::path base = parent != nullptr && *parent == '/' ? parent : "/tmp";
  std::error_code ignored;
  const fs::path real = fs::canonical(base, ignored);
  return (real.empty() ? base : real) / ("outrider-" + std::to_string(geteuid()));
}

bool is_private_folder(const std::string& folder) {
  struct stat found {};
  return lstat(folder.c_str(), &found) == 0 && S_ISDIR(found.st_mode) &&
         found.st_uid == geteuid() && (found.st_mode & (S_IWGRP | S_IWOTH)) == 0;
}

Result<AutomaticSocket> open_in(EventLoop& loop, const std::string& folder,
                                const std::string& config_file) {
  for (int number = 1;; ++number) {
    std::string path = socket_in(folder, config_file, number);
    auto server = ControlServer::create(loop, path);
    if (server) return AutomaticSocket{std::move(*server), std::move(path)};
    if (number == kRelaysPerFileMax || !SocketFile::is_answered(path)) {
      return fail(std::move(server).error());
    }
  }
}

}  // namespace

Result<AutomaticSocket> open_automatic_socket(EventLoop& loop, const std::string& config_file) {
  for (const std::string& folder : service_folders(config_file)) {
    if (auto opened = open_in(loop, folder, config_file)) return opened;
  }
  const std::string folder = user_folder_in(std::getenv("TMPDIR"));
  // A failed mkdir() is caught by is_private_folder().
  static_cast<void>(mkdir(folder.c_str(), S_IRWXU));
  if (!is_private_folder(folder)) {
    return fail(ErrorKind::configuration,
                "cannot make \"" + folder + "\" a private folder for the control socket",
                "set control.socket to a path in a folder that the relay's user may write to");
  }
  return open_in(loop, folder, config_file);
}

Result<std::string> find_automatic_socket(const std::string& config_file,
                                          bool (*has_exit_note)(const std::string& path)) {
  std::vector<std::string> folders = service_folders(config_file);
  for (const std::string& folder :
       {user_folder_in(std::getenv("TMPDIR")), user_folder_in("/tmp")}) {
    if (is_private_folder(folder)) folders.push_back(folder);
  }
  std::set<std::string> answered;
  std::string exited;
  for (const std::string& folder : folders) {
    for (int number = 1; number <= kRelaysPerFileMax; ++number) {
      const std::string path = socket_in(folder, config_file, number);
      if (SocketFile::is_answered(path)) answered.insert(path);
      if (exited.empty() && has_exit_note(path)) exited = path;
    }
  }
  if (answered.size() == 1) return *answered.begin();
  if (answered.empty() && !exited.empty()) return exited;
  const std::string file = config_file.empty() ? "this configuration" : '"' + config_file + '"';
  if (answered.empty()) {
    return fail(ErrorKind::fatal, "no relay answers for " + file,
                "check that one runs on this host with that file, as your user; or pass --socket "
                "with the control_socket that it logged at its start");
  }
  return fail(ErrorKind::configuration, "several relays on this host run " + file,
              "choose one with --socket " + join(answered, " or --socket ", shell_word));
}

}  // namespace outrider
