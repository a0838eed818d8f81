#include "tidy/tidy_rules.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <map>
#include <optional>
#include <set>

namespace outrider::tidy {
namespace {

using Words = std::set<std::string, std::less<>>;

struct Room {
  Words rooms;    ///< Modules whose headers may be included.
  Words headers;  ///< Single headers of other modules.
  /// Composes the product: may also include any header of a module that does not compose, and any
  /// library in a .cc.
  bool composes = false;
};

/// The module table of docs/internals/architecture.md. base and config/config.h are open to every
/// module.
const std::map<std::string, Room, std::less<>>& room_table() {
  static const std::map<std::string, Room, std::less<>> table = {
      {"base", {}},
      {"base/loop", {}},
      {"base/net", {{"base/loop"}, {}}},
      {"base/aws", {{"base/loop"}, {}}},
      {"base/crash", {}},
      {"config", {}},
      {"core/model", {}},
      {"core/ports", {{"core/model"}, {}}},
      {"core/decode", {{"core/model"}, {}}},
      {"core/route", {{"core/model"}, {}}},
      {"core/checkpoint", {{"core/model", "core/ports"}, {}}},
      {"core/relay",
       {{"core/model", "core/ports", "core/route"},
        {"core/decode/decoder.h", "core/checkpoint/recovery_progress.h"}}},
      {"formats/debezium", {{"core/model", "core/route"}, {}}},
      {"formats/registry", {{"core/model", "core/route", "base/loop", "base/net"}, {}}},
      {"postgres",
       {{"core/model", "core/ports", "core/checkpoint", "base/loop", "base/aws"},
        {"core/decode/decoder.h", "core/decode/streamed_transactions.h",
         "core/route/default_headers.h",
         "core/route/outbox_layout.h", "core/route/table_rule.h", "core/route/event_filter.h",
         "core/route/impossible_entries.h"}}},
      {"sinks/driver", {{"core/ports", "base/loop", "config"}, {}}},
      {"sinks/kafka",
       {{"core/model", "core/ports", "core/checkpoint", "base/loop", "base/aws", "config",
         "sinks/driver"},
        {}}},
      {"sinks/keyed",
       {{"core/model", "core/ports", "config", "sinks/driver"}, {"core/route/topic_name.h"}}},
      {"sinks/rabbitmq",
       {{"core/model", "core/ports", "base/loop", "base/net", "config", "sinks/driver"},
        {"core/route/template_parts.h", "sinks/keyed/transport.h", "sinks/keyed/keyed_driver.h"}}},
      {"sinks/sqs",
       {{"core/model", "core/ports", "base/loop", "base/aws", "base/net", "sinks/driver"},
        {"sinks/keyed/transport.h", "sinks/keyed/paced_transport.h",
         "sinks/keyed/keyed_driver.h"}}},
      {"sinks/webhook",
       {{"core/model", "core/ports", "base/loop", "base/net", "config", "sinks/driver"},
        {"sinks/keyed/transport.h", "sinks/keyed/paced_transport.h", "sinks/keyed/request_pace.h",
         "sinks/keyed/keyed_driver.h"}}},
      {"sinks/nats",
       {{"core/model", "core/ports", "base/loop", "config", "sinks/driver"},
        {"sinks/keyed/transport.h", "sinks/keyed/paced_transport.h",
         "sinks/keyed/keyed_driver.h"}}},
      {"sinks/handler",
       {{"core/model", "core/ports", "base/loop", "config", "sinks/driver", "client"},
        {"sinks/keyed/transport.h", "sinks/keyed/keyed_driver.h"}}},
      {"sinks/stdout", {{"core/model", "core/ports", "base/loop"}, {}}},
      {"service/observe", {{"base/loop"}, {}}},
      {"service/control", {{"core/model", "core/ports", "base/loop"}, {}}},
      {"service/spans",
       {{"core/model", "core/ports", "base/loop", "base/net", "config", "service/observe"},
        {"core/route/trace_headers.h"}}},
      {"client", {}},
      {"service/pipeline", {{}, {}, true}},
      {"service/metrics", {{"service/pipeline"}, {}, true}},
      {"service/admin", {{"service/pipeline"}, {}, true}},
      {"service/daemon", {{"service/pipeline", "service/metrics", "service/admin"}, {}, true}},
      {"service/embedded", {{"service/pipeline", "service/daemon"}, {}, true}},
      {"commands",
       {{"service/pipeline", "service/metrics", "service/admin", "service/daemon"}, {}, true}},
  };
  return table;
}

/// The module of a path below src or include/outrider: its first two folders or its first one. A
/// sink's config folder is part of config.
std::string module_at(std::string_view path) {
  if (path == "embedded.h" || path.starts_with("event_batch")) return "client";
  if (path.starts_with("sinks/") && path.find("/config/") != path.npos) return "config";
  const std::string first(path.substr(0, path.find('/')));
  const std::string both(path.substr(0, path.find('/', first.size() + 1)));
  return room_table().count(both) == 0 && room_table().count(first) != 0 ? first : both;
}

struct Library {
  std::string_view prefix;  ///< How its headers begin.
  Words rooms;              ///< Modules that may use it, beside those that compose.
  bool cc_only;             ///< Heavy: never in a header.
};

const std::vector<Library>& libraries() {
  static const std::vector<Library> table = {
      {"tl/expected.hpp", {"base"}, false},
      {"rapidjson/", {"base"}, true},
      {"utf8.h", {"base"}, true},
      {"libpq-fe.h", {"postgres", "client"}, false},
      {"pqxx/", {"client"}, false},
      {"libpq/", {"postgres"}, true},
      {"mimalloc.h", {"postgres"}, true},
      {"librdkafka/", {"sinks/kafka", "client"}, false},
      {"aws/", {"base/aws"}, false},
      {"curl/", {"base/net", "sinks/rabbitmq", "sinks/sqs"}, true},
      {"openssl/", {"base", "service/observe", "sinks/keyed", "sinks/sqs", "sinks/webhook"}, true},
      {"amqp", {"sinks/rabbitmq"}, false},
      {"rabbitmq-c/", {"sinks/rabbitmq"}, false},
      {"nats/", {"sinks/nats"}, false},
      {"spdlog/", {"service/observe"}, true},
      {"prometheus/", {"service/observe"}, true},
      {"microhttpd.h", {"service/observe"}, true},
      {"yaml-cpp/", {"config"}, true},
      {"CLI/", {}, true},
      {"pcre2.h", {"core/route"}, true},
      {"fmt/",
       {"base", "core/decode", "core/route", "formats/debezium", "core/relay", "postgres",
        "sinks/kafka", "sinks/stdout", "sinks/keyed", "sinks/rabbitmq", "base/loop",
        "service/observe", "config", "service/control"},
       true},
  };
  return table;
}

/// Headers of the system that are no library of somebody else.
bool is_system_header(std::string_view name) {
  static constexpr std::array<std::string_view, 25> kNames = {
      "unistd.h", "fcntl.h",    "signal.h", "poll.h",    "pwd.h",     "grp.h",   "dirent.h",
      "getopt.h", "execinfo.h", "netdb.h",  "ifaddrs.h", "termios.h", "sched.h", "errno.h",
      "time.h",   "endian.h",   "spawn.h",  "malloc.h",  "dlfcn.h", "link.h",  "cxxabi.h",
      "unwind.h", "ucontext.h", "pthread.h", "threads.h"};
  static constexpr std::array<std::string_view, 4> kFolders = {"sys/", "netinet/", "arpa/",
                                                               "linux/"};
  if (name.find('.') == std::string_view::npos) return true;  // The standard library.
  return std::find(kNames.begin(), kNames.end(), name) != kNames.end() ||
         std::any_of(kFolders.begin(), kFolders.end(),
                     [&](std::string_view folder) { return name.starts_with(folder); });
}

std::vector<std::string_view> lines_of(std::string_view text) {
  std::vector<std::string_view> lines;
  while (!text.empty()) {
    const std::size_t end = text.find('\n');
    lines.push_back(text.substr(0, end));
    if (end == std::string_view::npos) break;
    text.remove_prefix(end + 1);
  }
  return lines;
}

std::string at(const SourceFile& file, std::size_t line, const std::string& what) {
  return file.path + ":" + std::to_string(line) + ": " + what;
}

bool is_word(char c) { return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '_'; }

/// Position of word in line, not as a part of a longer word.
bool has_word(std::string_view line, std::string_view word) {
  for (std::size_t i = line.find(word); i != std::string_view::npos; i = line.find(word, i + 1)) {
    if (i == 0 || (!is_word(line[i - 1]) && line[i - 1] != '.')) return true;
  }
  return false;
}

struct Include {
  std::size_t line;
  std::string name;
  bool angle;
};

std::vector<Include> includes_of(const SourceFile& file) {
  std::vector<Include> found;
  std::size_t number = 0;
  for (std::string_view line : lines_of(file.text)) {
    ++number;
    if (!line.starts_with("#include ")) continue;
    const std::size_t open = line.find_first_of("<\"");
    if (open == std::string_view::npos) continue;
    const std::size_t close = line.find_first_of(">\"", open + 1);
    found.push_back(
        {number, std::string(line.substr(open + 1, close - open - 1)), line[open] == '<'});
  }
  return found;
}

std::optional<std::string> project_include_fault(const std::string& room, std::string name) {
  constexpr std::string_view kPublic = "outrider/";
  if (name.starts_with(kPublic)) name.erase(0, kPublic.size());
  const std::string target = module_at(name);
  const Room& own = room_table().at(room);
  if (room_table().count(target) == 0) return "\"" + name + "\" is in no room";
  if (target == room || target == "base") return std::nullopt;
  if (own.composes) {
    if (!room_table().at(target).composes || own.rooms.count(target) != 0) return std::nullopt;
    return "room " + room + " may not include \"" + name + "\"";
  }
  if (name == "config/config.h") return std::nullopt;
  if (own.headers.count(name) != 0) return std::nullopt;
  if (own.rooms.count(target) != 0) return std::nullopt;
  return "room " + room + " may not include \"" + name + "\"";
}

/// The folders of src/postgres. Each may include only those before it.
constexpr std::array<std::string_view, 15> kPostgresLayers = {
    "client",   "table",        "gaps",        "preflight", "peers",
    "catalog",  "dead_letters", "checkpoints", "receipts",  "replication",
    "snapshot", "polling",      "recovery",    "cleanup",   "schema"};

std::optional<std::string> layer_include_fault(const SourceFile& file, const std::string& name) {
  if (!file.in("src/postgres/") || !name.starts_with("postgres/")) return std::nullopt;
  const auto layer_of = [](const std::string& path) {
    return std::ranges::find_if(kPostgresLayers, [&path](std::string_view folder) {
      return path.starts_with("src/postgres/" + std::string(folder) + '/');
    });
  };
  if (layer_of(file.path) == kPostgresLayers.end()) return "its folder is no layer of postgres";
  if (layer_of("src/" + name) > layer_of(file.path)) return "\"" + name + "\" is in a higher layer";
  return std::nullopt;
}

std::optional<std::string> library_include_fault(const SourceFile& file, const std::string& room,
                                                 const std::string& name) {
  if (is_system_header(name)) return std::nullopt;
  for (const Library& library : libraries()) {
    if (!name.starts_with(library.prefix)) continue;
    if (library.cc_only && file.is_header()) return "<" + name + "> belongs in a .cc";
    if (room_table().at(room).composes && !file.is_header()) return std::nullopt;
    if (library.rooms.count(room) == 0) return "room " + room + " may not use <" + name + ">";
    return std::nullopt;
  }
  return "<" + name + "> is in no row of the table of libraries";
}

/// End of the literal or comment that begins at i, or i if none does.
std::size_t skip_at(std::string_view text, std::size_t i) {
  const auto end_of = [&](std::string_view mark, std::size_t from) {
    const std::size_t end = text.find(mark, from);
    return end == std::string_view::npos ? text.size() : end + mark.size();
  };
  if (text.substr(i, 2) == "//") return std::min(text.find('\n', i), text.size());
  if (text.substr(i, 2) == "/*") return end_of("*/", i + 2);
  if (text.substr(i, 2) == "R\"" && (i == 0 || !is_word(text[i - 1]))) {
    const std::size_t open = text.find('(', i);
    if (open == std::string_view::npos) return text.size();
    std::string mark(1, ')');
    mark.append(text.substr(i + 2, open - i - 2)).append("\"");
    return end_of(mark, open);
  }
  // A quote after a digit separates digits: 10'000.
  const bool digits = text[i] == '\'' && i > 0 && is_word(text[i - 1]);
  if ((text[i] != '"' && text[i] != '\'') || digits) return i;
  std::size_t end = i + 1;
  while (end < text.size() && text[end] != text[i] && text[end] != '\n') {
    end += text[end] == '\\' ? 2 : 1;
  }
  return std::min(end + 1, text.size());
}

/// Whether the text before an opening brace is the head of a function.
bool is_function_head(std::string_view head) {
  if (head.find('(') == std::string_view::npos) return false;
  for (std::string_view word : {"namespace ", "class ", "struct ", "enum ", "union "}) {
    if (has_word(head.substr(0, head.find('(')), word)) return false;
  }
  return true;
}

Findings check_function_lines(const SourceFile& file) {
  Findings findings;
  const std::string text = without_comments_and_literals(file.text);
  std::vector<bool> blocks;  // For each open brace: is it a function's?
  std::size_t line = 1;
  std::size_t began = 0;
  std::size_t head = 0;
  bool inside = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '\n') {
      ++line;
    } else if (c == '{') {
      const bool function =
          !inside && is_function_head(std::string_view(text).substr(head, i - head));
      blocks.push_back(function);
      if (function) {
        inside = true;
        began = line;
      }
      head = i + 1;
    } else if (c == '}' && !blocks.empty()) {
      if (blocks.back()) {
        inside = false;
        const std::size_t lines = line - began + 1;
        if (lines > kFunctionLinesMax) {
          findings.push_back(at(file, began, std::to_string(lines) + " lines in one function"));
        }
      }
      blocks.pop_back();
      head = i + 1;
    } else if (c == ';' && !inside) {
      head = i + 1;
    }
  }
  return findings;
}

/// Characters, not bytes: continuation bytes of UTF-8 do not count.
std::size_t columns_of(std::string_view line) {
  return static_cast<std::size_t>(std::count_if(line.begin(), line.end(), [](char c) {
    return (static_cast<unsigned char>(c) & 0xC0U) != 0x80U;
  }));
}

}  // namespace

std::string without_comments_and_literals(std::string_view text) {
  std::string clean(text);
  for (std::size_t i = 0; i < text.size();) {
    const std::size_t end = skip_at(text, i);
    for (std::size_t blank = i; blank < end; ++blank) {
      if (clean[blank] != '\n') clean[blank] = ' ';
    }
    i = std::max(end, i + 1);
  }
  return clean;
}

std::string room_of(std::string_view path) {
  for (std::string_view root : {std::string_view("src/"), std::string_view("include/outrider/")}) {
    if (path.starts_with(root)) {
      path.remove_prefix(root.size());
      return module_at(path);
    }
  }
  return {};
}

std::vector<std::string> project_includes(const SourceFile& file) {
  std::vector<std::string> names;
  for (const Include& include : includes_of(file)) {
    if (!include.angle) names.push_back(include.name);
  }
  return names;
}

Findings check_includes(const SourceFile& file) {
  Findings findings;
  const std::string room = room_of(file.path);
  if (room.empty() || !file.is_cpp()) return findings;
  if (room_table().count(room) == 0) return {at(file, 1, "\"" + room + "\" is no room")};
  for (const Include& include : includes_of(file)) {
    const auto fault = include.angle ? library_include_fault(file, room, include.name)
                                     : project_include_fault(room, include.name);
    if (fault) findings.push_back(at(file, include.line, *fault));
    if (const auto upward = layer_include_fault(file, include.name)) {
      findings.push_back(at(file, include.line, *upward));
    }
  }
  return findings;
}

Findings check_threads(const SourceFile& file) {
  static const Words banned = {"thread", "mutex", "shared_mutex", "atomic",    "condition_variable",
                               "future", "latch", "barrier",      "semaphore", "stop_token"};
  Findings findings;
  const std::string room = room_of(file.path);
  if (room.empty() || room == "base/loop" || !file.is_cpp()) return findings;
  for (const Include& include : includes_of(file)) {
    if (room == "base/crash" && include.name == "atomic") continue;  // Any thread may crash.
    // The inbox is no part of the relay, and uses threads for its close(), look-ups and stats().
    if (room == "client") continue;
    // A service's threads call these parts.
    if (room == "service/embedded" || file.path == "src/sinks/handler/handler_queue.h") continue;
    if (file.path == "src/postgres/client/libpq_heap.cc" && include.name == "atomic") continue;
    if (include.angle && banned.count(include.name) != 0) {
      findings.push_back(at(file, include.line, "<" + include.name + "> outside the loop room"));
    }
  }
  return findings;
}

Findings check_sizes(const SourceFile& file) {
  if (!file.is_cpp()) return {};
  Findings findings = check_function_lines(file);
  std::size_t number = 0;
  for (std::string_view line : lines_of(file.text)) {
    ++number;
    if (columns_of(line) > kColumnsMax)
      findings.push_back(at(file, number, std::to_string(columns_of(line)) + " columns"));
  }
  return findings;
}

Findings check_marks(const SourceFile& file) {
  // In two pieces, so that this file passes its own rule.
  static const std::array<std::string, 3> marks = {
      "TO"
      "DO",
      "FIX"
      "ME",
      "XX"
      "X"};
  Findings findings;
  std::size_t number = 0;
  for (std::string_view line : lines_of(file.text)) {
    ++number;
    for (const std::string& mark : marks) {
      const std::size_t found = line.find(mark);
      if (found == std::string_view::npos || !has_word(line, mark)) continue;
      const std::string_view rest = line.substr(found + mark.size());
      if (!rest.empty() && is_word(rest[0])) continue;
      if (rest.starts_with("(#") && rest.size() > 2 && rest[2] >= '0' && rest[2] <= '9') continue;
      findings.push_back(at(file, number, mark + " without the number of an issue"));
    }
  }
  return findings;
}

Findings check_header_form(const SourceFile& file) {
  Findings findings;
  if (!file.is_header()) return findings;
  if (file.text.find("#pragma once") == std::string::npos) {
    findings.push_back(at(file, 1, "no #pragma once"));
  }
  if (!file.text.starts_with("//")) {
    findings.push_back(at(file, 1, "does not begin with a comment that says what it is"));
  }
  return findings;
}

Findings check_banned_calls(const SourceFile& file) {
  // The packages' fmt has its join in another header than Debian's has, so a missing include would
  // break only the release. base/text.h has a join.
  static constexpr std::array<std::string_view, 11> kBanned = {
      "sprintf(", "vsprintf(", "strcpy(",    "strcat(",    "gets(",          "system(",
      "rand(",    "atoi(",     "std::regex", "fmt::join(", "rd_kafka_flush("};
  Findings findings;
  if (!file.is_cpp()) return findings;
  const std::string text = without_comments_and_literals(file.text);
  std::size_t number = 0;
  for (std::string_view line : lines_of(text)) {
    ++number;
    for (std::string_view call : kBanned) {
      // A flush would block the loop, unless its timeout is zero.
      if (call == kBanned.back() && has_word(line, "rd_kafka_flush(client_, 0)")) continue;
      if (has_word(line, call)) {
        findings.push_back(at(file, number, "banned: " + std::string(call)));
      }
    }
  }
  return findings;
}

Findings check_machine_paths(const SourceFile& file) {
  static const std::array<std::string, 5> paths = {
      "/wo"
      "rk/main",
      "/wo"
      "rk/shared",
      "/ro"
      "ot/",
      "/ho"
      "me/",
      "../sha"
      "red"};
  Findings findings;
  std::size_t number = 0;
  for (std::string_view line : lines_of(file.text)) {
    ++number;
    for (const std::string& path : paths) {
      if (line.find(path) != std::string_view::npos) {
        findings.push_back(at(file, number, "a path of one machine: " + path));
      }
    }
  }
  return findings;
}

Findings check_dead_tests(const std::vector<SourceFile>& files) {
  std::map<std::string, std::string, std::less<>> lists;
  for (const SourceFile& file : files) {
    if (file.path.ends_with("/CMakeLists.txt")) lists[file.path] = file.text;
  }
  Findings findings;
  for (const SourceFile& file : files) {
    if (!file.in("tests/") || !file.path.ends_with("_test.cc")) continue;
    const std::size_t slash = file.path.rfind('/');
    const std::string folder = file.path.substr(0, slash);
    const std::string name = file.path.substr(slash + 1);
    if (folder.starts_with("tests/unit/")) {
      // tests/CMakeLists.txt globs them for each module that is a library.
      const std::string room = module_at(folder.substr(std::string("tests/unit/").size()));
      const auto& cmake = lists["src/" + room + "/CMakeLists.txt"];
      if (!has_word(cmake, "outrider_module(") && !has_word(cmake, "outrider_sink(")) {
        findings.push_back(at(file, 1, "no CMake list builds it: \"" + room + "\" is no target"));
      }
      continue;
    }
    const auto list = lists.find(folder + "/CMakeLists.txt");
    if (list == lists.end() || (list->second.find(name) == std::string::npos &&
                                list->second.find("*_test.cc") == std::string::npos)) {
      findings.push_back(at(file, 1, "no CMake list builds it"));
    }
  }
  return findings;
}

}  // namespace outrider::tidy
