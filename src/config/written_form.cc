#include "config/written_form.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/text.h"
#include "config/expansion.h"
#include "config/secrets.h"
#include "config/yaml.h"

namespace outrider {
namespace {

void join_with_commas(Node& node) {
  const auto is_text = [](const Node& item) {
    return item.kind == Node::Kind::scalar && !item.text.empty();
  };
  if (node.kind == Node::Kind::list && !node.items.empty() &&
      std::ranges::all_of(node.items, is_text)) {
    node.kind = Node::Kind::scalar;
    node.text = join(std::exchange(node.items, {}), ",", &Node::text);
  }
}

/// Turns a comma-separated scalar into a list. A scalar with more than kYamlNodesMax commas is left
/// as it is, and rejected later.
void split_at_commas(Node& node) {
  if (node.kind != Node::Kind::scalar ||
      static_cast<std::size_t>(std::ranges::count(node.text, ',')) > kYamlNodesMax) {
    return;
  }
  const std::string whole = std::exchange(node.text, {});
  const Node empty_item = node;
  node.kind = Node::Kind::list;
  for (std::string_view rest = trim(whole, " \r\n"); !rest.empty();) {
    const std::size_t comma = std::min(find_unquoted(rest, ','), rest.size());
    node.items.push_back(empty_item);
    node.items.back().text = trim(rest.substr(0, comma), " \r\n");
    rest.remove_prefix(std::min(comma + 1, rest.size()));
  }
}

std::optional<ValueFault> expand_node(const Option& option, Node& node, const std::string& map_key,
                                      std::size_t& bytes_read) {
  Result<std::string> text = expand_references(option, node.text, bytes_read);
  if (!text) {
    return ValueFault{node.line, node.column, map_key,
                      text.error().message + "; " + text.error().hint};
  }
  node.text = std::move(*text);
  return {};
}

}  // namespace

std::string folded_name(std::string_view name) {
  std::string folded = to_lower(trim(name, " \r\n"));
  std::erase_if(folded, [](char c) { return c == '_' || c == '-'; });
  return folded;
}

std::size_t find_unquoted(std::string_view text, char wanted, std::size_t quotes_from) {
  char quote = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (quote != 0) {
      quote = text[i] == quote ? '\0' : quote;
    } else if (text[i] == wanted) {
      return i;
    } else if (i >= quotes_from && (text[i] == '"' || text[i] == '\'')) {
      quote = text[i];
    }
  }
  return std::string_view::npos;
}

std::optional<ValueFault> to_usual_form(const Option& option, const Field& field, Node& node) {
  const bool is_secret = std::holds_alternative<SecretText*>(field) ||
                         std::holds_alternative<std::map<std::string, SecretText>*>(field);
  std::size_t bytes_read = 0;
  if (option.rule.commas) {
    join_with_commas(node);
  }
  if (option.rule.commas || option.rule.conninfo) {
    // Remove the newline that ends a YAML block scalar.
    node.text = std::string(trim(node.text, "\r\n"));
  }
  if (auto fault = is_secret ? std::nullopt : expand_node(option, node, {}, bytes_read)) {
    return fault;
  }
  const bool is_entry = node.kind == Node::Kind::map;
  for (std::size_t i = 0; i < node.items.size(); ++i) {
    const std::string key = is_entry ? node.keys[i].text : std::string();
    // Leave secret properties unchanged. Joining a YAML list would strip the brackets from a
    // password like [abc], and expanding ${...} here would let the secret be printed.
    if (is_secret_property(key)) {
      continue;
    }
    if (is_entry) {
      join_with_commas(node.items[i]);
    }
    if (auto fault =
            is_secret ? std::nullopt : expand_node(option, node.items[i], key, bytes_read)) {
      return fault;
    }
  }
  if (is_list(field)) {
    split_at_commas(node);
  }
  return {};
}

}  // namespace outrider
