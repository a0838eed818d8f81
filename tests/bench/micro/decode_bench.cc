#include <benchmark/benchmark.h>

#include <span>
#include <string>

#include "core/decode/decoder.h"
#include "micro/rows.h"
#include "micro/stream_bytes.h"

namespace outrider::bench {
namespace {

void decode(benchmark::State& state, Decoder& decoder, const std::string& message) {
  std::string bytes = message;
  std::size_t rows = 0;
  for (auto _ : state) {
    bytes = message;  // A decoder may write into it.
    Result<Change> change = decoder.decode(Lsn::from_wire(1), std::span<char>(bytes));
    if (!change) state.SkipWithError(change.error().message.c_str());
    benchmark::DoNotOptimize(change);
    ++rows;
  }
  state.SetItemsProcessed(static_cast<std::int64_t>(rows));
}

void pgoutput_row(benchmark::State& state) {
  const auto decoder = make_pgoutput_decoder();
  std::string relation = pgoutput_relation();
  if (!decoder->decode(Lsn::from_wire(1), std::span<char>(relation))) {
    state.SkipWithError("the relation is refused");
    return;
  }
  decode(state, *decoder, pgoutput_insert());
}
BENCHMARK(pgoutput_row)->Apply(rows_wanted);

void wal2json_row(benchmark::State& state) {
  decode(state, *make_wal2json_decoder(), wal2json_insert());
}
BENCHMARK(wal2json_row)->Apply(rows_wanted);

}  // namespace
}  // namespace outrider::bench
