// How many rows a micro-benchmark carries: as many as its time allows, or exactly $BENCH_ROWS, so
// that instructions can be counted (tests/bench/instructions.py).
#pragma once

#include <benchmark/benchmark.h>

#include <cstdlib>

namespace outrider::bench {

inline void rows_wanted(benchmark::internal::Benchmark* one) {
  if (const char* rows = std::getenv("BENCH_ROWS")) one->Iterations(std::atoll(rows));
}

}  // namespace outrider::bench
