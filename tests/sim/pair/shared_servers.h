// The state that two simulated relays share: a database with one slot, and a Kafka cluster.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "core/ports/position.h"
#include "sim/chance.h"

namespace outrider::sim::pair {

/// Each transaction has one event.
inline constexpr std::uint64_t kLsnStep = 1U << 21U;

inline Lsn commit_of(std::size_t event) { return Lsn::from_wire((event + 2) * kLsnStep); }
inline Lsn end_before(std::size_t event) { return Lsn::from_wire((event + 1) * kLsnStep + 10); }
inline std::size_t event_at(Lsn commit) { return commit.to_wire() / kLsnStep - 2; }

struct Event {
  std::string key;
  WallTime committed_at;
  bool is_refused = false;  ///< The sink refuses it until the operator has mended the cause.
  bool is_held = false;     ///< It was committed during the present pause.
  bool is_discarded = false;
  std::uint32_t arrivals = 0;
};

struct Slot {
  Lsn confirmed = end_before(0);
  Lsn saved = confirmed;  ///< A restart takes the slot back to here.
  int server_run = 0;
  int holder = 0;  ///< The process id of a WAL sender.
  MonoTime last_heard{};
};

struct Database {
  const SlotIdentity identity{"1", "app", "slot", 1};
  std::vector<Event> events;
  Slot slot;
  int last_pid = 0;
  std::map<std::int64_t, StoredLetter> letters;
  std::vector<StoredLetter> discards;
  std::int64_t last_letter = 0;
  std::uint64_t pause = 0;               ///< Tells the stored pauses apart; 0 if there is none.
  std::pair<int, std::uint64_t> obeyed;  ///< A WAL sender, and the pause that its relay obeys.

  Lsn wal_end() const { return end_before(events.size()); }
};

struct PositionRecord {
  std::string key;
  std::optional<std::string> value;
};

struct Kafka {
  bool is_exactly_once = false;
  std::uint64_t epoch = 0;  ///< Only the producer that has drawn it last can commit.
  std::map<std::int64_t, PositionRecord> positions;
  std::int64_t next_offset = 0;

  std::int64_t append(PositionRecord record) {
    positions.emplace(next_offset, std::move(record));
    return next_offset++;
  }

  void compact() {
    std::map<std::string, std::int64_t> newest;
    for (const auto& [offset, record] : positions) newest[record.key] = offset;
    std::erase_if(positions, [&](const auto& each) {
      return newest[each.second.key] != each.first || !each.second.value;
    });
  }
};

struct Servers {
  explicit Servers(std::uint64_t seed) : random(seed) {}

  bool happens(double probability) { return sim::happens(random, probability); }

  void require(bool holds, std::size_t event, const char* what) {
    if (!holds && breach.empty()) breach = "event " + std::to_string(event) + " " + what;
  }

  /// Judges a record as a `read_committed` consumer gets it.
  void consume(std::size_t number) {
    Event& event = database.events.at(number);
    require(!event.is_held, number, "arrived during a pause");
    require(event.arrivals == 0 || !kafka.is_exactly_once, number, "arrived twice");
    if (event.arrivals++ > 0) return;
    for (std::size_t i = 0; i < number; ++i) {
      const Event& earlier = database.events[i];
      require(earlier.key != event.key || earlier.arrivals > 0 || earlier.is_discarded, number,
              "passed an earlier one of its key");
    }
  }

  std::mt19937_64 random;
  Database database;
  Kafka kafka;
  std::string breach;
};

}  // namespace outrider::sim::pair
