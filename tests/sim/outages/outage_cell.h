// One cell of the matrix of a webhook's failures: the real core and KeyedSink in simulated time.
//
// The receiver works for two minutes, fails for an hour, and is mended. A run is judged by what the
// receiver and the dead-letter table got.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/net/http_call.h"

namespace outrider::sim {

struct FailureKind {
  const char* name;
  HttpReply reply;
  bool may_blame = true;     ///< An event that alone fails so may become a dead letter.
  bool listed = false;       ///< The status is among the default dead_letter_statuses.
  bool may_stop = false;     ///< It may end a relay under on_poison: stop.
  bool needs_retry = false;  ///< It makes a dead letter only under automatic retry.
};

enum class Reach : std::uint8_t { event, key, path, everything };
/// A backlog begins with 3,000 events at once, and then is steady: two events a second.
enum class Load : std::uint8_t { each_minute, steady, backlog };
enum class Policy : std::uint8_t { overtaking, defaults, stop };

struct Cell {
  const FailureKind* failure = nullptr;
  Reach reach = Reach::event;
  std::size_t keys = 1;
  Load load = Load::steady;
  bool batches = false;
  Policy policy = Policy::defaults;
  std::uint64_t seed = 0;
  bool stops = false;  ///< The relay is asked to stop soon after the failure has begun.

  /// True if nothing at the destination succeeds.
  bool is_outage() const { return reach >= Reach::path || (reach == Reach::key && keys == 1); }
};

struct CellResult {
  std::string breach;  ///< Empty if every rule has held.
  /// Without the events that only follow a parked key.
  std::size_t dead_letters = 0;
  /// How long the bad event held the slot, less its timeouts, in units of patience_ms.
  std::optional<double> held_for;
};

CellResult run_cell(const Cell& cell);

}  // namespace outrider::sim
