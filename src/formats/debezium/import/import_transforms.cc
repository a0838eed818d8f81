#include "formats/debezium/import/import_transforms.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <span>
#include <utility>

#include "formats/debezium/import/routed_topics.h"
#include "formats/debezium/pattern_list.h"
#include "formats/debezium/property_word.h"
#include "formats/debezium/transform_chain.h"

namespace outrider {
namespace {

constexpr std::string_view kTransforms = "transforms.";
constexpr std::string_view kPredicates = "predicates.";

/// Transforms that the mapper knows too, at the places where they make sense for an outbox.
struct KnownTransform {
  std::string_view type;
  std::span<const std::string_view> keys;
};
constexpr std::string_view kDecoderKeys[] = {"type", "fields.null.include"};
constexpr std::string_view kRegexKeys[] = {"type", "regex", "replacement"};
constexpr KnownTransform kDecoder = {kDecoderClass, kDecoderKeys};
constexpr KnownTransform kRegexRouter = {kRegexRouterClass, kRegexKeys};
constexpr std::string_view kHeaderKeys[] = {"type", "header", "value.literal"};
constexpr KnownTransform kHeaderInserter = {kInsertHeaderClass, kHeaderKeys};

/// "a" of "transforms.a.type".
std::string alias_of(std::string_view key, std::string_view prefix) {
  key.remove_prefix(prefix.size());
  return std::string(key.substr(0, key.find('.')));
}

bool is_class(const std::string& type, std::string_view name) {
  return type == name || (type.size() > name.size() && type.ends_with(name) &&
                          type[type.size() - name.size() - 1] == '.');
}

bool lists(const ImportDraft& draft, const char* key, const std::string& alias) {
  const std::vector<std::string> items = list_items(draft.value_of(key));
  return std::find(items.begin(), items.end(), alias) != items.end();
}

std::string type_of(const ImportDraft& draft, const std::string& alias) {
  return draft.value_of("transforms." + alias + ".type");
}

/// The name of a transform's predicate, and its class.
std::string predicate_of(const ImportDraft& draft, const std::string& alias) {
  return draft.value_of("transforms." + alias + ".predicate");
}
std::string predicate_type(const ImportDraft& draft, const std::string& alias) {
  const std::string name = predicate_of(draft, alias);
  return lists(draft, "predicates", name) ? draft.value_of("predicates." + name + ".type") : "";
}

bool is_negated(const ImportDraft& draft, const std::string& alias) {
  return is_true(draft.value_of("transforms." + alias + ".negate"));
}

Result<std::optional<TopicMatch>> topics_of(const ImportDraft& draft, const std::string& alias) {
  if (!is_class(predicate_type(draft, alias), "TopicNameMatches")) {
    return std::nullopt;
  }
  const std::string key = "predicates." + predicate_of(draft, alias) + ".pattern";
  Result<TopicPattern> pattern = TopicPattern::create(draft.value_of(key), "");
  if (!pattern) {
    return fail(in_words_of(std::move(pattern).error(), key));
  }
  return TopicMatch{std::move(*pattern), is_negated(draft, alias), draft.value_of(key)};
}

/// Those in `transforms` that are of this class.
std::vector<std::string> aliases_of(const KeyValues& properties, std::string_view type) {
  std::vector<std::string> aliases;
  for (std::string& alias : list_items(find_property(properties, "transforms").value_or(""))) {
    if (find_property(properties, "transforms." + alias + ".type") == type) {
      aliases.push_back(std::move(alias));
    }
  }
  return aliases;
}

/// Records with a topic of their own: logical messages, which a decoder is about.
KeyVerdict take_topics(const ImportDraft& draft, const std::string& alias) {
  Result<std::optional<TopicMatch>> topics = topics_of(draft, alias);
  if (!topics) {
    return {KeyBin::rejected, topics.error().message};
  }
  const std::string messages = topic_prefix_of(draft) + ".message";
  const bool has_messages = (*topics)->applies(messages);
  if (alias == draft.router) {
    if (decodes_messages(draft.values) && !has_messages) {
      return {KeyBin::rejected, "keeps the topic of decoded messages, " + messages +
                                    ", from the router, so that they would be no events"};
    }
    return {KeyBin::mapped, "outbox.tables: the tables whose topics the router sees"};
  }
  return has_messages ? KeyVerdict{KeyBin::ignored,
                                   "the transform sees " + messages + ", and is about no other"}
                      : KeyVerdict{KeyBin::rejected, "keeps the topic of messages, " + messages +
                                                         ", from the transform that decodes them"};
}

KeyVerdict take_predicate_key(const ImportDraft& draft, const std::string& key) {
  const std::string alias = alias_of(key, kPredicates);
  const std::vector<std::string> transforms = list_items(draft.value_of("transforms"));
  const auto user = std::find_if(
      transforms.begin(), transforms.end(),
      [&](const std::string& transform) { return predicate_of(draft, transform) == alias; });
  if (user == transforms.end()) {
    return {KeyBin::ignored, "no transform in `transforms` uses it"};
  }
  const std::string part = key.substr(kPredicates.size() + alias.size());
  if (part != ".type" && part != ".pattern" && part != ".name") {
    return {KeyBin::ignored, "is unknown to Debezium's connector and to Outrider", true};
  }
  return {KeyBin::mapped, "see transforms." + *user + ".predicate"};
}

/// `topics`: those of the events at the transform's place; null behind the router.
bool sees_no_event(const ImportDraft& draft, const std::string& alias,
                   const std::vector<std::string>* topics) {
  if (is_class(predicate_type(draft, alias), "RecordIsTombstone")) {
    return topics != nullptr && !is_negated(draft, alias);
  }
  Result<std::optional<TopicMatch>> match = topics_of(draft, alias);
  if (!match || !*match) return false;
  if (topics == nullptr) return !may_match_routed_topics(draft, **match);
  // Before a pattern has its first match, nothing is known of the topics.
  const auto applies = [&match](const std::string& topic) { return (*match)->applies(topic); };
  return !topics->empty() && std::ranges::none_of(*topics, applies);
}

}  // namespace

void find_idle_transforms(ImportDraft& draft, const std::vector<QualifiedName>& outboxes) {
  const std::string prefix = topic_prefix_of(draft) + ".";
  std::vector<std::string> topics;
  for (const QualifiedName& name : outboxes) {
    topics.push_back(prefix + name.schema + "." + name.table);
  }
  if (decodes_messages(draft.values)) topics.push_back(prefix + "message");
  bool is_routed = false;
  bool is_renamed = false;
  for (const std::string& alias : list_items(draft.value_of("transforms"))) {
    if (alias == draft.router) {
      is_routed = true;
      is_renamed = false;
    } else if (type_of(draft, alias) == kDecoder.type) {
      continue;
    } else if (!is_renamed && sees_no_event(draft, alias, is_routed ? nullptr : &topics)) {
      draft.idle_transforms.insert(alias);
    } else if (type_of(draft, alias) != kHeaderInserter.type) {
      is_renamed = true;
    }
  }
}

bool is_transform_key(std::string_view key) {
  return key == "transforms" || key == "predicates" || key.starts_with(kTransforms) ||
         key.starts_with(kPredicates);
}

std::vector<std::string> router_aliases(const KeyValues& properties) {
  return aliases_of(properties, kRouterClass);
}

bool decodes_messages(const KeyValues& properties) {
  return !aliases_of(properties, kDecoder.type).empty();
}

Result<> find_router(ImportDraft& draft) {
  const std::vector<std::string> aliases = router_aliases(draft.values);
  if (aliases.empty()) {
    return fail(ErrorKind::configuration,
                "no transform of the connector is the Outbox Event Router (" +
                    std::string(kRouterClass) + ")",
                "if the table is an outbox, relay it with a native configuration: run outrider "
                "init --table SCHEMA.TABLE --write-config outrider.yaml, and map its columns as in "
                "docs/guides/frameworks.md; other change data capture needs Debezium");
  }
  if (aliases.size() > 1) {
    return fail(ErrorKind::configuration,
                "the connector has two Outbox Event Routers, \"" + aliases[0] + "\" and \"" +
                    aliases[1] + "\"",
                "make a file with one of them each, with a slot of its own");
  }
  draft.router = aliases.front();
  return {};
}

Result<std::optional<TopicMatch>> router_topics(const ImportDraft& draft) {
  return topics_of(draft, draft.router);
}

std::string topic_prefix_of(const ImportDraft& draft) {
  return draft.value_of("topic.prefix", draft.value_of("database.server.name"));
}

KeyVerdict take_predicate(const ImportDraft& draft, const std::string& alias) {
  const std::string name = predicate_of(draft, alias);
  const std::string type = predicate_type(draft, alias);
  if (type.empty()) {
    return {KeyBin::rejected, "names \"" + name + "\", and the file defines no such predicate: " +
                                  "`predicates` has to list it, and predicates." + name +
                                  ".type to say its class"};
  }
  const bool is_router = alias == draft.router;
  if (!is_router && type_of(draft, alias) != kDecoder.type) {
    return {KeyBin::rejected,
            "only the Outbox Event Router's own predicate is followed; without this one, the "
            "transform would apply to every event"};
  }
  if (is_class(type, "TopicNameMatches")) {
    return take_topics(draft, alias);
  }
  if (is_class(type, "RecordIsTombstone")) {
    return is_negated(draft, alias)
               ? KeyVerdict{KeyBin::ignored, "no event is a tombstone before the router"}
               : KeyVerdict{KeyBin::rejected,
                            "lets the transform see nothing but tombstones, and no event is one: "
                            "with negate it would see the events"};
  }
  return {KeyBin::rejected,
          "is a " + type +
              ", and only TopicNameMatches and RecordIsTombstone are followed; name the outbox "
              "tables in table.include.list"};
}

KeyVerdict take_negate(const ImportDraft& draft, const std::string& alias) {
  if (!is_negated(draft, alias)) {
    return {KeyBin::ignored, "is off"};
  }
  if (predicate_of(draft, alias).empty()) {
    return {KeyBin::rejected, "there is no predicate to negate"};
  }
  return {KeyBin::mapped, "see transforms." + alias + ".predicate"};
}

KeyVerdict take_transform_key(ImportDraft& draft, const std::string& key,
                              const std::string& value) {
  if (key == "transforms") {
    std::vector<std::string> kept = list_items(value);
    std::erase_if(kept,
                  [&draft](const auto& each) { return draft.idle_transforms.contains(each); });
    draft.properties[key] = join(kept, ",");
    for (const std::string& alias : list_items(value)) {
      if (type_of(draft, alias).empty()) {
        return {KeyBin::rejected,
                "names \"" + alias + "\", and there is no transforms." + alias + ".type"};
      }
    }
    return {KeyBin::honoured, "see each transform's type"};
  }
  if (key == "predicates") {
    return {KeyBin::mapped, "see the transforms that use them"};
  }
  if (key.starts_with(kPredicates)) {
    return take_predicate_key(draft, key);
  }
  const std::string alias = alias_of(key, kTransforms);
  const std::string part = key.substr(std::min(kTransforms.size() + alias.size() + 1, key.size()));
  if (!lists(draft, "transforms", alias)) {
    return {KeyBin::ignored, "`transforms` does not list it"};
  }
  if (draft.idle_transforms.contains(alias)) {
    return {KeyBin::ignored, "its predicate keeps every event of the outbox from this transform"};
  }
  const std::string type = type_of(draft, alias);
  for (const KnownTransform& known : {kDecoder, kRegexRouter, kHeaderInserter}) {
    if (type != known.type) {
      continue;
    }
    if (part == "predicate" || part == "negate") {
      return part == "negate" ? take_negate(draft, alias) : take_predicate(draft, alias);
    }
    if (std::find(known.keys.begin(), known.keys.end(), part) == known.keys.end()) {
      return {KeyBin::ignored, "is not a key that this transform knows", true};
    }
    draft.properties[key] = value;
    return {KeyBin::honoured, "debezium.properties"};
  }
  if (part != "type") {
    return {KeyBin::ignored, "see this transform's type"};
  }
  return {KeyBin::rejected,
          "is an unsupported transform that would change the router's records; remove it if it "
          "does not concern the outbox"};
}

}  // namespace outrider
