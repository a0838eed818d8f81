#include "formats/debezium/import/native_yaml.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/json.h"
#include "base/text.h"

namespace outrider {
namespace {

/// Of "pipelines", then of the list's item.
constexpr int kItemDepth = 2;

std::string key_text(const std::string& key) {
  const bool plain = !key.empty() && is_alnum_or(key, "_.-");
  return plain && key.front() != '-' ? key : json_quoted(key);
}

}  // namespace

NativeYaml::Node& NativeYaml::child(Node& parent, std::string_view key) {
  auto found = std::ranges::find(parent.children, key, &Node::key);
  if (found != parent.children.end()) {
    return *found;
  }
  parent.children.push_back(Node{std::string(key), {}, {}, {}, {}});
  return parent.children.back();
}

NativeYaml::Node& NativeYaml::find(std::string_view path) {
  Node* node = &root_;
  for (const std::string_view key : split_at(path, '.')) {
    node = &child(*node, key);
  }
  return *node;
}

void NativeYaml::order(std::initializer_list<std::string_view> paths) {
  for (std::string_view path : paths) {
    find(path);
  }
}

void NativeYaml::set(Node& node, std::string value, std::string shown,
                     std::string_view comment) const {
  node.value = std::move(value);
  node.shown = std::move(shown);
  node.comment = std::string(comment) + (comment.empty() ? "" : remark_);
}

void NativeYaml::set_plain(std::string_view path, std::string_view value,
                           std::string_view comment) {
  set(find(path), std::string(value), std::string(value), comment);
}

void NativeYaml::set_text(std::string_view path, std::string_view value, std::string_view comment) {
  set_plain(path, json_quoted(value), comment);
}

void NativeYaml::set_secret(std::string_view path, const Secret& value, std::string_view comment) {
  set(find(path), json_quoted(value.raw), json_quoted(value.shown), comment);
}

void NativeYaml::set_list(std::string_view path, const std::vector<std::string>& values,
                          std::string_view comment) {
  set_plain(path, "[" + join(values, ", ", json_quoted) + "]", comment);
}

void NativeYaml::set_entry(std::string_view path, std::string_view key, const Secret& value,
                           std::string_view comment) {
  set(child(find(path), key), json_quoted(value.raw), json_quoted(value.shown), comment);
}

bool NativeYaml::is_empty(const Node& node) {
  return node.value.empty() && std::all_of(node.children.begin(), node.children.end(), is_empty);
}

void NativeYaml::write(const Node& node, int depth, bool shown, std::string& out) {
  if (is_empty(node)) {
    return;
  }
  const std::string& value = shown ? node.shown : node.value;
  out += std::string(static_cast<std::size_t>(2 * depth), ' ') + key_text(node.key) + ":";
  out += value.empty() ? "" : " " + value;
  out += (shown && !node.comment.empty() ? "  # " + node.comment : "") + "\n";
  for (const Node& each : node.children) {
    write(each, depth + 1, shown, out);
  }
}

std::string NativeYaml::text(bool shown) const {
  std::string out;
  for (const Node& node : root_.children) {
    write(node, kItemDepth, shown, out);
  }
  if (!out.empty()) {
    out[2 * kItemDepth - 2] = '-';  // The first option begins the list's item.
  }
  return "pipelines:\n" + out;
}

}  // namespace outrider
