#include "service/daemon/exit_note.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <utility>
#include <vector>

#include "base/unique_fd.h"

namespace outrider {
namespace {

constexpr std::size_t kExitNoteBytesMax = 1U << 20U;

std::string exit_note_path(const std::string& socket_path) { return socket_path + ".exit"; }

void copy_note_value(JsonWriter& json, const JsonDom& value) {
  if (value.kind() == JsonKind::object) {
    json.open_object();
    for (const auto& [name, member] : value.members()) copy_note_value(json.name(name), member);
    json.close_object();
  } else if (value.kind() == JsonKind::array) {
    json.open_array();
    for (const JsonDom& element : value.elements()) copy_note_value(json, element);
    json.close_array();
  } else if (value.kind() == JsonKind::string) {
    json.text(value.text());
  } else {
    value.kind() == JsonKind::null ? json.null() : json.raw(value.text());
  }
}

}  // namespace

void write_exit_note(const std::string& socket_path, const std::string& json) {
  // Use O_EXCL, which follows no symlink that another user may have planted in the directory.
  const UniqueFd file(::open(exit_note_path(socket_path).c_str(),
                             O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR));
  if (file.get() >= 0 &&
      std::cmp_not_equal(::write(file.get(), json.data(), json.size()), json.size())) {
    remove_exit_note(socket_path);
  }
}

void remove_exit_note(const std::string& socket_path) {
  (void)::unlink(exit_note_path(socket_path).c_str());
}

void drop_from_exit_note(const std::string& socket_path, const std::string& pipeline) {
  std::vector<JsonDom> failed =
      read_exit_note(socket_path).value_or(JsonDom())["pipelines"].elements();
  const auto is_it = [&pipeline](const JsonDom& each) { return each["name"].text() == pipeline; };
  if (std::erase_if(failed, is_it) == 0) return;
  remove_exit_note(socket_path);
  if (failed.empty()) return;
  JsonWriter json;
  json.open_object().name("pipelines").open_array();
  for (const JsonDom& each : failed) copy_note_value(json, each);
  write_exit_note(socket_path, json.close_array().close_object().json());
}

bool has_exit_note(const std::string& socket_path) {
  return ::access(exit_note_path(socket_path).c_str(), F_OK) == 0;
}

std::optional<JsonDom> read_exit_note(const std::string& socket_path) {
  const UniqueFd file(
      ::open(exit_note_path(socket_path).c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  if (file.get() < 0) return std::nullopt;
  std::string json(kExitNoteBytesMax, '\0');
  const ssize_t size = ::read(file.get(), json.data(), json.size());
  if (size <= 0) return std::nullopt;
  json.resize(static_cast<std::size_t>(size));
  return JsonDom::parse(json);
}

}  // namespace outrider
