// EventAnswer: the delivery state of one event, as shown by `trace`, `tail` and the status page.
//
// The relay builds answers from its in-memory list of recent events; `outrider trace` also builds
// them from the database tables and from Kafka. Scripts rely on the JSON form, so it must stay
// compatible. An answer never holds a key or a payload.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/json.h"
#include "service/admin/event_fate.h"

namespace outrider {

struct PipelineConfig;

namespace event_state {
inline constexpr char kDelivered[] = "delivered";
inline constexpr char kInFlight[] = "in_flight";
inline constexpr char kWaiting[] = "waiting";
inline constexpr char kDeadLetter[] = "dead_letter";
inline constexpr char kDiscarded[] = "discarded";
inline constexpr char kFiltered[] = "filtered";
inline constexpr char kUnknown[] = "unknown";
}  // namespace event_state

const char* state_of(Fate fate);

/// Whether the text is a UUID as PostgreSQL prints it.
bool is_uuid_text(std::string text);
/// The spellings in which a typed id or key is looked for: a UUID also in lower case.
std::vector<std::string> spellings_of(const std::string& typed);

/// One event's delivery state. Unknown or inapplicable fields are empty and omitted from the JSON.
struct EventAnswer {
  std::string id;
  std::string state;
  std::string reason;   ///< A machine-readable code that refines `state`.
  std::string code;     ///< The broker's name for the error of a dead letter.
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

  /// What has been gathered about the event. These are not part of the JSON.
  EventFacts facts;
  std::int64_t row_time_ms = kUnknownTime;
  bool retried = false;  ///< The last attempt that the relay remembers was a dead letter's retry.

  /// Adds the fact that the event is a dead letter, after so many refusals.
  void add_letter(DeadLetterReason why, std::int64_t attempts);
  /// Adds what `discards`, which include all that have its id, say about the event.
  void add_discards(const std::vector<Discard>& discards);
  /// Sets `state`, `reason`, `message` and `source` by the fate that follows from the facts.
  void judge(const PipelineConfig& config);
  bool is_same(const EventAnswer& other) const;
  bool was_set_aside() const {
    return state == event_state::kDeadLetter || reason == "key_parked" || reason == "postponed";
  }
  void append_to(JsonWriter& json) const;
  static EventAnswer from(const JsonDom& json);
};

/// What a search has found in one pipeline, oldest first.
struct FoundEvents {
  static constexpr std::size_t kShownMax = 100;

  /// A store that could not be searched.
  struct Gap {
    std::string source;
    std::string code;
    std::string message;
  };

  std::vector<EventAnswer> events;
  std::vector<Gap> gaps;
  bool more = false;  ///< Older events were left out.

  /// Ignores a gap of a kind that is already listed, since there may be thousands of tables.
  void add_gap(std::string source, std::string code, std::string message);
  /// Adds what another store knows. An event that is in both keeps its place, and gets the facts
  /// of both. The others follow the event that precedes them in `other`.
  void merge(const FoundEvents& other);
  /// `discards` include all that have the events' ids. With `lists_others`, one that concerns none
  /// of them becomes an event, whose row is gone or was not looked for.
  void add_discards(const std::vector<Discard>& discards, bool lists_others);
  void keep_newest();
};

}  // namespace outrider
