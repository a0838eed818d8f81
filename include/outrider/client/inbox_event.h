// The event that an inbox's handler gets, and what becomes of it.
//
// Plain data that needs no Kafka library. An event's views are valid while its handler runs.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "outrider/client/emit.h"
#include "outrider/client/handler_errors.h"

struct rd_kafka_message_s;

namespace outrider {

struct InboxEvent {
  std::string id;
  std::string_view topic;
  std::optional<std::string_view> key;
  std::optional<std::string_view> payload;  ///< Nothing: a tombstone.
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  const rd_kafka_message_s* message = nullptr;  ///< Null for a stored letter, and in a test.
  std::vector<std::pair<std::string_view, std::optional<std::string_view>>> headers = {};
  std::optional<std::int64_t> timestamp_ms = {};  ///< The record's, since 1970.

  /// The last header of that name.
  std::optional<std::string_view> header(const char* name) const {
    for (auto each = headers.rbegin(); each != headers.rend(); ++each) {
      if (each->first == name) return each->second;
    }
    return std::nullopt;
  }

  /// The event's type, if the relay's own header or that of CloudEvents has it.
  std::optional<std::string_view> type() const {
    const auto own = header("outrider.event_type");
    return own ? own : header("ce_type");
  }

  /// The W3C trace headers, for a propagator or for the events that the handler emits.
  EventHeaderList trace() const {
    EventHeaderList found;
    for (const char* name : {"traceparent", "tracestate", "baggage"}) {
      if (const auto value = header(name)) found.emplace_back(name, *value);
    }
    return found;
  }
};

enum class InboxOutcome {
  processed,
  duplicate,  ///< The inbox table had its id.
  ignored,    ///< Its type has no handler. Its id is not stored.
};

/// What becomes of an event in an inbox that stores its dead letters.
enum class InboxDisposition {
  processed,
  duplicate,
  ignored,
  dead_letter,
  parked,  ///< It is stored behind a dead letter of its key.
};

namespace client_detail {

/// Names an event in the log.
inline std::string place_of(const InboxEvent& event) {
  const std::string id = event.id.substr(0, event.id.find('\0'));
  return std::string(event.topic) + "/" + std::to_string(event.partition) + "/" +
         std::to_string(event.offset) + (id.empty() ? " (without an id)" : " (event " + id + ")");
}

}  // namespace client_detail
}  // namespace outrider
