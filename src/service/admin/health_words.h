// What the figures of a pipeline's health mean, in words that need no manual.
//
// Pure: the same figures, the same words; the command line, /status and the status page show them.
// Thread: any. Limits: kXminWatch and kXminAct are half of autovacuum_freeze_max_age and of the
// point at which PostgreSQL refuses to write (manual, "Preventing Transaction ID Wraparound").
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/model/slot_health.h"
#include "service/pipeline/catch_up.h"

namespace outrider {

inline constexpr std::uint64_t kXminWatch = 100'000'000;
inline constexpr std::uint64_t kXminAct = 1'000'000'000;

enum class Concern : std::uint8_t {
  unknown,
  good,
  watch,  ///< Look at it today.
  act,    ///< Do something now.
};

const char* to_string(Concern concern);

struct HealthVerdict {
  Concern concern = Concern::unknown;
  std::string text;
};

/// The most urgent first; never empty.
std::vector<HealthVerdict> slot_verdicts(const std::optional<SlotHealth>& health);

/// Of a first snapshot, which the relay never gives up.
HealthVerdict open_snapshot_verdict(double seconds);

/// One sentence for where a pipeline is that follows the WAL.
HealthVerdict catch_up_verdict(const CatchUp::View& view);

/// Why a pipeline does not take new events at present, or why its position stands still.
enum class StreamHold : std::uint8_t { paused, not_ready, snapshot, recovery, waiting_key };

/// Takes the place of catch_up_verdict() during a hold, when the position's movement says nothing
/// about the pipeline's health.
HealthVerdict hold_verdict(StreamHold hold, std::uint64_t bytes_left);

/// "less than a second", "12 s", "3 min", "2 h 5 min", "4 days".
std::string duration_words(double seconds);

}  // namespace outrider
