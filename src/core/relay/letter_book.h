// LetterBook is what a relay knows about its dead letters.
//
// DeadLetterer adds to it when it makes a letter, DeadLetterRetry clears it as letters are
// delivered, and Publisher consults it for each row. Thread: loop. Pure.
#pragma once

#include "core/relay/failure_policy.h"
#include "core/relay/holdup.h"
#include "core/relay/known_letters.h"
#include "core/relay/lane_loader.h"
#include "core/relay/letter_records.h"
#include "core/relay/parked_lanes.h"
#include "core/relay/relay_parts.h"

namespace outrider {

struct LetterBook {
  // The sinks with Refusals keep a key's order across topics, and so does a polled table.
  LetterBook(const RelayOptions& options, const RelayPorts& ports)
      : has_table(ports.letter_reader != nullptr && ports.letter_reader->names_rows()),
        lanes(has_table && ports.sink.refusals() == nullptr),
        records(ports.mapper),
        loader(lanes, records),
        policy(options.dead_letters, lanes, options.random_seed) {}
  LetterBook(const LetterBook&) = delete;
  LetterBook& operator=(const LetterBook&) = delete;

  const bool has_table;
  ParkedLanes lanes;
  LetterRecords records;
  LaneLoader loader;
  FailurePolicy policy;
  KnownLetters known;
  LetterStreak streak;
};

}  // namespace outrider
