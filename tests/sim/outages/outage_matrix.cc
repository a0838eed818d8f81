// sim_outages [SEED [STEP [FAILURE]]]: runs the matrix of a webhook's failures, or every STEP-th
// cell of it and all cells of the named failure.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <random>
#include <string_view>
#include <utility>
#include <vector>

#include "base/parse_number.h"
#include "sim/outages/outage_cell.h"

namespace outrider::sim {
namespace {

std::vector<FailureKind> failure_kinds() {
  const HttpReply closed{.body = "", .connected = true};
  const HttpReply timeout{.body = "", .timed_out = true, .connected = true};
  const HttpReply pause{
      .status = 500, .body = "", .retry_after = std::chrono::seconds(3), .has_retry_after = true};
  return {
      {.name = "302", .reply = {302, ""}},
      {.name = "400", .reply = {400, ""}, .listed = true, .may_stop = true},
      {.name = "403", .reply = {403, ""}},
      {.name = "404", .reply = {404, ""}},
      {.name = "429", .reply = {429, ""}, .may_blame = false},
      {.name = "500", .reply = {500, ""}, .may_stop = true},
      {.name = "503", .reply = {503, ""}, .needs_retry = true},
      {.name = "Retry-After", .reply = pause, .may_blame = false},
      {.name = "timeout", .reply = timeout, .needs_retry = true},
      {.name = "closed", .reply = closed, .needs_retry = true},
      {.name = "no connection", .reply = {0, ""}, .may_blame = false},
  };
}

constexpr std::array kReachNames = {"one event", "one key", "one path", "everything"};
constexpr std::array<std::size_t, 3> kKeyCounts = {1, 3, 1'000};
constexpr std::array kLoadNames = {"an event a minute", "steady", "a backlog"};
constexpr std::array kPolicyNames = {"on_poison: dead_letter", "defaults", "on_poison: stop"};
constexpr std::size_t kCellsOfAKind =
    kReachNames.size() * kKeyCounts.size() * kLoadNames.size() * 2 * kPolicyNames.size();

Cell cell_at(std::size_t index, const FailureKind& failure, std::uint64_t seed) {
  const auto digit = [&index](std::size_t base) {
    return std::exchange(index, index / base) % base;
  };
  return {&failure,
          static_cast<Reach>(digit(kReachNames.size())),
          kKeyCounts.at(digit(kKeyCounts.size())),
          static_cast<Load>(digit(kLoadNames.size())),
          digit(2) == 1,
          static_cast<Policy>(digit(kPolicyNames.size())),
          seed};
}

std::string name_of(const Cell& cell) {
  return fmt::format("{} for {}, {} keys, {}, {}, {}", cell.failure->name,
                     kReachNames.at(static_cast<std::size_t>(cell.reach)), cell.keys,
                     kLoadNames.at(static_cast<std::size_t>(cell.load)),
                     cell.batches ? "batches" : "no batches",
                     kPolicyNames.at(static_cast<std::size_t>(cell.policy)));
}

int run_matrix(std::uint64_t seed, std::size_t step, std::string_view whole) {
  std::mt19937_64 random(seed);
  std::size_t seen = 0;
  std::size_t cells = 0;
  std::size_t breaches = 0;
  fmt::print("{:<14}  {:>27}  {:>32}\n", "failure", "most dead letters of outage",
             "longest hold, in patience_ms");
  for (const FailureKind& failure : failure_kinds()) {
    std::size_t letters_max = 0;
    std::optional<double> held_max;
    for (std::size_t index = 0; index < kCellsOfAKind; ++index) {
      const Cell cell = cell_at(index, failure, random());
      if (seen++ % step != 0 && failure.name != whole) continue;
      CellResult result = run_cell(cell);
      Cell stopped = cell;
      stopped.stops = true;
      if (result.breach.empty()) result.breach = run_cell(stopped).breach;
      ++cells;
      if (cell.is_outage()) letters_max = std::max(letters_max, result.dead_letters);
      held_max = std::max(held_max, result.held_for);
      if (result.breach.empty()) continue;
      ++breaches;
      fmt::print("BREACH: {}: {}\n", name_of(cell), result.breach);
    }
    fmt::print("{:<14}  {:>27}  {:>32}\n", failure.name, letters_max,
               held_max ? fmt::format("{:.2f}", *held_max) : "-");
  }
  fmt::print("seed {}: {} cells, {} breaches\n", seed, cells, breaches);
  return breaches == 0 ? 0 : 1;
}

}  // namespace
}  // namespace outrider::sim

int main(int argc, char** argv) {
  const auto seed = outrider::parse_number<std::uint64_t>(argc > 1 ? argv[1] : "1");
  const auto step = outrider::parse_number<std::size_t>(argc > 2 ? argv[2] : "1");
  if (!seed || !step || *step == 0 || argc > 4) {
    std::fputs("usage: sim_outages [SEED [STEP [FAILURE]]]\n", stderr);
    return 2;
  }
  return outrider::sim::run_matrix(*seed, *step, argc > 3 ? argv[3] : "");
}
