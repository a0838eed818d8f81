// NativeYaml: builds the text of a configuration of ours, option by option, each with a comment.
//
// Sections come in the order in which they were first named. The same text is made twice: once to
// be loaded, once to be shown, where a secret that the connector's file holds itself stands as a
// reference. Values are written as JSON writes them, which YAML reads alike. Pure; no errors.
#pragma once

#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace outrider {

class NativeYaml {
 public:
  /// A text as a SecretText option reads it, where "${" begins a reference.
  struct Secret {
    std::string raw;    ///< To be loaded.
    std::string shown;  ///< To be shown.
  };

  /// The order of sections and options, before any is set.
  void order(std::initializer_list<std::string_view> paths);
  /// Ends the comments that are written from now on.
  void set_remark(std::string remark) { remark_ = std::move(remark); }

  /// Paths are as in docs/reference/configuration.md without "pipelines[].", e.g. "source.slot";
  /// `comment` may be empty. An option set again keeps its place and gets the new value.
  void set_text(std::string_view path, std::string_view value, std::string_view comment);
  void set_secret(std::string_view path, const Secret& value, std::string_view comment);
  /// A number or a boolean.
  void set_plain(std::string_view path, std::string_view value, std::string_view comment);
  void set_list(std::string_view path, const std::vector<std::string>& values,
                std::string_view comment);
  /// An entry of a map option, whose key may have dots.
  void set_entry(std::string_view path, std::string_view key, const Secret& value,
                 std::string_view comment);

  bool has(std::string_view path) { return !is_empty(find(path)); }

  /// Everything under "pipelines:".
  std::string text(bool shown) const;

 private:
  struct Node {
    std::string key;
    std::string value;
    std::string shown;
    std::string comment;
    std::vector<Node> children;
  };

  static Node& child(Node& parent, std::string_view key);
  Node& find(std::string_view path);
  void set(Node& node, std::string value, std::string shown, std::string_view comment) const;
  static bool is_empty(const Node& node);
  static void write(const Node& node, int depth, bool shown, std::string& out);

  Node root_;
  std::string remark_;
};

}  // namespace outrider
