// SlotGaps turns the warning that a slot has skipped events into a possible gap of all tables.
//
// A lost slot is judged twice, when it is missing and when its successor streams, and both come
// before the checkpoint's gaps are taken over. So a warning waits until the stream is joined, and
// several make one gap. Pure. Thread: loop. The book must outlive it.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "core/ports/position.h"
#include "postgres/gaps/gap_book.h"

namespace outrider {

class SlotGaps {
 public:
  /// `has_messages`: events also come as logical messages, of which no table has a copy.
  SlotGaps(GapBook& book, bool has_messages) : book_(book), has_messages_(has_messages) {}

  void note(const Error& warning);
  /// A stream has begun at this time of the server's clock.
  void stream_started(WallTime time) { started_at_ = time; }
  WallTime started_at() const { return started_at_; }
  /// `stored` is the checkpoint of this server, which a replaced one lacks.
  void stream_joined(const std::optional<StoredPosition>& stored);
  void stream_ended() { is_joined_ = false; }

 private:
  void open_pending();

  GapBook& book_;
  bool has_messages_;
  std::optional<std::string> pending_cause_;
  WallTime delivered_until_{};
  WallTime started_at_{};
  bool is_joined_ = false;
  bool has_checkpoint_ = false;
};

}  // namespace outrider
