#include "formats/debezium/connector_import.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "core/route/outbox_layout.h"
#include "formats/debezium/import/connector_file.h"
#include "formats/debezium/import/connector_keys.h"
#include "formats/debezium/import/import_database.h"
#include "formats/debezium/import/import_producer.h"
#include "formats/debezium/import/import_sink.h"
#include "formats/debezium/import/import_tables.h"
#include "formats/debezium/import/import_transforms.h"
#include "formats/debezium/import/keys_avro.h"
#include "formats/debezium/import/placed_headers.h"
#include "formats/debezium/import/syntax/snapshot_override.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

constexpr char kRouterPrefix[] = "transforms.outbox.";
constexpr std::string_view kOverridePrefix = "snapshot.select.statement.overrides.";
constexpr std::size_t kResolvedBytesMax = std::size_t{1} << 20U;

/// Keys and table names may have line breaks.
std::string comment_line(std::string text) {
  std::ranges::replace_if(
      text, [](char c) { return static_cast<unsigned char>(c) < ' '; }, '?');
  return "#" + text + "\n";
}

/// For keys on which every record depends; empty for those that can be left out.
std::string_view advice_for(std::string_view key, std::string_view value) {
  if (key == "connector.class" && is_confluent_cloud_class(value)) {
    return "in a copy of the file, set connector.class to "
           "io.debezium.connector.postgresql.PostgresConnector, and replace output.key.format, "
           "output.data.format and the kafka.* login by key.converter, value.converter and "
           "producer.override.*; see \"From Confluent Cloud\" in docs/guides/migrating.md";
  }
  if (key == "connector.class") {
    return "leave this connector to Debezium";
  }
  if (key.ends_with(".converter")) {
    return "every record depends on the converter: choose one of those named if the consumers can "
           "read what it makes, or stay with Debezium";
  }
  return {};
}

/// A rule with the name that its key has in debezium.properties.
struct Found {
  const KeyRule* rule = nullptr;
  std::string key;
};

class Importer {
 public:
  Importer(ConnectorFile file, const ImportRequest& request)
      : settings_(std::move(file.settings)), request_(request), is_of_server_(file.is_of_server) {
    draft_.notices = std::move(file.notices);
    draft_.range_of = request.range_of;
  }

  Result<ConnectorImport> run() {
    OUTRIDER_TRY(draft_.sink, choose_sink(settings_, !request_.bootstrap_servers.empty()));
    for (const ConnectorSetting& setting : settings_) {
      if (setting.is_read) draft_.values[setting.key] = setting.value;
    }
    OUTRIDER_TRY(find_router(draft_));
    std::size_t bytes = 0;
    for (ConnectorSetting& setting : settings_) {
      if (!setting.is_read) continue;
      OUTRIDER_TRY(setting.value, resolved(setting));
      bytes += setting.value.size();
      if (bytes > kResolvedBytesMax) {
        return fail(ErrorKind::configuration,
                    "is larger than " + std::to_string(kResolvedBytesMax) +
                        " bytes with its references resolved, at \"" + setting.written + "\"",
                    "check which files the references name");
      }
      draft_.values[setting.key] = setting.value;
      const KeyRule* rule = find(setting.key).rule;
      if (rule != nullptr && !rule->words.empty() && trimmed(setting.value).empty()) {
        setting.leave_out("is empty, and so not set", true);
        draft_.values.erase(setting.key);
      }
    }
    draft_.yaml.order({"name", "source.dsn", "outbox", "route.router", "debezium",
                       "schema_registry", "kafka.bootstrap_servers", "rabbitmq.hosts",
                       "sqs.queue_url", "webhook.url", "nats.servers", "delivery", "dead_letters",
                       "limits"});
    take_standards();
    OUTRIDER_TRY(database());
    for (const ConnectorSetting& setting : settings_) {
      report(setting, setting.is_read ? take(setting) : ImportedKey{setting.written, kIgnored, {}});
    }
    if (forgoes_snapshot_) {
      // Should the slot be made anew, a snapshot would send the rows that the statement leaves out.
      draft_.yaml.set_text("source.snapshot", "never", "snapshot.select.statement.overrides");
    }
    OUTRIDER_TRY(sink());
    routing();
    return finish();
  }

  /// Says where a missing variable comes from, if its name is not in the file.
  Error explained(Error error) const {
    for (const auto& [name, notice] : variable_notices_) {
      if (error.message.find('"' + name + '"') != std::string::npos) error.hint = notice;
    }
    return error;
  }

 private:
  // What Debezium would do without a word in the file, where ours is another default.
  void take_standards() {
    draft_.yaml.set_remark(", by default");
    for (const KeySection& section : key_sections()) {
      for (const KeyRule& rule : section.rules) {
        if (!rule.standard.empty() && draft_.values.count(std::string(rule.key)) == 0) {
          const std::string key(rule.key);
          const KeyVerdict verdict = apply(rule, key, std::string(rule.standard));
          if (verdict.matters) {
            draft_.notices.push_back(key + " is not in the file, so " + verdict.note);
          }
        }
      }
    }
    draft_.yaml.set_remark({});
  }

  std::string router_prefix() const { return "transforms." + draft_.router + "."; }

  Found find(const std::string& key) const {
    if (const KeyRule* rule = find_avro_rule(draft_, key)) {
      return {rule, key};
    }
    if (is_unread_converter_key(key)) {
      return {};
    }
    const std::string prefix = router_prefix();
    if (key.starts_with(prefix)) {
      return {find_rule(router_keys(), key.substr(prefix.size())), key};
    }
    for (const KeySection& section : key_sections()) {
      if (section.prefix == kRouterPrefix || !key.starts_with(section.prefix)) {
        continue;
      }
      const std::string rest = key.substr(section.prefix.size());
      if (const KeyRule* rule = find_rule(section.rules, rest)) {
        return {rule, rest};
      }
    }
    return {};
  }

  ImportedKey take(const ConnectorSetting& setting) {
    ImportedKey key = take_by_rule(setting);
    if (key.bin != kHonoured) return key;
    std::string warning = take_placed_headers(draft_, setting.key, setting.value);
    if (warning.empty()) return key;
    return {setting.written, kMapped, std::move(warning), true};
  }

  ImportedKey take_by_rule(const ConnectorSetting& setting) {
    const Found found = find(setting.key);
    const bool is_of_router = setting.key.starts_with(router_prefix());
    if (found.rule == nullptr && is_transform_key(setting.key) && !is_of_router) {
      const KeyVerdict verdict = take_transform_key(draft_, setting.key, setting.value);
      return {setting.written, verdict.bin, verdict.note, verdict.matters};
    }
    if (found.rule == nullptr) {
      const char* note = is_unread_converter_key(setting.key)
                             ? "is read by no converter of this relay"
                             : "is unknown to Debezium's connector and to Outrider";
      return {setting.written, kIgnored, note, true};
    }
    KeyVerdict verdict = find_avro_rule(draft_, setting.key) != nullptr
                             ? take_avro_key(draft_, setting.key, setting.value)
                             : apply(*found.rule, found.key, setting.value);
    if (verdict.note.empty()) verdict.note = note_of(*found.rule);
    return {setting.written, verdict.bin, verdict.note, verdict.matters,
            advice_for(found.key, setting.value)};
  }

  // One key of Debezium Server may stand for three; the one that says most is told.
  void report(const ConnectorSetting& setting, ImportedKey key) {
    if (setting.written.empty()) return;
    if (!setting.note.empty()) {
      key.note = setting.note + (key.matters || key.bin == kRejected ? "; " + key.note : "");
      key.matters = key.matters || setting.matters;
    }
    const auto told = std::ranges::find(result_.keys, key.key, &ImportedKey::key);
    if (told == result_.keys.end()) {
      result_.keys.push_back(std::move(key));
    } else if (key.bin == kRejected || (told->bin == kIgnored && key.bin != kIgnored)) {
      *told = std::move(key);
    }
  }

  void name_variables(ConnectorSetting& setting) {
    const std::vector<std::string> names = replace_foreign_references(setting.key, setting.value);
    if (names.empty()) return;
    const std::string notice =
        setting.key +
        " comes from a provider that only Kafka Connect can call: set the environment " +
        (names.size() == 1
             ? "variable " + names.front() + " to its value"
             : "variables " + join(names, ", ") + " to its references' values, in order");
    draft_.notices.push_back(notice);
    for (const std::string& name : names) variable_notices_[name] = notice;
  }

  // Options that hold secrets resolve references at each use, and those of keys that are not used
  // may lead nowhere; for all others it is done now.
  Result<std::string> resolved(ConnectorSetting& setting) {
    const KeyRule* rule = find(setting.key).rule;
    const bool is_used =
        rule == nullptr ? is_transform_key(setting.key)
                        : rule->bin == kHonoured || rule->bin == kMapped || rule->take != nullptr;
    const bool is_secret =
        rule != nullptr && (rule->form == KeyForm::secret || rule->form == KeyForm::client ||
                            (rule->take == nullptr && setting.key.starts_with("database.")));
    if (is_used && (rule == nullptr || rule->bin != kIgnored)) name_variables(setting);
    // A reference may stand for a whole JAAS line, whose options have to be seen.
    const bool is_whole_login = setting.key.ends_with(".sasl.jaas.config") &&
                                setting.value.find("LoginModule") == std::string::npos;
    if (!is_used || (is_secret && !is_whole_login) || !request_.resolve ||
        !has_reference(setting.value)) {
      return setting.value;
    }
    const Result<NativeYaml::Secret> secret = import_secret(setting.key, setting.value);
    Result<std::string> value = secret ? request_.resolve({secret->raw}) : fail(secret.error());
    if (!value && rule != nullptr && rule->bin == kIgnored) return setting.value;
    return value;
  }

  KeyVerdict judge_snapshot_override(std::string_view key, const std::string& statement) {
    const std::string mode = draft_.value_of("snapshot.mode");
    if (is_word(mode, "no_data") || is_word(mode, "schema_only") || is_word(mode, "never")) {
      return {kIgnored, "snapshot.mode takes no snapshot"};
    }
    if (selects_whole_table(statement, key.substr(kOverridePrefix.size()))) {
      return {kIgnored,
              "a snapshot sends the same rows, but in primary key order; if that is the wrong "
              "order, let Debezium finish its snapshot and take over its slot",
              true};
    }
    // A snapshot belongs to the making of a slot.
    if (!is_word(mode, "initial_only") && request_.has_slot &&
        request_.has_slot(dsn_, draft_.value_of("slot.name", "debezium"))) {
      forgoes_snapshot_ = true;
      return {kIgnored,
              "the slot exists, so no snapshot is taken; set snapshot.mode to no_data, or this "
              "file is refused whenever the slot cannot be found",
              true};
    }
    return {kRejected,
            "may filter or change rows, but a snapshot here has all rows of the outbox, and the "
            "slot was not found; delete those that must not be published, or set snapshot.mode to "
            "no_data"};
  }

  KeyVerdict apply(const KeyRule& rule, const std::string& key, const std::string& value) {
    if (key.starts_with(kOverridePrefix)) return judge_snapshot_override(key, value);
    const KeyVerdict verdict{rule.bin, {}};
    const std::vector<std::string> words = list_items(rule.words, ' ');
    const std::string word = to_lower(trimmed(value));
    if (!words.empty() && std::ranges::find(words, word) == words.end()) {
      return {kRejected, "is none of " + join(words, ", ")};
    }
    if (rule.take != nullptr) {
      KeyVerdict taken = rule.take(draft_, words.empty() ? value : word);
      // A value without anything special to say is the rule's own case.
      return taken.bin == KeyBin::honoured && taken.note.empty() ? verdict : taken;
    }
    switch (rule.form) {
      case KeyForm::none:
        break;
      case KeyForm::text:
        draft_.yaml.set_text(rule.to, value, key);
        break;
      case KeyForm::number:
        return draft_.set_number(rule.to, value, key, rule.bin);
      case KeyForm::property:
        draft_.properties[key] = value;
        break;
      case KeyForm::topic: {
        const std::string name = key.substr(rule.key.size() - 1);
        draft_.yaml.set_entry("kafka.topics.config", name, {value, value}, key);
        break;
      }
      case KeyForm::secret:
      case KeyForm::client:
        return apply_secret(rule, key, value);
    }
    return verdict;
  }

  KeyVerdict apply_secret(const KeyRule& rule, const std::string& key, const std::string& value) {
    const std::string name = rule.form == KeyForm::client ? "kafka." + key : std::string(rule.to);
    Result<NativeYaml::Secret> secret = import_secret(name, value);
    if (!secret) {
      return {KeyBin::rejected, secret.error().message + "; " + secret.error().hint};
    }
    if (!rule.hidden) {
      secret->shown = secret->raw;
    }
    if (rule.form == KeyForm::client) {
      draft_.yaml.set_entry("kafka.properties", rule.to, *secret, key);
    } else {
      draft_.yaml.set_secret(rule.to, *secret, key);
    }
    return {rule.bin, {}};
  }

  static std::string note_of(const KeyRule& rule) {
    if (!rule.note.empty()) {
      return std::string(rule.note);
    }
    if (rule.form == KeyForm::property) {
      return "debezium.properties";
    }
    return std::string(rule.to) + (rule.form == KeyForm::client ? " in kafka.properties" : "");
  }

  Result<> database() {
    OUTRIDER_TRY(const NativeYaml::Secret dsn, import_conninfo(draft_));
    draft_.yaml.set_secret("source.dsn", dsn, "database.*");
    draft_.yaml.set_plain("source.create_slot", "true", "as Debezium does");
    dsn_ = SecretText{dsn.raw};
    OUTRIDER_TRY(const ImportedTables found, import_tables(draft_, request_, dsn_));
    draft_.yaml.set_list("outbox.tables", found.entries.tables, "table.include.list");
    if (!found.entries.exclude_tables.empty()) {
      draft_.yaml.set_list("outbox.exclude_tables", found.entries.exclude_tables,
                           "the other lists, the router's predicate, and what is no outbox");
    }
    find_idle_transforms(draft_, found.present);
    return {};
  }

  Result<> sink() {
    const ServerSink* sink = find_server_sink(draft_.sink);
    if (sink == nullptr) return brokers();
    const std::string key = std::string(sink->prefix).append(sink->required_key);
    if (request_.needs_kafka && !sink->required_key.empty() && draft_.value_of(key).empty()) {
      return fail(ErrorKind::configuration, "the file has no \"" + key + "\"",
                  "add it to the file, as Debezium Server needs it too");
    }
    sink->finish(draft_);
    return {};
  }

  Result<> brokers() {
    if (!request_.bootstrap_servers.empty()) {
      const std::string own = draft_.value_of("bootstrap.servers", request_.bootstrap_servers);
      if (own != request_.bootstrap_servers) {
        draft_.notices.emplace_back("--bootstrap-servers replaces the file's bootstrap.servers");
      }
      draft_.yaml.set_text("kafka.bootstrap_servers", request_.bootstrap_servers,
                           "--bootstrap-servers");
    }
    if (request_.needs_kafka && !draft_.yaml.has("kafka.bootstrap_servers")) {
      return fail(
          ErrorKind::configuration,
          "the file does not name the Kafka brokers, which are a setting of the Connect worker",
          "add --bootstrap-servers HOST:PORT");
    }
    take_producer_defaults(draft_, is_of_server_);
    draft_.yaml.set_plain("kafka.topics.create", "true", "as Kafka Connect or the broker did");
    if (!draft_.yaml.has("kafka.topics.partitions")) {
      draft_.yaml.set_plain("kafka.topics.partitions", "-1", "the broker's default");
    }
    return {};
  }

  void routing() {
    draft_.yaml.set_text("route.router", "debezium", "records exactly as Debezium makes them");
    for (const auto& [key, value] : draft_.properties) {
      draft_.yaml.set_entry("debezium.properties", key, {value, value}, {});
    }
    for (const char* converter : {"key.converter", "value.converter"}) {
      if (draft_.properties.count(converter) == 0) {
        draft_.notices.push_back(
            std::string(converter) +
            " is not in the file, so the worker's own was used: if that was not JsonConverter with "
            "schemas, add it to the file");
      }
    }
  }

  Result<ConnectorImport> finish() {
    result_.notices = std::move(draft_.notices);
    result_.yaml = kImportedHead + draft_.yaml.text(false);
    std::string& shown = result_.shown_yaml;
    shown =
        "# Made by `outrider import-debezium`. Comments name the connector key behind each "
        "option.\n";
    for (const std::string& notice : result_.notices) {
      shown += comment_line(" Note: " + notice + ".");
    }
    for (const ImportedKey& key : result_.keys) {
      const bool is_taken = key.bin == kHonoured || key.bin == kMapped;
      if (is_taken && key.matters)
        shown += comment_line(" Note: " + key.key + ": " + key.note + ".");
    }
    shown += kImportedHead + draft_.yaml.text(true);
    for (KeyBin bin : {KeyBin::ignored, KeyBin::rejected}) {
      bool first = true;
      for (const ImportedKey& key : result_.keys) {
        if (key.bin != bin) {
          continue;
        }
        shown += first ? std::string("\n# ") + to_string(bin) + ":\n" : "";
        shown += comment_line("   " + key.key + ": " + key.note);
        first = false;
      }
    }
    return std::move(result_);
  }

  std::vector<ConnectorSetting> settings_;
  const ImportRequest& request_;
  const bool is_of_server_;
  ImportDraft draft_;
  SecretText dsn_;
  bool forgoes_snapshot_ = false;
  ConnectorImport result_;
  KeyValues variable_notices_;
};

}  // namespace

const char* to_string(KeyBin bin) {
  constexpr const char* kNames[] = {"honoured", "mapped", "ignored", "rejected"};
  return kNames[static_cast<std::size_t>(bin)];
}

Result<> ConnectorImport::check() const {
  std::string list;
  std::string_view advice;
  bool has_others = false;
  for (const ImportedKey& key : keys) {
    if (key.bin != KeyBin::rejected) {
      continue;
    }
    list += "\n  " + key.key + ": " + key.note;
    has_others = has_others || key.advice.empty();
    // Another connector's class leaves nothing to say about its converters.
    if (advice.empty() || key.key.ends_with("connector.class")) {
      advice = key.advice;
    }
  }
  if (list.empty()) {
    return {};
  }
  std::string hint(advice);
  if (advice.empty()) {
    hint = "remove these keys if consumers can do without them";
  } else if (has_others) {
    hint += "; remove the other keys if consumers can do without them";
  }
  return fail(ErrorKind::configuration,
              "the connector uses settings that Outrider does not support:" + list, hint);
}

Result<ConnectorImport> import_connector(const std::string& text, const ImportRequest& request) {
  OUTRIDER_TRY(ConnectorFile file, read_connector_file(text, request));
  Importer importer(std::move(file), request);
  Result<ConnectorImport> made = importer.run();
  if (!made) return fail(importer.explained(std::move(made).error()));
  return made;
}

}  // namespace outrider
