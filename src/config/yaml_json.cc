#include "config/yaml_json.h"

#include <cstddef>

#include "base/json.h"
#include "base/text.h"
#include "config/yaml.h"

namespace outrider {
namespace {

void write_as_json(const Node& node, JsonWriter& out);

// Writes the members from YAML merge keys (<<) first, so that the map's own members override them.
void write_json_members(const Node& map, JsonWriter& out) {
  for (std::size_t i = 0; i < map.items.size() && i < map.keys.size(); ++i) {
    if (map.keys[i].text != "<<") continue;
    const Node& merged = map.items[i];
    if (merged.kind == Node::Kind::map) write_json_members(merged, out);
    if (merged.kind != Node::Kind::list) continue;
    for (auto each = merged.items.rbegin(); each != merged.items.rend(); ++each) {
      write_json_members(*each, out);
    }
  }
  for (std::size_t i = 0; i < map.items.size() && i < map.keys.size(); ++i) {
    if (map.keys[i].text != "<<") write_as_json(map.items[i], out.name(map.keys[i].text));
  }
}

void write_as_json(const Node& node, JsonWriter& out) {
  const std::string word = node.plain ? to_lower(node.text) : std::string();
  if (node.kind == Node::Kind::nothing) {
    out.null();
  } else if (node.kind == Node::Kind::map) {
    write_json_members(node, out.open_object());
    out.close_object();
  } else if (node.kind == Node::Kind::list) {
    out.open_array();
    for (const Node& item : node.items) write_as_json(item, out);
    out.close_array();
  } else if (word == "yes" || word == "on" || word == "no" || word == "off") {
    out.boolean(word == "yes" || word == "on");
  } else {
    out.text(node.text);
  }
}

}  // namespace

Result<std::string> yaml_as_json(const std::string& text) {
  const auto documents = parse_yaml(text, YamlDocuments::all);
  if (!documents) {
    const YamlFault& fault = documents.error();
    return fail(ErrorKind::configuration, fault.message + " at line " + std::to_string(fault.line) +
                                              ", column " + std::to_string(fault.column));
  }
  JsonWriter out;
  write_as_json(*documents, out);
  return out.json();
}

}  // namespace outrider
