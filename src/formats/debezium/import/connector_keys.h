// The one table of a connector's keys: what becomes of each. Import and docs/reference/debezium.md
// follow it.
//
// A row says the bin, a note, and how the value is taken: into a native option, into
// debezium.properties under its own name, or by a function where it is not that simple. Adding a
// key is one row. Pure data and pure functions.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "formats/debezium/import/import_draft.h"

namespace outrider {

enum class KeyForm : std::uint8_t {
  none,      ///< Nothing is written.
  text,      ///< A text for the native option `to`.
  number,    ///< A whole number for it.
  secret,    ///< For an option that resolves references itself.
  client,    ///< The property `to` of librdkafka, in kafka.properties.
  topic,     ///< A setting of created topics, under the rest of the key.
  property,  ///< Into debezium.properties, as it is.
};

// Short, for the tables.
inline constexpr KeyBin kHonoured = KeyBin::honoured;
inline constexpr KeyBin kMapped = KeyBin::mapped;
inline constexpr KeyBin kIgnored = KeyBin::ignored;
inline constexpr KeyBin kRejected = KeyBin::rejected;

struct KeyRule {
  std::string_view key;  ///< A '*' at its end stands for the rest of a name.
  KeyBin bin = KeyBin::ignored;
  std::string_view note = {};  ///< To what, or why. May be empty for `to` and properties.
  KeyForm form = KeyForm::none;
  std::string_view to = {};  ///< "source.slot", "linger.ms"
  /// What Debezium takes when the file lacks the key, where our own default is another.
  std::string_view standard = {};
  bool hidden = false;  ///< A secret: text that the file holds itself is not shown.
  /// In place of `form`: takes the value and says what became of the key.
  KeyVerdict (*take)(ImportDraft& draft, const std::string& value) = nullptr;
  /// All values there are, between blanks. They count in any case, and arrive in lower case.
  std::string_view words = {};
};

// The usual kinds of rule.
constexpr KeyRule ignored_key(std::string_view key, std::string_view why) {
  return {key, kIgnored, why};
}
constexpr KeyRule rejected_key(std::string_view key, std::string_view why) {
  return {key, kRejected, why};
}
constexpr KeyRule text_key(std::string_view key, KeyBin bin, std::string_view to) {
  return {key, bin, {}, KeyForm::text, to};
}
constexpr KeyRule number_key(std::string_view key, KeyBin bin, std::string_view to) {
  return {key, bin, {}, KeyForm::number, to};
}
constexpr KeyRule secret_key(std::string_view key, KeyBin bin, std::string_view to) {
  return {key, bin, {}, KeyForm::secret, to};
}
constexpr KeyRule property_key(std::string_view key, std::string_view note = {}) {
  return {key, kHonoured, note, KeyForm::property};
}
constexpr KeyRule hidden_key(KeyRule rule) {
  rule.hidden = true;
  return rule;
}
/// Becomes a property of librdkafka: `to`, or the one of the same name.
constexpr KeyRule client_key(std::string_view key, std::string_view to = {}) {
  return {key, to.empty() ? kHonoured : kMapped, {}, KeyForm::client, to.empty() ? key : to};
}
constexpr KeyRule custom_key(std::string_view key, KeyBin bin, std::string_view note,
                             decltype(KeyRule::take) take) {
  return {.key = key, .bin = bin, .note = note, .take = take};
}

/// For an ignored key whose effect somebody may miss.
inline KeyVerdict warn_of_key(ImportDraft& /*draft*/, const std::string& /*value*/) {
  return {kIgnored, {}, true};
}

inline KeyVerdict warn_if_true(ImportDraft& /*draft*/, const std::string& value) {
  return {kIgnored, {}, is_true(value)};
}

struct KeySection {
  std::string_view name;    ///< Marks the place of its table in debezium.md.in.
  std::string_view prefix;  ///< Before each key of the section, as in "producer.override.".
  std::span<const KeyRule> rules;
};

std::span<const KeyRule> connection_keys();
std::span<const KeyRule> slot_keys();
std::span<const KeyRule> table_keys();
std::span<const KeyRule> record_keys();
std::span<const KeyRule> operation_keys();
std::span<const KeyRule> router_keys();
std::span<const KeyRule> producer_keys();

/// All of them, in the order of the documentation. The prefix of the router's keys stands for the
/// alias that the file gives it.
std::span<const KeySection> key_sections();

/// A converter's setting that none of ours reads. Those of a schema registry hold passwords, so
/// they are neither resolved nor passed on.
bool is_unread_converter_key(std::string_view key);

/// The rule for a key without its section's prefix, or null.
const KeyRule* find_rule(std::span<const KeyRule> rules, std::string_view key);

/// PostgresCdcSourceV2, or the version before it.
inline bool is_confluent_cloud_class(std::string_view name) {
  return name.starts_with("PostgresCdcSource");
}

}  // namespace outrider
