// The parts of a pipeline's status that tell how it fares: slot, catch-up, latency, troubles.
//
// Each writes one or more named members into the object that is open. Private to control_status.cc;
// the fields are documented in docs/reference/control-protocol.md. A figure whose source is lost is
// null, never the last one known. Thread: loop. Owns nothing.
#pragma once

#include "base/json.h"
#include "service/pipeline/pipeline.h"

namespace outrider {

/// slot_health, slot_verdicts
void append_slot_health(JsonWriter& json, const Pipeline& pipeline, Now now);
/// has_standby, cleanup
void append_companions(JsonWriter& json, const Pipeline& pipeline);
/// connections
void append_connections(JsonWriter& json, const Pipeline& pipeline);
/// recent_transactions
void append_recent_transactions(JsonWriter& json, const Pipeline& pipeline, Now now);
/// catch_up, unpublished_age
void append_catch_up(JsonWriter& json, const Pipeline& pipeline, bool is_ready, Now now);
/// limits, pending_records
void append_limits(JsonWriter& json, const Pipeline& pipeline);
/// latency
void append_latency(JsonWriter& json, const Pipeline& pipeline);
/// sink, kafka, keyed, topics
void append_sink(JsonWriter& json, const Pipeline& pipeline, Now now);
/// recent_errors
void append_recent_errors(JsonWriter& json, const Pipeline& pipeline);
/// Of dead_letters: in_table, oldest_age_s, seen_age_s, count_outdated, topic, by_reason, recent
void append_letter_summary(JsonWriter& json, const Pipeline& pipeline, Now now);

}  // namespace outrider
