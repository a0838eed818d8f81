#include "service/admin/health_words.h"

#include <algorithm>
#include <cmath>
#include <functional>

#include "base/text.h"

namespace outrider {
namespace {

/// Of the WAL that the limit allows; below this share of it the slot is in danger soon.
constexpr std::uint64_t kSafeShare = 5;

std::string transactions_words(std::uint64_t count) {
  return std::to_string(count / 1'000'000) + " million transactions";
}

void add(std::vector<HealthVerdict>& verdicts, Concern concern, std::string text) {
  verdicts.push_back({concern, std::move(text)});
}

void judge_wal(const SlotHealth& health, std::vector<HealthVerdict>& verdicts) {
  const std::string kept = bytes_words(health.retained_bytes());
  if (health.wal_status == "unreserved") {
    add(verdicts, Concern::act,
        "in danger: " + kept +
            " of WAL are kept, more than max_slot_wal_keep_size allows, and the next checkpoint "
            "may remove what the slot still needs; raise that setting now, then find what holds "
            "the relay back");
    return;
  }
  if (health.safe_wal_bytes) {
    const std::uint64_t safe = *health.safe_wal_bytes;
    if (safe < (safe + health.retained_bytes()) / kSafeShare) {
      add(verdicts, Concern::watch,
          "only " + bytes_words(safe) +
              " of WAL can be written before the slot is in danger (max_slot_wal_keep_size)");
    }
  }
  if (health.wal_status == "extended") {
    add(verdicts, Concern::watch,
        "the slot keeps " + kept + " of WAL, more than max_wal_size: watch the server's disk");
  }
}

void judge_xmin(const SlotHealth& health, std::vector<HealthVerdict>& verdicts) {
  const std::uint64_t age = health.catalog_xmin_age.value_or(0);
  if (age < kXminWatch) {
    return;
  }
  add(verdicts, age < kXminAct ? Concern::watch : Concern::act,
      "the slot keeps " + transactions_words(age) +
          " from being vacuumed out of the system catalogues: let the relay catch up");
}

}  // namespace

const char* to_string(Concern concern) {
  switch (concern) {
    case Concern::unknown:
      return "unknown";
    case Concern::good:
      return "good";
    case Concern::watch:
      return "watch";
    case Concern::act:
      return "act";
  }
  return "unknown";
}

std::vector<HealthVerdict> slot_verdicts(const std::optional<SlotHealth>& health) {
  if (!health) {
    return {{Concern::unknown, "not known: there is no connection to PostgreSQL"}};
  }
  if (!health->exists) {
    return {{Concern::act, "the slot does not exist on this server"}};
  }
  if (health->wal_status == "lost" || !health->invalidation_reason.empty()) {
    const std::string& why = health->invalidation_reason;
    return {{Concern::act,
             "the slot is lost" + (why.empty() ? std::string() : " (" + why + ")") +
                 ": the server no longer has what was not read from it; see "
                 "docs/manual/missing-events.md"}};
  }
  std::vector<HealthVerdict> verdicts;
  judge_wal(*health, verdicts);
  judge_xmin(*health, verdicts);
  if (health->large_transaction_since) {
    add(verdicts, Concern::watch,
        "the server has been decoding a large transaction on disk for " +
            duration_words(health->large_transaction_seconds()) +
            "; it may hold up events, and none is lost; outrider doctor has the remedies");
  }
  if (!health->active) {
    add(verdicts, Concern::watch,
        "no process reads from the slot: " + bytes_words(health->retained_bytes()) +
            " of WAL are kept for it, and it grows with every write");
  }
  if (verdicts.empty()) {
    add(verdicts, Concern::good,
        "healthy: in use, and the server keeps " + bytes_words(health->retained_bytes()) +
            " of WAL for it");
  }
  std::ranges::stable_sort(verdicts, std::greater(), &HealthVerdict::concern);
  return verdicts;
}

HealthVerdict open_snapshot_verdict(double seconds) {
  return {Concern::watch,
          "its first snapshot has been open for " + duration_words(seconds) +
              ", and holds up VACUUM and CREATE INDEX CONCURRENTLY in the whole database until its "
              "rows are sent; stopping the relay ends that, but loses the unsent rows that have "
              "been deleted by its next start"};
}

HealthVerdict catch_up_verdict(const CatchUp::View& view) {
  const std::string left = bytes_words(view.bytes_left) + " of WAL left";
  const auto rate = [](double bytes_per_s) {
    return bytes_words(static_cast<std::uint64_t>(bytes_per_s)) + "/s";
  };
  switch (view.state) {
    case CatchUp::State::unknown:
      return {Concern::unknown, "not known: PostgreSQL has not reported its WAL position"};
    case CatchUp::State::caught_up:
      return {Concern::good, "caught up"};
    case CatchUp::State::catching_up:
      return {Concern::good,
              "catching up: " + left +
                  (view.bytes_per_s ? ", " + rate(*view.bytes_per_s) : std::string()) +
                  (view.seconds_left ? ", done in about " + duration_words(*view.seconds_left)
                                     : std::string())};
    case CatchUp::State::falling_behind:
      return {Concern::watch, "falling behind: " + left + "; " + rate(*view.bytes_per_s) +
                                  " are published and " + rate(*view.server_bytes_per_s) +
                                  " written"};
    case CatchUp::State::standing:
      return {Concern::watch, "standing still: " + left +
                                  ", and nothing was published in the last "
                                  "seconds (a large transaction counts at its end)"};
  }
  return {};
}

HealthVerdict hold_verdict(StreamHold hold, std::uint64_t bytes_left) {
  const std::string left = bytes_left == 0 ? "" : " (" + bytes_words(bytes_left) + " of WAL left)";
  switch (hold) {
    case StreamHold::paused:
      return {Concern::watch, "paused: new events wait in PostgreSQL" + left};
    case StreamHold::not_ready:
      return {Concern::watch, "held up until the pipeline is ready" + left};
    case StreamHold::snapshot:
      return {Concern::good, "new events wait until the snapshot is sent" + left};
    case StreamHold::recovery:
      return {Concern::good, "new events wait until the missed rows are sent" + left};
    case StreamHold::waiting_key:
      return {Concern::watch, "other keys go on, but a waiting event holds the slot" + left};
  }
  return {};
}

std::string duration_words(double seconds) {
  if (!(seconds >= 1)) {
    return "less than a second";
  }
  // Past a year nobody plans by it.
  const auto whole = static_cast<std::uint64_t>(std::lround(std::min(seconds, 3.2e7)));
  if (whole < 120) {
    return std::to_string(whole) + " s";
  }
  const std::uint64_t minutes = (whole + 30) / 60;
  if (minutes < 120) {
    return std::to_string(minutes) + " min";
  }
  if (minutes < 2 * 24 * 60) {
    return std::to_string(minutes / 60) + " h" +
           (minutes % 60 == 0 ? std::string() : " " + std::to_string(minutes % 60) + " min");
  }
  return std::to_string((minutes + 12 * 60) / (24 * 60)) + " days";
}

}  // namespace outrider
