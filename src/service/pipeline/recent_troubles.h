// RecentTroubles: the last errors and dead letters of a pipeline, for /status and its page.
//
// Holds what the log said, never more: no payload, key, header value or secret. An error that
// comes again counts up in its place. Pure. Thread: loop. Limits: kMax of each; older ones are
// forgotten, texts are cut at kTextBytesMax. Followers of a parked key are not kept: they would
// push out the row that parked it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"
#include "core/model/dead_letter.h"
#include "core/model/kafka_record.h"

namespace outrider {

class RecentTroubles {
 public:
  static constexpr std::size_t kMax = 20;
  static constexpr std::size_t kTextBytesMax = 500;

  struct Trouble {
    WallTime first{};
    WallTime last{};
    std::uint64_t count = 1;
    std::string side;  ///< database, kafka, row, slot, relay
    std::string code;
    std::string message;
    std::string hint;
    bool events_may_be_missing = false;
  };
  struct Letter {
    WallTime when{};
    DeadLetterReason reason = DeadLetterReason::refused;
    std::string table;
    std::string event_id;
    std::string event_type;
    std::string code;
    std::string message;
    bool resolved = false;  ///< This relay has delivered or discarded it since.
  };

  void add(std::string_view side, const Error& error, WallTime now);
  void add_letter(const OutboxEvent& event, DeadLetterReason reason, const Error& error,
                  WallTime now);
  void note_resolved(std::string_view event_id);

  /// The newest first.
  const std::deque<Trouble>& errors() const { return errors_; }
  const std::deque<Letter>& letters() const { return letters_; }

 private:
  std::deque<Trouble> errors_;
  std::deque<Letter> letters_;
};

}  // namespace outrider
