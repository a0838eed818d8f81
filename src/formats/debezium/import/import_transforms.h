// The transform chain of a connector: which of it is the Outbox Event Router, and what about the
// rest.
//
// The router is found by its class; its keys are taken by the table's rows (router_keys). Three
// more transforms are known to the mapper; any further one would change what the router makes, so
// it is refused by name unless it sees no event. A predicate is worked out here: it chooses tables,
// or changes nothing, or is refused. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/route/topic_pattern.h"
#include "formats/debezium/import/import_draft.h"

namespace outrider {

/// Whether the key belongs to the chain and not to a rule of the table.
bool is_transform_key(std::string_view key);

/// What the Outbox Event Routers in `transforms` are called there.
std::vector<std::string> router_aliases(const KeyValues& properties);

/// Whether `transforms` has one that makes rows of logical messages.
bool decodes_messages(const KeyValues& properties);

/// Finds the router. Errors: there is none, or more than one.
Result<> find_router(ImportDraft& draft);

/// TopicNameMatches: whether a transform sees the records of a topic.
struct TopicMatch {
  TopicPattern pattern;  ///< Of the whole name, with case.
  bool negate = false;
  std::string text = {};  ///< Of the pattern.

  bool applies(std::string_view topic) { return pattern.matches(topic) != negate; }
};

/// The router's, over "prefix.schema.table"; nothing: it sees all of them.
Result<std::optional<TopicMatch>> router_topics(const ImportDraft& draft);

std::string topic_prefix_of(const ImportDraft& draft);

/// Fills ImportDraft::idle_transforms with those whose predicate is false for every event.
void find_idle_transforms(ImportDraft& draft, const std::vector<QualifiedName>& outboxes);

/// `transforms.ALIAS.predicate` and `.negate` of a transform that is taken over.
KeyVerdict take_predicate(const ImportDraft& draft, const std::string& alias);
KeyVerdict take_negate(const ImportDraft& draft, const std::string& alias);

/// One key of `transforms`, `predicates` or one of their aliases, but for the router's own.
KeyVerdict take_transform_key(ImportDraft& draft, const std::string& key, const std::string& value);

}  // namespace outrider
