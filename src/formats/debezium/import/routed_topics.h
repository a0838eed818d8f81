// Decides whether a topic predicate applied after the Outbox Event Router can match any event.
//
// Topic names depend on row data, so only the literal prefix of route.topic.replacement is known.
// An undecidable case counts as a match. Pure.
#pragma once

#include "formats/debezium/import/import_transforms.h"

namespace outrider {

/// Whether the predicate may be true of a topic that the outbox router produces.
bool may_match_routed_topics(const ImportDraft& draft, TopicMatch& match);

}  // namespace outrider
