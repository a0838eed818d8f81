#include <benchmark/benchmark.h>

#include <cstdint>
#include <deque>

#include "core/relay/ack_tracker.h"
#include "micro/rows.h"

namespace outrider::bench {
namespace {

constexpr std::size_t kInFlight = 10'000;

/// One-row transactions with so many in flight, acknowledged in order: the backlog's usual life.
void ack_one_row_transactions(benchmark::State& state) {
  AckTracker tracker;
  std::uint64_t position = 100;
  if (!tracker.stream_started(Lsn::from_wire(position))) state.SkipWithError("refused");
  std::deque<std::uint64_t> open;
  for (auto _ : state) {
    position += 100;
    const auto begun = tracker.begin(Lsn::from_wire(position), WallTime{});
    const auto row = tracker.next_row();
    if (!begun || !row) {
      state.SkipWithError("refused");
      break;
    }
    open.push_back(row->sequence);
    tracker.take_row(300, AckTracker::Place::sink);
    if (!tracker.commit(Lsn::from_wire(position + 10))) state.SkipWithError("refused");
    if (open.size() < kInFlight) continue;
    tracker.acknowledge(open.front());
    open.pop_front();
    while (tracker.pop_finished()) {
    }
  }
  state.SetItemsProcessed(state.iterations());
}
BENCHMARK(ack_one_row_transactions)->Apply(rows_wanted);

}  // namespace
}  // namespace outrider::bench
