#include "formats/debezium/import/keys_avro.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "formats/debezium/connect/avro_converter.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

constexpr std::string_view kRegistryHeaders = "schema_registry.headers";
constexpr std::string_view kForeignSchema =
    "with auto.register.schemas=false it writes events by another schema than their own; register "
    "their own, or write Avro into the outbox and use schema_registry.framing";
constexpr std::string_view kStrategies =
    "debezium.properties; TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy";
constexpr std::string_view kPemOnly =
    "only PEM files are read; convert the store with keytool and openssl, and set its type to PEM";

constexpr KeyRule kAvroKeys[] = {
    secret_key("schema.registry.url", kMapped, "schema_registry.url"),
    property_key("auto.register.schemas"),
    property_key("normalize.schemas"),
    property_key("connect.meta.data"),
    property_key("scrub.invalid.names"),
    property_key("key.subject.name.strategy", kStrategies),
    property_key("value.subject.name.strategy", kStrategies),
    {.key = "basic.auth.credentials.source",
     .bin = kHonoured,
     .note = "URL or USER_INFO",
     .words = "url user_info"},
    secret_key("basic.auth.user.info", kMapped, "schema_registry.user_info"),
    {.key = "bearer.auth.credentials.source",
     .bin = kHonoured,
     .note = "STATIC_TOKEN; a token in a file may be replaced at any time",
     .words = "static_token"},
    secret_key("bearer.auth.token", kMapped, "schema_registry.token"),
    secret_key("request.header.*", kMapped, kRegistryHeaders),
    text_key("schema.registry.ssl.truststore.location", kMapped, "schema_registry.ca_file"),
    text_key("schema.registry.ssl.keystore.location", kMapped, "schema_registry.certificate_file"),
    {.key = "schema.registry.ssl.truststore.type", .bin = kHonoured, .note = "PEM", .words = "pem"},
    {.key = "schema.registry.ssl.keystore.type", .bin = kHonoured, .note = "PEM", .words = "pem"},
    secret_key("schema.registry.ssl.key.password", kMapped, "schema_registry.key_password"),
    ignored_key("schema.registry.ssl.truststore.password", "a PEM file has none"),
    ignored_key("schema.registry.ssl.keystore.password", "a PEM file has none"),
    rejected_key("schema.registry.ssl.truststore.*", "name a PEM file in truststore.location"),
    rejected_key("schema.registry.ssl.keystore.*", "name a PEM file in keystore.location"),
    custom_key("schema.registry.ssl.*", kIgnored,
               "is for Java's TLS; the host's name is always checked", warn_of_key),
    number_key("http.read.timeout.ms", kMapped, "schema_registry.timeout_ms"),
    rejected_key("use.latest.version", kForeignSchema),
    rejected_key("use.schema.id", kForeignSchema),
    rejected_key("use.latest.with.metadata", kForeignSchema),
    rejected_key("proxy.*", "the registry is reached without a proxy"),
    rejected_key("context.name.strategy", "is Java code; put the context into the registry's URL"),
    rejected_key("rule.*", "rules, which may encrypt fields, are not run"),
    rejected_key("key.schema.id.serializer", "the id always stands before the bytes"),
    rejected_key("value.schema.id.serializer", "the id always stands before the bytes"),
    ignored_key("schemas.enable", "is JsonConverter's"),
    ignored_key("enhanced.avro.schema.support", "no column becomes an Avro enum or union"),
    ignored_key("ignore.default.for.nullables", "the router has put the defaults in already"),
    custom_key("*", kIgnored, "is not read here", warn_of_key),
};

/// Returns the prefix of the AvroConverter's keys, or nothing if `converter` does not use Avro.
std::optional<std::string> avro_prefix(const ImportDraft& draft, const std::string& converter) {
  if (draft.value_of(converter) == kAvroConverter) return converter + ".";
  const std::string delegate = converter + ".delegate.converter.type";
  if (draft.value_of(converter).ends_with("BinaryDataConverter") &&
      draft.value_of(delegate) == kAvroConverter) {
    return delegate + ".";
  }
  return std::nullopt;
}

struct AvroKey {
  std::string prefix;
  std::string name;
  const KeyRule* rule = nullptr;
};

AvroKey split_avro_key(const ImportDraft& draft, const std::string& key) {
  const std::optional<std::string> prefix =
      avro_prefix(draft, key.starts_with("key.") ? "key.converter" : "value.converter");
  if (!prefix || !key.starts_with(*prefix)) return {};
  const std::string name = key.substr(prefix->size());
  // The basic.auth.* keys also have an older spelling with the prefix "schema.registry.".
  constexpr std::string_view kOlder = "schema.registry.";
  const bool is_older = name.starts_with("schema.registry.basic.auth.");
  return {*prefix, name, find_rule(kAvroKeys, is_older ? name.substr(kOlder.size()) : name)};
}

KeyVerdict take_registry_secret(ImportDraft& draft, const AvroKey& key, const std::string& value) {
  const KeyRule& rule = *key.rule;
  const auto logs_in = [&](const char* source) {
    return is_word(draft.value_of(key.prefix + source), "user_info");
  };
  if (rule.key == "basic.auth.user.info" && !logs_in("basic.auth.credentials.source") &&
      !logs_in("schema.registry.basic.auth.credentials.source")) {
    return {kIgnored, "is read only with basic.auth.credentials.source=USER_INFO", true};
  }
  const bool is_header = rule.to == kRegistryHeaders;
  const std::string header = is_header ? key.name.substr(rule.key.size() - 1) : "";
  Result<NativeYaml::Secret> secret =
      import_secret(std::string(rule.to) + (is_header ? "." + header : ""), value);
  if (!secret) return {kRejected, secret.error().message + "; " + secret.error().hint};
  if (rule.key == "schema.registry.url" && value.find('@') == std::string::npos) {
    secret->shown = secret->raw;
  }
  if (is_header) {
    draft.yaml.set_entry(rule.to, header, *secret, key.prefix + key.name);
  } else {
    draft.yaml.set_secret(rule.to, *secret, key.prefix + key.name);
  }
  return {rule.bin, {}};
}

KeyVerdict take_registry_option(ImportDraft& draft, const AvroKey& key, const std::string& value) {
  const KeyRule& rule = *key.rule;
  const std::string full = key.prefix + key.name;
  if (rule.form == KeyForm::number) return draft.set_number(rule.to, value, full, rule.bin);
  const std::optional<std::string> of_values = avro_prefix(draft, "value.converter");
  if (of_values && draft.value_of(*of_values + key.name, value) != value) {
    return {kRejected, "differs from value.converter's, and a pipeline has one schema registry"};
  }
  if (rule.form == KeyForm::secret) return take_registry_secret(draft, key, value);
  // Only PEM key stores and trust stores are supported. A store without a ".type" setting is
  // rejected too, because it defaults to JKS.
  if (!is_word(draft.value_of(full.substr(0, full.rfind('.')) + ".type"), "pem")) {
    return {kRejected, std::string(kPemOnly)};
  }
  draft.yaml.set_text(rule.to, value, full);
  return {rule.bin, {}};
}

}  // namespace

std::span<const KeyRule> avro_keys() { return kAvroKeys; }

const KeyRule* find_avro_rule(const ImportDraft& draft, const std::string& key) {
  return split_avro_key(draft, key).rule;
}

KeyVerdict take_avro_key(ImportDraft& draft, const std::string& key, const std::string& value) {
  const AvroKey split = split_avro_key(draft, key);
  const KeyRule& rule = *split.rule;
  if (rule.take != nullptr) return rule.take(draft, value);
  if (!rule.to.empty()) return take_registry_option(draft, split, value);
  const std::vector<std::string> words = list_items(rule.words, ' ');
  if (!words.empty() && std::ranges::find(words, to_lower(trimmed(value))) == words.end()) {
    return {kRejected, "can only be " + std::string(rule.note)};
  }
  if (rule.note == kForeignSchema &&
      (is_true(draft.value_of(split.prefix + "auto.register.schemas", "true")) ||
       is_word(value, "false") || is_word(value, "-1"))) {
    return {kIgnored, "has no effect with this value, or while schemas are registered"};
  }
  if (rule.form == KeyForm::property) draft.properties[key] = value;
  return {rule.bin, {}};
}

}  // namespace outrider
