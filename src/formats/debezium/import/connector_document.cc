#include "formats/debezium/import/connector_document.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "base/json.h"
#include "base/text.h"
#include "base/utf8.h"
#include "formats/debezium/import/server_settings.h"
#include "formats/debezium/import/syntax/variable_references.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

constexpr std::size_t kNestedKeyBytesMax = 1'000;

/// A JSON node that, unlike JsonDom, keeps the original digits of every number.
struct DocumentNode {
  std::string key;
  JsonKind kind = JsonKind::null;
  std::string text = {};
  std::vector<DocumentNode> children = {};

  bool is_nested() const { return kind == JsonKind::object || kind == JsonKind::array; }

  const DocumentNode& operator[](std::string_view name) const {
    static const DocumentNode kMissing;
    const auto found = std::find_if(children.rbegin(), children.rend(),
                                    [name](const DocumentNode& each) { return each.key == name; });
    return found == children.rend() ? kMissing : *found;
  }
};

/// Formats a byte offset as "line 3, column 7", counting from 1.
std::string place_in(std::string_view text, std::size_t byte) {
  const std::string_view before = text.substr(0, byte);
  const std::string_view line = before.substr(before.rfind('\n') + 1);
  return "line " + std::to_string(std::count(before.begin(), before.end(), '\n') + 1) +
         ", column " + std::to_string(count_characters(line) + 1);
}

class DocumentReader final : private JsonHandler {
 public:
  Result<DocumentNode> read(const std::string& text) {
    const bool is_array = trimmed(text).starts_with('[');
    const std::string head = is_array ? "{\"\":" : "";
    std::string scratch;
    if (const auto error = read_json_object(head + text + (is_array ? "}" : ""), scratch, *this)) {
      const std::size_t at = error->at - std::min(error->at, head.size());
      return fail(not_a_connector(error->why + " at " + place_in(text, at)));
    }
    return std::move(open_.front());
  }

 private:
  bool enter(std::string_view key, JsonKind kind) override {
    if (std::ssize(open_) >= kJsonDepthMax) return false;
    open_.push_back({std::string(key), kind});
    return true;
  }

  bool leave(JsonKind /*kind*/, unsigned /*size*/) override {
    if (open_.size() == 1) return true;
    DocumentNode done = std::move(open_.back());
    open_.pop_back();
    open_.back().children.push_back(std::move(done));
    return true;
  }

  bool value(std::string_view key, const JsonValue& value) override {
    open_.back().children.push_back({std::string(key), value.kind, std::string(value.text)});
    return true;
  }

  std::vector<DocumentNode> open_ = {DocumentNode{{}, JsonKind::object}};
};

Result<> add_member(ConnectorSettings& settings, const DocumentNode& member) {
  if (member.is_nested()) {
    return fail(not_a_connector("\"" + member.key + "\" is not a text, number or boolean"));
  }
  ConnectorSetting setting{member.key, member.text, member.key};
  if (member.kind == JsonKind::null) setting.leave_out("is null, which counts as not set", true);
  return add_setting(settings, std::move(setting));
}

Result<> add_members(ConnectorSettings& settings, const DocumentNode& object) {
  for (const DocumentNode& member : object.children) {
    OUTRIDER_TRY(add_member(settings, member));
  }
  return {};
}

/// Flattens `node` into settings as Quarkus does: nested keys are joined with dots, and list items
/// with commas.
Result<> add_nested(ConnectorSettings& settings, const DocumentNode& node, const std::string& key) {
  if (key.size() > kNestedKeyBytesMax) return {};
  if (node.kind != JsonKind::object) {
    const std::string list = join(node.children, ",", &DocumentNode::text);
    return add_setting(settings, {key, node.kind == JsonKind::array ? list : node.text, key});
  }
  for (const DocumentNode& child : node.children) {
    const char* dot = key.empty() || child.key.empty() ? "" : ".";
    OUTRIDER_TRY(add_nested(settings, child, key + dot + child.key));
  }
  return {};
}

/// Reads a Docker Compose `environment` (a map, or a list of "NAME=value").
Result<> add_compose_variables(ConnectorSettings& settings, const DocumentNode& environment) {
  for (const DocumentNode& item : environment.children) {
    const bool is_listed = item.key.empty();
    const std::size_t equals = item.text.find('=');
    if (is_listed && equals == std::string::npos) continue;
    const std::string name = is_listed ? item.text.substr(0, equals) : item.key;
    const std::string value = compose_value(item.text.substr(is_listed ? equals + 1 : 0));
    OUTRIDER_TRY(add_setting(settings, {name, value, name}));
  }
  return {};
}

/// Reads a Kubernetes container's `env` list. A `valueFrom` entry becomes ${env:NAME}, so that
/// variable must be set in the relay's environment.
Result<> add_container_variables(ConnectorSettings& settings, const DocumentNode& env) {
  AssignedVariables assigned;
  for (const DocumentNode& item : env.children) {
    const std::string& name = item["name"].text;
    const bool is_referred = item["valueFrom"].is_nested();
    const std::string value =
        is_referred ? "${env:" + name + "}" : container_value(item["value"].text, assigned);
    assigned[name] = value;
    OUTRIDER_TRY(add_setting(settings, {name, value, name}));
  }
  return {};
}

/// Adds a transform or predicate of a DebeziumServer resource as settings under `key`. The members
/// of its "config" go directly under `key`.
Result<> add_operator_part(ConnectorSettings& settings, const DocumentNode& part,
                           const std::string& key) {
  for (const DocumentNode& member : part.children) {
    OUTRIDER_TRY(
        add_nested(settings, member, member.key == "config" ? key : key + "." + member.key));
  }
  return {};
}

/// Adds the properties that the Debezium operator derives from a DebeziumServer resource.
Result<> add_operator_resource(ConnectorSettings& settings, const DocumentNode& spec) {
  const DocumentNode& sink = spec["sink"];
  OUTRIDER_TRY(add_nested(settings, spec["source"]["class"], "debezium.source.connector.class"));
  OUTRIDER_TRY(add_nested(settings, spec["source"]["config"], "debezium.source"));
  OUTRIDER_TRY(add_nested(settings, sink["type"], "debezium.sink.type"));
  OUTRIDER_TRY(add_nested(settings, sink["config"], "debezium.sink." + sink["type"].text));
  for (const DocumentNode& format : spec["format"].children) {
    for (const DocumentNode& member : format.children) {
      OUTRIDER_TRY(add_nested(settings, member, "debezium.format." + format.key));
    }
  }
  for (const std::string kind : {"transforms", "predicates"}) {
    const std::string key = "debezium." + kind;
    std::vector<std::string> names;
    for (const DocumentNode& part : spec[kind].children) {
      names.push_back(part.key.empty() ? "t" + std::to_string(names.size()) : part.key);
      OUTRIDER_TRY(add_operator_part(settings, part, key + "." + names.back()));
    }
    OUTRIDER_TRY(add_setting(settings, {key, join(names, ","), key}));
  }
  return {};
}

struct Candidate {
  std::string name;
  ConnectorSettings settings = {};
  /// Any error from reading this connector's settings. A document may hold several connectors, so
  /// the error is reported only if this one is imported.
  Result<> read = {};
  std::string cluster = {};  ///< The Strimzi KafkaConnect cluster that runs the connector.

  bool has_router() const {
    return std::ranges::any_of(settings, [](const ConnectorSetting& each) {
      return trimmed(each.value).ends_with("EventRouter");
    });
  }
};

class DocumentSearch {
 public:
  Result<ConnectorFile> run(const DocumentNode& root) {
    visit(root);
    if (found_.empty()) return fail(not_a_connector("it has no \"connector.class\""));
    const std::size_t count = found_.size();
    if (std::ranges::any_of(found_, &Candidate::has_router)) {
      std::erase_if(found_, [](const Candidate& each) { return !each.has_router(); });
      if (found_.size() > 1) {
        const auto name = [](const Candidate& each) { return json_quoted(each.name); };
        return fail(ErrorKind::configuration,
                    "the file has several outbox connectors: " + join(found_, ", ", name),
                    "make a file of each, and run a relay for each");
      }
    }
    Candidate& taken = found_.front();
    OUTRIDER_TRY(taken.read);
    ConnectorFile file{std::move(taken.settings)};
    if (count > 1) {
      file.notices.push_back("of the file's " + std::to_string(count) + " connectors only " +
                             json_quoted(taken.name) + " is taken over; keep the others running");
    }
    OUTRIDER_TRY(add_worker(taken.cluster, file));
    return file;
  }

 private:
  void visit(const DocumentNode& node) {
    const std::string& kind = node["kind"].text;
    if (kind == "KafkaConnect") {
      workers_.push_back(&node);
    } else if (kind == "DebeziumServer" && node["spec"].is_nested()) {
      Candidate& made = found_.emplace_back(Candidate{node["metadata"]["name"].text});
      made.read = add_operator_resource(made.settings, node["spec"]);
    } else if (!node["spec"]["class"].text.empty()) {
      take_resource(node);
    } else if (kind == "ConfigMap") {
      take_config_map(node["data"]);
    } else if (!node["connector.class"].text.empty() ||
               !node["config"]["connector.class"].text.empty()) {
      Candidate& made = found_.emplace_back(Candidate{node["name"].text});
      made.read = read_connector(node, made.settings);
    } else if (!take_server(node)) {
      for (const DocumentNode& child : node.children) visit(child);
    }
  }

  // Reads a connector, skipping the "tasks" and "type" that a REST response has beside "config".
  static Result<> read_connector(const DocumentNode& node, ConnectorSettings& settings) {
    if (node["config"].kind != JsonKind::object) return add_members(settings, node);
    for (const DocumentNode& member : node.children) {
      if (member.key == "config") {
        OUTRIDER_TRY(add_members(settings, member));
      } else if (!member.is_nested() && member.key != "type" && member.key != "initial_state") {
        OUTRIDER_TRY(add_member(settings, member));
      }
    }
    return {};
  }

  // Reads a connector resource. Strimzi uses "config", and Confluent for Kubernetes "configs".
  void take_resource(const DocumentNode& node) {
    const DocumentNode& spec = node["spec"];
    Candidate& made = found_.emplace_back(Candidate{node["metadata"]["name"].text});
    made.cluster = node["metadata"]["labels"]["strimzi.io/cluster"].text;
    made.read =
        add_members(made.settings, spec[spec["configs"].is_nested() ? "configs" : "config"]);
    made.settings.push_back({"name", made.name, "metadata.name", 1});
    made.settings.push_back({"connector.class", spec["class"].text, "spec.class", 1});
  }

  void take_config_map(const DocumentNode& data) {
    if (take_server(data)) return;
    for (const DocumentNode& entry : data.children) {
      if (trimmed(entry.text).starts_with('{')) {
        // Read a ConfigMap's JSON file only as a connector, never as a nested Kubernetes resource.
        const Result<DocumentNode> inner = DocumentReader().read(entry.text);
        Candidate made{entry.key};
        if (inner) made.read = read_connector(*inner, made.settings);
        if (names_connector_class(made.settings)) found_.push_back(std::move(made));
      } else if (auto lines = read_setting_lines(entry.text);
                 lines && names_connector_class(*lines)) {
        found_.push_back({entry.key, std::move(*lines)});
      }
    }
  }

  bool take_server(const DocumentNode& node) {
    const bool may_be = std::ranges::any_of(node.children, [](const DocumentNode& each) {
      const std::string& listed = each.is_nested() ? each["name"].text : each.text;
      return to_lower(each.key.empty() ? listed : each.key).starts_with("debezium");
    });
    if (!may_be) return false;
    Candidate made{"Debezium Server"};
    if (node.key == "environment") {
      made.read = add_compose_variables(made.settings, node);
    } else if (node.key == "env" && node.kind == JsonKind::array) {
      made.read = add_container_variables(made.settings, node);
    } else {
      made.read = add_nested(made.settings, node, "");
    }
    if (!is_of_debezium_server(made.settings)) return false;
    found_.push_back(std::move(made));
    return true;
  }

  Result<> add_worker(const std::string& cluster, ConnectorFile& file) const {
    const auto worker = std::ranges::find_if(workers_, [&](const DocumentNode* each) {
      return cluster.empty() ? workers_.size() == 1 : (*each)["metadata"]["name"].text == cluster;
    });
    if (worker == workers_.end()) return {};
    const DocumentNode& spec = (**worker)["spec"];
    OUTRIDER_TRY(add_members(file.worker, spec["config"]));
    const bool has_tls = spec["tls"].is_nested();
    const bool has_login =
        spec["authentication"].is_nested() && spec["authentication"]["type"].text != "tls";
    if (const std::string& servers = spec["bootstrapServers"].text; !servers.empty()) {
      file.worker.push_back({"bootstrap.servers", servers, "bootstrapServers"});
    }
    if (has_tls || has_login) {
      const char* protocol = !has_login ? "SSL" : has_tls ? "SASL_SSL" : "SASL_PLAINTEXT";
      ConnectorSetting setting{"producer.security.protocol", protocol,
                               has_tls ? "tls" : "authentication"};
      setting.warn(
          "its certificates and login are Kubernetes secrets, which are not read: add them as "
          "producer.override.ssl.* and sasl.*");
      file.worker.push_back(std::move(setting));
    }
    return {};
  }

  std::vector<Candidate> found_;
  std::vector<const DocumentNode*> workers_;
};

}  // namespace

Result<ConnectorFile> read_connector_document(const std::string& json) {
  OUTRIDER_TRY(const DocumentNode root, DocumentReader().read(json));
  return DocumentSearch().run(root);
}

}  // namespace outrider
