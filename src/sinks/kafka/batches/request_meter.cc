#include "sinks/kafka/batches/request_meter.h"

#include <algorithm>
#include <cmath>

#include "base/stream_rate.h"

namespace outrider {
namespace {

using std::chrono::microseconds;

constexpr std::chrono::milliseconds kMoment{50};
constexpr std::chrono::seconds kPeriod{15};
constexpr std::int64_t kConnectionRequests = 5;
/// The producer pool is sized for this many concurrent batches per producer. A connection allows
/// five, but the broker handles them serially, so spreading them out lowers latency.
constexpr std::int64_t kBatchesPerProducer = 2;
/// The time allowed for the event loop to pass the next batch to librdkafka. If batch latency
/// exceeds the round trip by more than this, batches are assumed to be waiting for a connection.
constexpr microseconds kTurnTime{2'000};
/// No producers are added for a broker with a shorter round trip than this, because throughput is
/// then limited by CPU, not by latency.
constexpr microseconds kNearRoundTrip{500};
/// On a tick, a producer is added only after this many late samples in a row.
constexpr int kLateMomentsOnTick = 3;
constexpr std::int64_t kConnectionBatchesMax = 256;
/// The in-flight limit is this multiple of the batches that the broker has recently acknowledged
/// per round trip, so that throughput can grow if the broker has spare capacity.
constexpr double kProbeGain = 1.5;
constexpr double kKeptEachMoment = 0.9;

}  // namespace

void RequestMeter::note_load(std::int64_t batches) {
  moment_.load = std::max(moment_.load, batches);
}

void RequestMeter::acknowledged(MonoTime due_at, MonoTime sent_at, MonoTime now) {
  const auto took = std::max(std::chrono::ceil<microseconds>(now - sent_at), microseconds(1));
  period_.fastest = std::min(period_.fastest, took);
  round_trip_ = round_trip_.count() == 0 ? took : std::min(round_trip_, took);
  ++moment_.batches;
  moment_.took += std::chrono::ceil<microseconds>(now - due_at);
}

void RequestMeter::drive(MonoTime now, bool ticks) {
  if (now - moment_.since < std::max<microseconds>(kMoment, round_trip_)) return;
  end_moment(now, ticks);
  if (now - period_.since < kPeriod) return;
  round_trip_ = period_.fastest == microseconds::max() ? microseconds(0) : period_.fastest;
  period_ = {.since = now};
}

void RequestMeter::end_moment(MonoTime now, bool ticks) {
  const std::chrono::duration<double> length = now - moment_.since;
  per_round_trip_ = std::max(per_round_trip_ * kKeptEachMoment,
                             static_cast<double>(moment_.batches) * (round_trip_ / length));
  load_ = moment_.load;
  if (lacks_connections(ticks)) {
    const std::int64_t batches = std::min(load_, broker_batches());
    const auto useful =
        static_cast<std::size_t>((batches + kBatchesPerProducer - 1) / kBatchesPerProducer);
    producers_ = std::max(producers_, useful);
  }
  moment_ = {.since = now};
}

// On a tick, a report waits for the next read, and handing over a burst makes even a nearby broker
// look distant. So a batch is late only if it misses that read, and one stall is no evidence.
bool RequestMeter::lacks_connections(bool ticks) {
  if (moment_.batches == 0) return false;
  const microseconds in_time = round_trip_ + (ticks ? kTurnTime + stream_rate::kTick : kTurnTime);
  const bool is_late = load_ > kConnectionRequests + 1 && round_trip_ >= kNearRoundTrip &&
                       moment_.took / moment_.batches > in_time;
  late_moments_ = is_late ? std::min(late_moments_ + 1, kLateMomentsOnTick) : 0;
  return late_moments_ >= (ticks ? kLateMomentsOnTick : 1);
}

std::int64_t RequestMeter::connection_batches() const {
  const std::int64_t next =
      round_trip_.count() == 0 ? 0 : kConnectionRequests * kTurnTime / round_trip_;
  return std::min(kConnectionRequests + 1 + next, kConnectionBatchesMax);
}

// The limit on a broker's in-flight batches includes spare ones to absorb network jitter. A higher
// load gets more spares, because each then adds proportionally less queueing delay.
std::int64_t RequestMeter::broker_batches() const {
  const double spare = std::sqrt(static_cast<double>(std::max(load_, moment_.load)));
  return std::max<std::int64_t>(std::llround(kProbeGain * per_round_trip_ + spare),
                                kConnectionRequests + 1);
}

}  // namespace outrider
