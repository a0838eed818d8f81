// Whether a predicate behind the Outbox Event Router can be true of an event's topic.
//
// Rows choose those topics, so only the literal start of route.topic.replacement is known. Pure.
// Where the answer is in doubt it is that the predicate may be true.
#pragma once

#include <string_view>

#include "debezium/import/import_transforms.h"

namespace outrider {

/// `pattern` is the text that `match` was made of.
bool may_match_routed_topics(const ImportDraft& draft, std::string_view pattern, TopicMatch& match);

}  // namespace outrider
