// ReleasePace decides how the release of parked keys shares the relay's time with the stream.
//
// A release reads a page of letters, sends it in batches, and reads again until a page is empty.
// While the key's events keep coming no page would be, so the stream is held for the last short
// one. Owns the size of a batch and that hold. Thread: loop. Pure. Reasons:
// docs/internals/design/delivery.md.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "core/ports/position.h"

namespace outrider {

class ReleasePace {
 public:
  /// The most letters in a page, and so in a batch.
  static constexpr std::uint32_t kLettersMax = kRetriedLettersMax;
  /// Rows get at least so long after a retry that has failed.
  static constexpr std::chrono::milliseconds kRest{5};

  /// `batches_stop_rows`: each batch is a Kafka transaction, beside which no row can be sent.
  explicit ReleasePace(bool batches_stop_rows) : batches_stop_rows_(batches_stop_rows) {}

  std::size_t batch_max() const { return batch_max_; }
  /// Returns the least time that the rows get before the next batch. `took` counts from when the
  /// batch was due.
  MonoTime::duration batch_delivered(MonoTime::duration took, bool ends_page, MonoTime now);
  /// After that time: true if the rows get longer, to make up for what the batch has cost them.
  bool lets_rows_catch_up(bool rows_are_behind, MonoTime now);
  /// The batch may have been too much for a slow link, so the next one is smaller.
  void batch_lost(std::size_t letters, MonoTime now);

  /// `key_grew`: rows of the key have become letters since the last page was asked for.
  void page_wanted(bool key_grew, MonoTime now);
  void page_read(std::size_t letters, MonoTime now);

  /// Ends a hold that has lasted too long.
  void drive(MonoTime now);
  bool holds_rows() const { return hold_.has_value(); }
  std::optional<MonoTime> deadline() const;

 private:
  struct Hold {
    MonoTime since{};
    bool has_page = false;
  };

  std::chrono::milliseconds hold_max() const;
  void end_hold(MonoTime now);

  bool batches_stop_rows_;
  std::size_t batch_max_ = kLettersMax;
  bool has_delivered_ = false;
  MonoTime catch_up_until_{};
  MonoTime page_wanted_at_{};
  bool page_was_full_ = false;
  std::optional<Hold> hold_;
  MonoTime next_hold_at_{};
};

}  // namespace outrider
