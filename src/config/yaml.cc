#include "config/yaml.h"

#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/exceptions.h>
#include <yaml-cpp/parser.h>

#include <algorithm>
#include <exception>
#include <map>
#include <sstream>
#include <string_view>
#include <utility>

#include "base/text.h"

namespace outrider {
namespace {

/// Valid YAML, as far as it was read, that is past a limit.
struct LimitExceeded : YAML::Exception {
  using YAML::Exception::Exception;
};

struct Extent {
  std::size_t nodes = 1;
  std::size_t text_bytes = 0;
  std::size_t depth = 0;  ///< Levels of lists and maps.
};

Extent extent_of(const Node& node) {
  Extent extent{.text_bytes = node.text.size()};
  for (const std::vector<Node>* children : {&node.keys, &node.items}) {
    for (const Node& child : *children) {
      const Extent inner = extent_of(child);
      extent.nodes += inner.nodes;
      extent.text_bytes += inner.text_bytes;
      extent.depth = std::max(extent.depth, inner.depth);
    }
  }
  if (node.kind == Node::Kind::list || node.kind == Node::Kind::map) {
    ++extent.depth;
  }
  return extent;
}

// The library tokenises a whole bracketed value before its first event, at some 200 bytes a
// bracket.
bool has_too_many_tokens(const std::string& text) {
  const auto tokens =
      std::ranges::count_if(text, [](char c) { return c == '[' || c == '{' || c == ','; });
  return static_cast<std::size_t>(tokens) > 2 * kYamlNodesMax;
}

/// What an editor does not show, and the library calls an illegal value or entry.
std::string invisible_cause(std::string_view text, const YAML::Mark& mark) {
  const std::vector<std::string_view> lines = split_at(text, '\n');
  if (mark.line < 0 || mark.line >= std::ssize(lines)) {
    return {};
  }
  const std::string_view line = trim(lines[static_cast<std::size_t>(mark.line)], " ");
  if (line.starts_with('\t')) {
    return "; the line is indented with a tab, use spaces";
  }
  if (line.starts_with("```")) return "; remove the Markdown fence around the text";
  // After a key it is no separator, which shows only in a later line.
  const bool no_break = std::any_of(lines.begin(), lines.begin() + mark.line + 1, [](auto each) {
    return each.find("\xC2\xA0") < each.find('#');
  });
  return no_break ? "; the file has a no-break space (U+00A0), replace it with a space" : "";
}

/// A no-break space does not indent or separate, but the library stumbles only in a later line.
YamlFault traced_to_no_break_space(std::string_view text, YamlFault fault) {
  int number = 0;
  for (const std::string_view line : split_at(text, '\n')) {
    if (++number > fault.line) break;
    const std::size_t at = line.find("\xC2\xA0");
    if (at >= line.find_first_of("#\"'")) continue;
    if (at == line.find_first_not_of(" -") || at == line.find(':') + 1) {
      return {"not valid YAML: a no-break space (U+00A0); replace it with a space", number,
              static_cast<int>(at) + 1};
    }
  }
  return fault;
}

/// A lone CR ends a line in YAML, but not for the library.
std::string with_line_feeds(const std::string& text) {
  return replace_all(replace_all(text, "\r\n", "\n"), "\r", "\n");
}

// Builds the tree from the parser's events. Line and column of a Mark begin at zero.
class TreeBuilder final : public YAML::EventHandler {
 public:
  void OnDocumentStart(const YAML::Mark&) override {}
  void OnDocumentEnd() override { anchors_.clear(); }

  void OnNull(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    add(make(Node::Kind::nothing, mark), anchor);
  }

  void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                const std::string& value) override {
    Node node = make(Node::Kind::scalar, mark, value.size());
    node.text = value;
    node.plain = tag == "?";
    add(std::move(node), anchor);
  }

  void OnAlias(const YAML::Mark& mark, YAML::anchor_t anchor) override {
    auto found = anchors_.find(anchor);
    if (found == anchors_.end()) {
      throw YAML::ParserException(mark, "an alias of a value that contains it");
    }
    // Checked before the copy: nested aliases grow without bound from few bytes.
    charge(extent_of(found->second), mark);
    place(found->second);
  }

  void OnSequenceStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t anchor,
                       YAML::EmitterStyle::value) override {
    open_.push_back({make(Node::Kind::list, mark), anchor});
  }
  void OnSequenceEnd() override { close(); }

  void OnMapStart(const YAML::Mark& mark, const std::string&, YAML::anchor_t anchor,
                  YAML::EmitterStyle::value) override {
    open_.push_back({make(Node::Kind::map, mark), anchor});
  }
  void OnMapEnd() override { close(); }

  Node take() { return std::move(root_); }

 private:
  struct Open {
    Node node;
    YAML::anchor_t anchor;
  };

  Node make(Node::Kind kind, const YAML::Mark& mark, std::size_t text_bytes = 0) {
    Node node;
    node.kind = kind;
    node.line = mark.line + 1;
    node.column = mark.column + 1;
    Extent extent = extent_of(node);
    extent.text_bytes = text_bytes;
    charge(extent, mark);
    return node;
  }

  void charge(const Extent& extent, const YAML::Mark& mark) {
    nodes_ += extent.nodes;
    text_bytes_ += extent.text_bytes;
    if (open_.size() + extent.depth > kYamlDepthMax) {
      throw LimitExceeded(mark, "is nested more than " + std::to_string(kYamlDepthMax) +
                                    " levels deep; look for a bracket that is not closed");
    }
    if (nodes_ > kYamlNodesMax) {
      throw LimitExceeded(mark, "has too many values: more than " + std::to_string(kYamlNodesMax) +
                                    " with its aliases expanded");
    }
    if (text_bytes_ > kYamlTextBytesMax) {
      throw LimitExceeded(mark, "is larger than " + std::to_string(kYamlTextBytesMax) +
                                    " bytes with its aliases expanded; put long texts into files "
                                    "and refer to them as ${file:/path}");
    }
  }

  void close() {
    Open done = std::move(open_.back());
    open_.pop_back();
    add(std::move(done.node), done.anchor);
  }

  void add(Node node, YAML::anchor_t anchor) {
    if (anchor != YAML::NullAnchor) {
      YAML::Mark mark;
      mark.line = node.line - 1;
      mark.column = node.column - 1;
      charge(extent_of(node), mark);
      anchors_[anchor] = node;
    }
    place(std::move(node));
  }

  void place(Node node) {
    if (open_.empty()) {
      root_ = std::move(node);
      return;
    }
    Node& parent = open_.back().node;
    bool key_is_next = parent.kind == Node::Kind::map && parent.keys.size() == parent.items.size();
    (key_is_next ? parent.keys : parent.items).push_back(std::move(node));
  }

  Node root_;
  std::vector<Open> open_;
  std::map<YAML::anchor_t, Node> anchors_;
  std::size_t nodes_ = 0;
  std::size_t text_bytes_ = 0;
};

}  // namespace

tl::expected<Node, YamlFault> parse_yaml(const std::string& written, YamlDocuments documents) {
  const std::string text = with_line_feeds(written);
  if (has_too_many_tokens(text)) {
    return tl::unexpected(YamlFault{"has too many values, or is nested too deeply: more than " +
                                    std::to_string(2 * kYamlNodesMax) + " brackets and commas"});
  }
  try {
    std::istringstream stream(text);
    YAML::Parser parser(stream);
    TreeBuilder builder;
    if (documents == YamlDocuments::all) {
      // The builder's limits count for all together; they also end a parser that does not advance.
      Node all;
      all.kind = Node::Kind::list;
      while (parser.HandleNextDocument(builder)) all.items.push_back(builder.take());
      return all;
    }
    if (!parser.HandleNextDocument(builder)) {
      return Node{};
    }
    TreeBuilder rest;
    if (parser.HandleNextDocument(rest)) {
      Node second = rest.take();
      return tl::unexpected(traced_to_no_break_space(
          text, {"a second document begins; only one is allowed", second.line, second.column}));
    }
    return builder.take();
  } catch (const LimitExceeded& fault) {
    return tl::unexpected(YamlFault{fault.msg, fault.mark.line + 1, fault.mark.column + 1});
  } catch (const YAML::Exception& fault) {
    return tl::unexpected(traced_to_no_break_space(
        text, {"not valid YAML: " + fault.msg + invisible_cause(text, fault.mark),
               fault.mark.line + 1, fault.mark.column + 1}));
  } catch (const std::exception& fault) {
    return tl::unexpected(YamlFault{std::string("not valid YAML: ") + fault.what(), 0, 0});
  }
}

}  // namespace outrider
