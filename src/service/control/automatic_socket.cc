#include "service/control/automatic_socket.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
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

std::string user_folder_name(uid_t user) { return "outrider-" + std::to_string(user); }

std::string user_folder_in(const fs::path& parent) {
  std::error_code ignored;
  const fs::path real = fs::canonical(parent, ignored);
  return (real.empty() ? parent : real) / user_folder_name(geteuid());
}

/// A container whose root is read-only can still write to /dev/shm.
std::vector<fs::path> usual_parents() { return {"/tmp", "/dev/shm"}; }

/// Returns TMPDIR, if a socket's path fits below it.
std::optional<fs::path> chosen_parent() {
  constexpr std::string_view kLongestName = "/4294967295-8.sock";
  const char* chosen = std::getenv("TMPDIR");
  if (chosen == nullptr || *chosen != '/' ||
      user_folder_in(chosen).size() + kLongestName.size() > kControlPathBytesMax) {
    return std::nullopt;
  }
  return chosen;
}

/// Whether the folder is named after its owner, who alone may write to it. Root takes any owner.
bool is_private_folder(const fs::path& folder) {
  struct stat found {};
  return lstat(folder.c_str(), &found) == 0 && S_ISDIR(found.st_mode) &&
         folder.filename() == user_folder_name(found.st_uid) &&
         (found.st_uid == geteuid() || geteuid() == 0) &&
         (found.st_mode & (S_IWGRP | S_IWOTH)) == 0;
}

bool is_own_private_folder(const fs::path& folder) {
  struct stat found {};
  return is_private_folder(folder) && lstat(folder.c_str(), &found) == 0 &&
         found.st_uid == geteuid();
}

/// The private folders of relays that have another TMPDIR, and for root those of other users. The
/// kernel lists the sockets of running relays, and an exit note is looked for under `parents`.
std::vector<std::string> further_folders(const std::vector<fs::path>& parents) {
  std::set<std::string> folders;
  const auto consider = [&folders](const fs::path& folder) {
    if (folder.filename().string().starts_with("outrider-") && is_private_folder(folder)) {
      folders.insert(folder);
    }
  };
  std::ifstream sockets("/proc/net/unix");
  for (std::string line; std::getline(sockets, line);) {
    const std::size_t blank = line.find(" /");
    if (blank != std::string::npos) consider(fs::path(line.substr(blank + 1)).parent_path());
  }
  for (const fs::path& parent : parents) {
    std::error_code failed;
    const fs::path real = fs::path(user_folder_in(parent)).parent_path();
    for (fs::directory_iterator each(real, failed); each != fs::directory_iterator();
         each.increment(failed)) {
      consider(each->path());
    }
  }
  return {folders.begin(), folders.end()};
}

struct FoundSockets {
  /// A link is not followed, since another user could lead root to any socket with it.
  void look_in(const std::vector<std::string>& folders, const std::string& config_file,
               bool (*has_exit_note)(const std::string& path)) {
    for (const std::string& folder : folders) {
      for (int number = 1; number <= kRelaysPerFileMax; ++number) {
        const std::string path = socket_in(folder, config_file, number);
        std::error_code ignored;
        if (fs::is_symlink(path, ignored)) continue;
        if (SocketFile::is_answered(path)) answered.insert(path);
        if (exited.empty() && has_exit_note(path)) exited = path;
      }
    }
  }

  std::set<std::string> answered;
  std::string exited;
};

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
  const std::optional<fs::path> chosen = chosen_parent();
  std::optional<Error> first_failure;
  for (const fs::path& parent : chosen ? std::vector{*chosen} : usual_parents()) {
    const std::string folder = user_folder_in(parent);
    // A failed mkdir() is caught by is_own_private_folder().
    static_cast<void>(mkdir(folder.c_str(), S_IRWXU));
    Result<AutomaticSocket> opened =
        fail(ErrorKind::configuration,
             "cannot make \"" + folder + "\" a private folder for the control socket",
             "set control.socket to a path in a folder that the relay's user may write to");
    if (is_own_private_folder(folder)) opened = open_in(loop, folder, config_file);
    if (opened) return opened;
    if (!first_failure) first_failure = opened.error();
  }
  return fail(first_failure.value_or(Error()));
}

Result<std::string> find_automatic_socket(const std::string& config_file,
                                          bool (*has_exit_note)(const std::string& path)) {
  std::vector<fs::path> parents = usual_parents();
  if (const std::optional<fs::path> chosen = chosen_parent()) {
    parents.insert(parents.begin(), *chosen);
  }
  std::vector<std::string> folders = service_folders(config_file);
  for (const fs::path& parent : parents) {
    const std::string folder = user_folder_in(parent);
    if (is_own_private_folder(folder)) folders.push_back(folder);
  }
  FoundSockets found;
  found.look_in(folders, config_file, has_exit_note);
  // These come second, so that no other user can get between root and a service's relay.
  if (found.answered.empty()) found.look_in(further_folders(parents), config_file, has_exit_note);
  const std::set<std::string>& answered = found.answered;
  if (answered.size() == 1) return *answered.begin();
  if (answered.empty() && !found.exited.empty()) return found.exited;
  const std::string file = config_file.empty() ? "this configuration" : '"' + config_file + '"';
  if (answered.empty()) {
    return fail(ErrorKind::fatal, "no relay answers for " + file,
                "start the relay if it is not running; otherwise name its file with -c or "
                "--debezium, on its host, as its user or as root; or pass --socket with the "
                "control_socket that it logged at its start");
  }
  return fail(ErrorKind::configuration, "several relays on this host run " + file,
              "choose one with --socket " + join(answered, " or --socket ", shell_word));
}

}  // namespace outrider
