// ResendNotes records in outrider.discards which set-aside events a republish has delivered.
//
// Without that, a discarded event would be called discarded although consumers have it. It learns
// of the deliveries from a journal of its own, and writes them in batches over a connection that it
// opens for the first one. An error ends the notes with a warning, and not the republish. Thread:
// loop. Limit: the owner stops sending while is_full().
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/relay/recent_events.h"
#include "postgres/client/notes.h"
#include "postgres/client/side_connection.h"
#include "postgres/dead_letters/discards.h"

namespace outrider {

class ResendNotes {
 public:
  ResendNotes(EventLoop& loop, const PipelineConfig& config, NoteSink note, WallTime now);

  /// For the relay that sends the rows.
  EventJournal& journal() { return journal_; }
  /// Call it after each turn of that relay.
  void drive(Now now);
  bool is_full() const { return unwritten_.size() >= kUnwrittenMax; }
  bool has_unwritten() const { return !unwritten_.empty() || runner_.in_flight(); }
  std::optional<MonoTime> deadline() const {
    return has_unwritten() ? runner_.deadline() : std::nullopt;
  }

 private:
  static constexpr std::size_t kUnwrittenMax = 10'000;

  Result<> write(Now now);
  void end();

  const std::string slot_;
  const NoteSink note_;
  RecentEvents events_;
  EventJournal& journal_;
  SideConnection runner_;
  std::uint64_t taken_ = 0;  ///< The number of the last event that was taken from the journal.
  std::vector<EventName> unwritten_;
  std::optional<DiscardAccess> access_;
  bool has_ended_ = false;
};

}  // namespace outrider
