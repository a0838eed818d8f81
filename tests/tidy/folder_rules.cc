#include "tidy/folder_rules.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

namespace outrider::tidy {
namespace {

using Folders = std::vector<std::string>;
/// For each folder, the siblings that it includes, each with one file that does so.
using Graph = std::map<std::string, std::map<std::string, std::string>>;

/// Returns "src/a/" and "src/a/b/" for "src/a/b/c.h". A sink's options are part of config.
Folders folders_of(const std::string& path) {
  if (room_of(path) == "config") return {"src/config/"};
  Folders folders;
  std::size_t slash = path.find('/');
  while ((slash = path.find('/', slash + 1)) != std::string::npos) {
    folders.push_back(path.substr(0, slash + 1));
  }
  return folders;
}

Graph sibling_graph(const std::vector<SourceFile>& files) {
  Graph graph;
  for (const SourceFile& file : files) {
    if (!file.in("src/") || !file.is_cpp()) continue;
    const Folders own = folders_of(file.path);
    for (const std::string& name : project_includes(file)) {
      const Folders other = folders_of("src/" + name);
      const auto [from, to] = std::ranges::mismatch(own, other);
      if (from != own.end() && to != other.end()) graph[*from].emplace(*to, file.path);
    }
  }
  return graph;
}

bool reaches(const Graph& graph, const std::string& from, const std::string& to,
             std::set<std::string>& visited) {
  if (from == to) return true;
  const auto edges = graph.find(from);
  if (edges == graph.end() || !visited.insert(from).second) return false;
  return std::ranges::any_of(
      edges->second, [&](const auto& edge) { return reaches(graph, edge.first, to, visited); });
}

/// Returns the folder below src/commands, or an empty text for a file that is in none.
std::string command_of(const std::string& path) {
  const Folders folders = folders_of(path);
  if (folders.size() < 2 || folders[0] != "src/commands/") return {};
  return folders[1].substr(folders[0].size(), folders[1].size() - folders[0].size() - 1);
}

}  // namespace

Findings check_folder_cycles(const std::vector<SourceFile>& files) {
  const Graph graph = sibling_graph(files);
  Findings findings;
  for (const auto& [from, edges] : graph) {
    for (const auto& [to, path] : edges) {
      std::set<std::string> visited;
      if (reaches(graph, to, from, visited)) {
        findings.push_back(path + ": includes " + to + ", which leads back to " + from);
      }
    }
  }
  return findings;
}

Findings check_command_includes(const SourceFile& file) {
  static const std::set<std::pair<std::string, std::string>> builds_on = {
      {"adopt", "verify"},     {"repair", "verify"},     {"trace", "verify"},
      {"take_over", "doctor"}, {"documentation", "cli"},
  };
  const std::string own = command_of(file.path);
  if (own.empty()) return {};
  Findings findings;
  for (const std::string& name : project_includes(file)) {
    const std::string other = command_of("src/" + name);
    if (other.empty() || other == own || other == "shared") continue;
    if (builds_on.contains({own, other})) continue;
    findings.push_back(file.path + ": \"" + name +
                       "\" is another command's; move what both need to commands/shared");
  }
  return findings;
}

Findings check_public_headers(const SourceFile& file) {
  if (!file.in("include/") || file.in("include/outrider/client/")) return {};
  if (file.path == "include/outrider/embedded.h") return {};
  if (file.path.starts_with("include/outrider/event_batch")) return {};
  return {file.path + ": users do not compile against it, so it belongs in src"};
}

}  // namespace outrider::tidy
