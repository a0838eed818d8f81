// EventAnswer: the delivery state of one event, as shown by `trace`, `tail` and the status page.
//
// The relay builds answers from its in-memory list of recent events; `outrider trace` also builds
// them from the database tables and from Kafka. Scripts rely on the JSON form, so it must stay
// compatible. An answer never holds a key or a payload.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "outrider/base/json.h"

namespace outrider {

namespace event_state {
inline constexpr char kDelivered[] = "delivered";
inline constexpr char kInFlight[] = "in_flight";
inline constexpr char kWaiting[] = "waiting";
inline constexpr char kDeadLetter[] = "dead_letter";
inline constexpr char kFiltered[] = "filtered";
inline constexpr char kUnknown[] = "unknown";
}  // namespace event_state

/// One event's delivery state. Unknown or inapplicable fields are empty and omitted from the JSON.
struct EventAnswer {
  std::string id;
  std::string state;
  std::string reason;   ///< A machine-readable code that refines `state`.
  std::string message;  ///< A human-readable explanation of the event's state.
  std::string pipeline;
  std::string table;
  std::string type;
  std::string topic;
  std::string time;
  std::string behind;   ///< The id of an earlier event that this event waits for.
  std::string cause;    ///< Why the pipeline is blocked, or why the event became a dead letter.
  std::string command;  ///< The command that the user should run next.
  std::string source;   ///< Where the event was found: "relay", "dead_letters", "table" or "kafka".
  std::optional<std::int64_t> partition;
  std::optional<std::int64_t> offset;
  std::optional<std::int64_t> number;  ///< The number of the event's dead letter.

  void set(std::string new_state, std::string new_reason, std::string new_message);
  void append_to(JsonWriter& json) const;
  static EventAnswer from(const JsonDom& json);
};

}  // namespace outrider
