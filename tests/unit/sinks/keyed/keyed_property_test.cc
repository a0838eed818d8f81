// The real core over KeyedSink, on a broker that reorders, puts off, refuses and loses; seeded.
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "core/relay/relay.h"
#include "sinks/keyed/keyed_sink.h"
#include "support/cpp/fake_transport.h"
#include "support/cpp/scripted_ports.h"

namespace outrider {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kWorldTransactions = 40;
constexpr std::uint64_t kWorldRowsEach = 4;
constexpr std::uint64_t kWorldWindow = 30;
constexpr std::uint64_t kWorldSeeds = 25;

/// Rows of a key have equal values. Only the record's value, the row's number, tells them apart.
class NumberingMapper final : public RecordMapper {
 public:
  Result<MapOutcome> map(const Insert& insert, const RowContext& context, MappedRow& row) override {
    const std::uint64_t transaction = context.commit_lsn.to_wire() / 100 - 2;
    number_ = std::to_string(transaction * kWorldRowsEach + context.index_in_transaction);
    row = MappedRow{};
    row.record.topic = insert.values[0].text < "c" ? "t" : "u";
    if (insert.values[0].state == ColumnValue::State::text) row.record.key = insert.values[0].text;
    row.record.value = number_;
    return MapOutcome::event;
  }
  Result<MapOutcome> map_message(const LogicalMessage&, const RowContext&, MappedRow&) override {
    return MapOutcome::not_outbox;
  }

 private:
  std::string number_;
};

class KeyedWorld {
 public:
  /// `loses`: confirmations are lost, and the relay crashes.
  KeyedWorld(std::uint64_t seed, bool loses, bool deduplicates) : random_(seed), loses_(loses) {
    constexpr std::string_view kKeys = "aaaabbcdefg";
    for (std::uint64_t row = 0; row < kWorldTransactions * kWorldRowsEach; ++row) {
      const std::string_view key = kKeys.substr(random_() % kKeys.size(), 1);
      rows_.push_back(one_in(10) ? ColumnValue{} : ColumnValue{ColumnValue::State::text, key});
      if (one_in(40)) poison_.insert(std::to_string(row));
    }
    broker_.random.seed(seed);
    broker_.latency_max_ms = 30;
    broker_.room = 1 + random_() % 12;
    broker_.deduplicates = deduplicates;
    broker_.fate = [this](const Message& message) { return fate_of(message.record); };
    start_process(Lsn::from_wire(100));
  }

  void run() {
    const Lsn end = Lsn::from_wire((kWorldTransactions + 1) * 100 + 10);
    for (int turns = 0; relay_->confirmed_lsn() < end; ++turns) {
      ASSERT_LT(turns, 200'000) << "no end: " << describe(relay_->trouble())
                                << describe(sink_->stall_reason());
      now_.mono += 5ms;
      relay_->turn(now_);
      ASSERT_FALSE(relay_->stop_error()) << describe(*relay_->stop_error());
      ASSERT_LE(sink_->in_flight() + sink_->waiting(), kWorldWindow);
      if (loses_ && one_in(150)) start_process(std::max(started_at_, relay_->confirmed_lsn()));
    }
  }

  /// Each row is where it belongs, and those of a key first appear in order. Returns the repeats.
  std::size_t check() const {
    std::set<std::string> seen;
    std::map<std::string, int> last;
    for (const FakeBroker::Stored& each : broker_.log) {
      EXPECT_EQ(each.topic == "dead", poison_.contains(each.value)) << each.value;
      if (!seen.insert(each.value).second || each.key.empty() || each.topic == "dead") continue;
      const int number = std::stoi(each.value);
      EXPECT_GE(number, std::exchange(last[each.key], number)) << "key " << each.key;
    }
    EXPECT_EQ(seen.size(), rows_.size());
    return broker_.log.size() - seen.size();
  }

  std::uint64_t faults() const { return faults_; }

 private:
  bool one_in(std::uint64_t count) { return random_() % count == 0; }

  FakeBroker::Fate fate_of(const Record& record) {
    using Fate = FakeBroker::Fate;
    if (record.topic != "dead" && poison_.contains(std::string(*record.value))) {
      return Fate::too_large;
    }
    if (one_in(150)) away_until_ = now_.mono + 1500ms;
    if (record.topic == "u" && now_.mono < away_until_) {
      ++faults_;
      return Fate::no_destination;
    }
    if (one_in(6)) return Fate::put_off;
    return loses_ && one_in(8) ? Fate::store_unconfirmed : Fate::store;
  }

  void start_process(Lsn slot) {
    relay_.reset();
    started_at_ = slot;
    source_.emplace(trace_, failures_).start = slot;
    source_->on_open = [this] { queue_wal(); };
    sink_.emplace(broker_.connect());
    RelayOptions options;
    options.in_flight_records_max = kWorldWindow;
    options.slot.witness = false;
    options.dead_letters.topic = "dead";
    options.dead_letters.burst = 1'000;
    relay_.emplace(options, RelayPorts{*source_, *sink_, sink_->checkpoints(), mapper_, observer_});
  }

  void queue_wal() {
    source_->changes.clear();
    for (std::uint64_t transaction = 0; transaction < kWorldTransactions; ++transaction) {
      const Lsn commit = Lsn::from_wire((transaction + 2) * 100);
      if (commit < source_->start) continue;
      source_->changes.emplace_back(Begin{1, commit, WallTime{}});
      for (std::uint64_t row = 0; row < kWorldRowsEach; ++row) {
        source_->changes.emplace_back(
            Insert{&relation_, nullptr, {&rows_[transaction * kWorldRowsEach + row], 1}});
      }
      source_->changes.emplace_back(Commit{commit, Lsn::from_wire(commit.to_wire() + 10)});
    }
  }

  std::mt19937_64 random_;
  const bool loses_;
  const Relation relation_{1, {"public", "outbox"}, {{"key", kTextOid}}};
  std::vector<ColumnValue> rows_;
  std::set<std::string> poison_;
  Now now_{MonoTime{} + 1h, WallTime{}};
  MonoTime away_until_{};
  std::uint64_t faults_ = 0;
  Lsn started_at_;
  FakeBroker broker_;
  testing::Trace trace_;
  testing::Failures failures_;
  testing::QuietObserver observer_{trace_};
  NumberingMapper mapper_;
  std::optional<testing::ScriptedSource> source_;
  std::optional<KeyedSink> sink_;
  std::optional<Relay> relay_;
};

std::size_t repeats_over_all_seeds(bool loses, bool deduplicates) {
  std::size_t repeats = 0;
  std::uint64_t faults = 0;
  for (std::uint64_t seed = 1; seed <= kWorldSeeds && !::testing::Test::HasFailure(); ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    KeyedWorld world(seed, loses, deduplicates);
    world.run();
    repeats += world.check();
    faults += world.faults();
  }
  EXPECT_GT(faults, kWorldSeeds);
  return repeats;
}

TEST(KeyedProperty, RefusalsLoseNothingReorderNothingAndRepeatNothing) {
  EXPECT_EQ(repeats_over_all_seeds(false, false), 0U);
}

TEST(KeyedProperty, LostConfirmationsAndCrashesOnlyRepeat) {
  EXPECT_GT(repeats_over_all_seeds(true, false), kWorldSeeds);
}

TEST(KeyedProperty, IdentitiesRemoveEveryRepeatAndNoEqualRow) {
  EXPECT_EQ(repeats_over_all_seeds(true, true), 0U);
}

}  // namespace
}  // namespace outrider
