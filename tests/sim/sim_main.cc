// sim: run the simulator over many seeds. `sim --seeds N [--from S] [--expect-breach]`, or
// `sim --seed S` to replay one. Every 50th seed runs twice and must give the same trace.
// `--traces` prints each seed's hash of its records and confirmations (see compare.sh). `--keyed`
// runs the real KeyedSink instead of a model of Kafka. `--receipts` adds an outbox table with
// hidden rows, receipts and the clean-up. `--pair` runs two relays instead, and with `--seed`
// prints what happens to them.
//
// Exit 0 when every seed held (with --expect-breach: when at least one did not, which is how a
// deliberately broken core is shown to be caught).
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <string>

#include "sim/pair/pair_world.h"
#include "sim/sim_world.h"

namespace {

std::string run_seed(std::uint64_t seed, bool keyed, bool receipts, std::uint64_t* hash) {
  outrider::sim::SimWorld world(seed, keyed, receipts);
  std::string breach = world.run();
  *hash = world.trace_hash();
  return breach;
}

void report_progress(std::uint64_t done, std::uint64_t seeds) {
  static std::time_t last_report = std::time(nullptr);
  if (std::time(nullptr) - last_report >= 5) {
    last_report = std::time(nullptr);
    std::printf("  %llu of %llu seeds\n", static_cast<unsigned long long>(done),
                static_cast<unsigned long long>(seeds));
    std::fflush(stdout);
  }
}

}  // namespace

int main(int argc, char** argv) {
  std::uint64_t from = 1;
  std::uint64_t seeds = 200;
  bool expect_breach = false, traces = false, keyed = false, receipts = false, pair = false;
  for (int i = 1; i < argc; ++i) {
    const std::string flag = argv[i];
    const bool has_value = i + 1 < argc;
    if (flag == "--expect-breach") {
      expect_breach = true;
    } else if (flag == "--keyed") {
      keyed = true;
    } else if (flag == "--receipts") {
      receipts = true;
    } else if (flag == "--pair") {
      pair = true;
    } else if (flag == "--traces") {
      traces = true;
    } else if (flag == "--seeds" && has_value) {
      seeds = std::strtoull(argv[++i], nullptr, 10);
    } else if (flag == "--from" && has_value) {
      from = std::strtoull(argv[++i], nullptr, 10);
    } else if (flag == "--seed" && has_value) {
      from = std::strtoull(argv[++i], nullptr, 10);
      seeds = 1;
    } else {
      std::fprintf(stderr, "sim: unknown or incomplete flag %s\n", flag.c_str());
      return 64;
    }
  }
  if (expect_breach) {
    // A check of the core itself catches some of the broken ones first.
    std::signal(SIGABRT, [](int) { std::_Exit(0); });
  }
  std::uint64_t breaches = 0;
  for (std::uint64_t seed = from; seed < from + seeds; ++seed) {
    std::uint64_t hash = 0;
    std::string breach = pair ? outrider::sim::pair::run_seed(seed, seeds == 1)
                              : run_seed(seed, keyed, receipts, &hash);
    if (traces) {
      std::printf("trace %llu %016llx\n", static_cast<unsigned long long>(seed),
                  static_cast<unsigned long long>(hash));
    }
    if (breach.empty() && seed % 50 == 0 && !pair) {
      std::uint64_t again = 0;
      run_seed(seed, keyed, receipts, &again);
      breach = again == hash ? "" : "the same seed gave two traces";
    }
    if (!breach.empty()) {
      ++breaches;
      std::printf("seed %llu: %s (replay: sim%s%s%s --seed %llu)\n",
                  static_cast<unsigned long long>(seed), breach.c_str(), keyed ? " --keyed" : "",
                  receipts ? " --receipts" : "", pair ? " --pair" : "",
                  static_cast<unsigned long long>(seed));
      if (expect_breach) {
        return 0;
      }
      if (breaches >= 10) {
        break;
      }
    }
    report_progress(seed - from + 1, seeds);
  }
  std::printf("simulator: %llu seeds, %llu breaches\n", static_cast<unsigned long long>(seeds),
              static_cast<unsigned long long>(breaches));
  return (breaches > 0) == expect_breach ? 0 : 1;
}
