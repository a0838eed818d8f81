// The rule for headers of one name: the one that is added last is sent, and in its own place.
//
// Kafka's clients return the last header of a name, and some fail on a repeated one. Names are
// case-sensitive. docs/reference/records.md has the order in which the sources add theirs. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

#include "core/model/kafka_record.h"

namespace outrider {

inline constexpr std::string_view kEventTypeHeader = "outrider.event_type";
inline constexpr std::string_view kBaggageHeader = "baggage";

inline void remove_header(std::vector<RecordHeader>& headers, std::string_view name) {
  std::erase_if(headers, [name](const RecordHeader& each) { return each.name == name; });
}

inline bool has_yielding_members(const Record& record) {
  return std::ranges::any_of(record.headers, &RecordHeader::yields);
}

/// Shortens an oversized record by the members that yield, or if it has none, by the other headers
/// that do. Returns nothing if all have to stay.
inline std::optional<Record> without_yielding_headers(Record record) {
  if (std::erase_if(record.headers, [](const RecordHeader& each) { return each.yields; }) > 0) {
    return record;
  }
  if (!record.type_header_yields && !record.baggage_yields) return std::nullopt;
  if (std::exchange(record.type_header_yields, false)) {
    remove_header(record.headers, kEventTypeHeader);
  }
  if (std::exchange(record.baggage_yields, false)) remove_header(record.headers, kBaggageHeader);
  return record;
}

/// Appends `header`, and removes any other of its name.
inline void set_header(std::vector<RecordHeader>& headers, RecordHeader header) {
  remove_header(headers, header.name);
  headers.push_back(header);
}

/// Removes each header whose name comes again later.
inline void keep_last_headers(std::vector<RecordHeader>& headers) {
  // A search needs no allocation, but a row's JSON object may have any number of members.
  constexpr std::size_t kSearchedMax = 32;
  const bool searches = headers.size() <= kSearchedMax;
  std::unordered_set<std::string_view> seen;
  auto kept = headers.end();
  for (auto each = headers.rbegin(); each != headers.rend(); ++each) {
    const auto same = [&each](const RecordHeader& later) { return later.name == each->name; };
    if (searches ? std::none_of(kept, headers.end(), same) : seen.insert(each->name).second) {
      *--kept = *each;
    }
  }
  headers.erase(headers.begin(), kept);
}

}  // namespace outrider
