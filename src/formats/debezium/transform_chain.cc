#include "formats/debezium/transform_chain.h"

#include <string>
#include <utility>

#include "base/text.h"
#include "formats/debezium/pattern_list.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

struct Transform {
  std::string name;
  std::string type;
  DebeziumProperties options;  ///< Without "transforms.NAME.".
};

std::vector<Transform> list_transforms(const DebeziumProperties& properties) {
  std::vector<Transform> transforms;
  const auto found = properties.find("transforms");
  if (found == properties.end()) return transforms;
  for (const std::string_view part : split_at(found->second, ',')) {
    const std::string_view name = trim(part, " \t\r\n");
    if (name.empty()) continue;
    Transform transform{std::string(name), {}, {}};
    const std::string prefix = "transforms." + transform.name + ".";
    for (auto each = properties.lower_bound(prefix);
         each != properties.end() && each->first.starts_with(prefix); ++each) {
      transform.options.emplace(each->first.substr(prefix.size()), each->second);
    }
    transform.type = transform.options["type"];
    if (const auto each = properties.find(kTelemetryKey); each != properties.end()) {
      transform.options.insert(*each);
    }
    transforms.push_back(std::move(transform));
  }
  return transforms;
}

Result<TopicPattern> make_rename(const Transform& transform) {
  const auto regex = transform.options.find("regex");
  const auto replacement = transform.options.find("replacement");
  if (regex == transform.options.end() || replacement == transform.options.end()) {
    return fail(ErrorKind::configuration,
                "Debezium property transforms." + transform.name + " needs regex and replacement",
                "set both, as Kafka's RegexRouter asks for them");
  }
  Result<TopicPattern> rename = TopicPattern::create(regex->second, replacement->second);
  if (rename) return rename;
  const std::string prefix = "transforms." + transform.name + ".";
  return fail(in_words_of(std::move(rename).error(), prefix + "regex", prefix + "replacement"));
}

Result<HeaderLiteral> make_literal(const Transform& transform) {
  const std::string subject = "Debezium property transforms." + transform.name;
  if (!transform.options.contains("header") || !transform.options.contains("value.literal")) {
    return fail(ErrorKind::configuration, subject + " needs header and value.literal",
                "set both, as Kafka's InsertHeader requires");
  }
  std::optional<HeaderLiteral> literal =
      parse_header_literal(transform.options.at("value.literal"));
  if (literal) return std::move(*literal);
  return fail(ErrorKind::configuration,
              subject +
                  ".value.literal looks like a date, time, list, map or unusual number, which "
                  "Kafka would reformat",
              "use a plain number, or a text that begins with a letter");
}

}  // namespace

Result<TransformChain> TransformChain::create(const DebeziumProperties& properties) {
  std::optional<TransformChain> chain;
  std::optional<bool> decodes;
  std::vector<InsertedHeader> inserted;
  for (const Transform& transform : list_transforms(properties)) {
    if (transform.options.count("predicate") > 0) {
      return fail(ErrorKind::configuration,
                  "Debezium property transforms." + transform.name +
                      ".predicate is followed only in a connector's own file",
                  "leave it out, and name the outbox tables in outbox.tables");
    }
    if (transform.type == kRouterClass && !chain) {
      const NameAdjustment fields =
          read_name_adjustment(properties, kFieldNamesKey).value_or(NameAdjustment::none);
      OUTRIDER_TRY(OutboxRouter router, OutboxRouter::create(transform.options, fields));
      chain = TransformChain(std::move(router));
    } else if (transform.type == kDecoderClass && !chain) {
      OUTRIDER_TRY(decodes, read_switch(transform.options, "fields.null.include", false));
    } else if (transform.type == kInsertHeaderClass) {
      OUTRIDER_TRY(HeaderLiteral literal, make_literal(transform));
      inserted.push_back({transform.options.at("header"), std::move(literal), !chain});
    } else if (transform.type == kRegexRouterClass) {
      OUTRIDER_TRY(TopicPattern rename, make_rename(transform));
      // Before the router it names a topic that the router replaces.
      if (chain) chain->renames_.push_back(std::move(rename));
    } else {
      return fail(ErrorKind::configuration,
                  "Debezium property transforms names \"" + transform.name + "\" of type \"" +
                      transform.type + "\", which is not known here at that place",
                  "leave it out, or stay with Debezium if consumers need what it does");
    }
  }
  if (!chain) {
    return fail(
        ErrorKind::configuration, "Debezium property transforms names no outbox event router",
        "set transforms to outbox and transforms.outbox.type to " + std::string(kRouterClass));
  }
  chain->decodes_messages_ = decodes;
  chain->inserted_ = std::move(inserted);
  return std::move(*chain);
}

Result<bool> TransformChain::apply(const OutboxChange& change, RoutedRecord& record) {
  Result<bool> routed = router_.route(change, record);
  if (routed == false || (!routed && record.topic.empty())) return routed;
  for (TopicPattern& rename : renames_) {
    Result<std::string_view> topic = rename.apply(std::exchange(record.topic, {}));
    if (!topic) return fail(routed ? std::move(topic).error() : std::move(routed).error());
    record.topic = *topic;
  }
  if (!routed) return routed;
  auto early = std::ssize(change.headers);
  for (const auto& [name, literal, before_router] : inserted_) {
    record.headers.insert(before_router ? record.headers.begin() + early++ : record.headers.end(),
                          ConnectHeader{name, {literal.schema, &literal.value}});
  }
  return true;
}

}  // namespace outrider
