// The contract of EventSink, Transactional and CheckpointStore as tests.
//
// To test a sink, implement SinkHarness and instantiate the suites that it has the capabilities
// for, as tests/fault/sink_contract.cc does. Include this in one file of a program only.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

#include "core/ports/checkpoint_store.h"
#include "core/ports/sink.h"

namespace outrider::test {

constexpr const char* kContractTopic = "orders";

/// A record as a consumer sees it.
struct SeenRecord {
  std::string key;
  std::string value;

  bool operator==(const SeenRecord&) const = default;
  friend std::ostream& operator<<(std::ostream& out, const SeenRecord& record) {
    return out << record.key << "=" << record.value;
  }
};

enum class SinkFault : std::uint8_t {
  none,
  busy,             ///< The first record finds the sink busy.
  forbidden_topic,  ///< The sink may not write to kContractTopic.
  too_large,        ///< The broker rejects the next record, kRejectedSequence, for its size.
  stalled,          ///< The broker stores nothing, and rejects nothing for good.
};

constexpr std::uint64_t kRejectedSequence = 5;

/// A sink, and the world behind it.
class SinkHarness {
 public:
  virtual ~SinkHarness() = default;

  virtual EventSink& sink() = 0;
  virtual CheckpointStore& store() = 0;
  virtual Now now() const = 0;
  /// Lets a moment pass, in which the broker works.
  virtual void wait() = 0;
  /// What a consumer sees of kContractTopic now, in the order of each partition.
  virtual std::vector<SeenRecord> read() = 0;

  /// For RejectingSinkContract; SinkFault::stalled for DurableSinkContract.
  virtual void set_fault(SinkFault /*fault*/) { FAIL() << "this harness has no faults"; }
  /// False if the sink knows neither SinkFault::busy nor SinkFault::forbidden_topic.
  virtual bool asks_the_broker_first() const { return true; }
  /// The reason that the sink can report for SinkFault::too_large.
  virtual RejectReason reason_for_size() const { return RejectReason::too_large; }
  /// For DurableSinkContract and TransactionalSinkContract: a new sink on the same broker.
  virtual void replace_process() { FAIL() << "this harness has one process"; }
};

struct SinkUnderTest {
  const char* name;
  std::unique_ptr<SinkHarness> (*make)();

  friend std::ostream& operator<<(std::ostream& out, const SinkUnderTest& sink) {
    return out << sink.name;
  }
};

/// Drives a sink as the core does, and validates every report against what came before it.
class SinkContract : public ::testing::TestWithParam<SinkUnderTest> {
 protected:
  using Sequences = std::vector<std::uint64_t>;
  static constexpr std::uint64_t kKeys = 5;

  void SetUp() override { ASSERT_TRUE(open()); }

  EventSink& sink() { return world_->sink(); }
  CheckpointStore& store() { return world_->store(); }

  /// The record that SinkFault::too_large rejects is the largest, as it would be at a real broker.
  static SeenRecord record_of(std::uint64_t sequence) {
    const std::string padding(sequence == kRejectedSequence ? 100 : 0, '.');
    return {"key-" + std::to_string(sequence % kKeys),
            "value-" + std::to_string(sequence) + padding};
  }
  static Lsn lsn_after(std::uint64_t sequence) { return Lsn::from_wire(1'000 + sequence); }
  static bool has(const Sequences& all, std::uint64_t one) {
    return std::ranges::count(all, one) > 0;
  }

  bool open() {
    store().open({"1", "app", "slot", 1}, world_->now());
    return run_until([&] { return store().is_open(); });
  }

  bool restart() {
    sink().restart(world_->now());
    taken_.clear();
    delivered_.clear();
    lost_ = false;
    return open();
  }

  /// One call of produce(). The record's bytes are overwritten as soon as it returns.
  ProduceResult offer(std::uint64_t sequence) {
    const SeenRecord content = record_of(sequence);
    buffers_ = {kContractTopic, content.key, content.value, std::to_string(sequence)};
    Record record;
    record.topic = buffers_[0];
    record.key = buffers_[1];
    record.value = buffers_[2];
    record.headers = {{"id", buffers_[3]}};
    record.timestamp_ms = 1'700'000'000'000;
    ProduceResult result = sink().produce(record, sequence, {}, world_->now());
    for (std::string& buffer : buffers_) std::ranges::fill(buffer, '#');
    if (result && *result == ProduceStatus::accepted) taken_.push_back(sequence);
    return result;
  }

  /// Offers each of [from, to) until it is taken, as a source transaction of its own if `marked`.
  bool send(std::uint64_t from, std::uint64_t to, bool marked = true) {
    for (std::uint64_t sequence = from; sequence < to; ++sequence) {
      if (!run_until([&] { return offer(sequence) == ProduceStatus::accepted; })) return false;
      if (marked) mark(sequence);
    }
    return true;
  }

  void mark(std::uint64_t last) {
    Transactional* const transactional = sink().transactional();
    if (transactional == nullptr) return;
    ResumePoint point;
    point.lsn = lsn_after(last);
    transactional->mark(point, true, world_->now());
    marked_end_ = last + 1;
  }

  void turn() {
    world_->wait();
    const Result<> driven = sink().drive(world_->now());
    ASSERT_TRUE(driven) << describe(driven.error());
    for (SinkReport report; sink().next_report(report);) {
      std::visit([this](const auto& each) { take(each); }, report);
    }
  }

  bool run_until(const std::function<bool()>& done,
                 std::chrono::milliseconds timeout = std::chrono::seconds(20)) {
    const MonoTime end = world_->now().mono + timeout;
    while (!done()) {
      if (HasFailure() || world_->now().mono > end) return false;
      turn();
    }
    return true;
  }

  bool run_until_delivered() {
    return run_until([&] { return delivered_.size() == taken_.size(); });
  }

  /// Gives the sink time for what it must not do.
  void idle() {
    run_until([] { return false; }, std::chrono::milliseconds(150));
  }

  /// A consumer sees these records and no others, and those of a key in this order.
  void expect_to_read(const Sequences& sequences) {
    std::vector<SeenRecord> expected;
    for (const std::uint64_t sequence : sequences) expected.push_back(record_of(sequence));
    std::vector<SeenRecord> seen = world_->read();
    std::ranges::stable_sort(expected, {}, &SeenRecord::key);
    std::ranges::stable_sort(seen, {}, &SeenRecord::key);
    EXPECT_EQ(seen, expected);
  }

  /// What the next process finds.
  StoredPosition load_in_a_new_process() {
    world_->replace_process();
    EXPECT_TRUE(open());
    EXPECT_TRUE(store().loaded());
    return store().loaded().value_or(StoredPosition{});
  }

  const std::unique_ptr<SinkHarness> world_ = GetParam().make();
  Sequences taken_;  ///< Since the last restart, as are the deliveries.
  Sequences delivered_;
  Sequences accepted_;
  std::vector<Refused> refused_;
  std::vector<TurnedDown> turned_down_;
  bool halts_ = true;  ///< The answer to TurnedDown; otherwise the test gives one.
  bool lost_ = false;  ///< SinkLost has come, and no Refused after it.

 private:
  void expect_open(std::uint64_t sequence) {
    EXPECT_TRUE(has(taken_, sequence)) << sequence << " was not taken since the last restart";
    EXPECT_FALSE(has(delivered_, sequence)) << sequence << " was delivered already";
  }
  void take(const Delivered& report) {
    expect_open(report.sequence);
    if (sink().transactional() != nullptr) {
      EXPECT_TRUE(has(accepted_, report.sequence)) << "Accepted comes first";
      EXPECT_LT(report.sequence, marked_end_) << "no mark covers it";
      EXPECT_GE(store().durable(), lsn_after(report.sequence)) << "no checkpoint covers it";
    }
    delivered_.push_back(report.sequence);
  }
  void take(const Accepted& report) {
    expect_open(report.sequence);
    EXPECT_NE(sink().transactional(), nullptr);
    accepted_.push_back(report.sequence);
  }
  void take(const Refused& report) {
    expect_open(report.sequence);
    refused_.push_back(report);
    lost_ = false;
  }
  void take(const TurnedDown& report) {
    expect_open(report.sequence);
    ASSERT_NE(sink().refusals(), nullptr);
    turned_down_.push_back(report);
    if (halts_) sink().refusals()->halt(report.sequence);
  }
  void take(const SinkLost& /*report*/) { lost_ = true; }

  std::vector<std::string> buffers_;
  std::uint64_t marked_end_ = 0;
};

/// For sinks that can be busy and can reject a record.
class RejectingSinkContract : public SinkContract {};
/// For sinks that write to a broker and keep checkpoints.
class DurableSinkContract : public SinkContract {};
class TransactionalSinkContract : public SinkContract {};

TEST_P(SinkContract, ReportsEachRecordOnceAndOnlyWhenAConsumerSeesIt) {
  ASSERT_TRUE(send(0, 10));
  std::size_t checked = 0;
  ASSERT_TRUE(run_until([&] {
    if (checked == delivered_.size()) return false;
    const std::vector<SeenRecord> seen = world_->read();
    for (; checked < delivered_.size(); ++checked) {
      EXPECT_EQ(std::ranges::count(seen, record_of(delivered_[checked])), 1);
    }
    return checked == taken_.size();
  }));
  idle();
  EXPECT_EQ(delivered_.size(), 10U);
  EXPECT_TRUE(sink().healthy()) << describe(sink().trouble());
}

TEST_P(SinkContract, KeepsTheOrderOfEachKey) {
  for (std::uint64_t from = 0; from < 300; from += 20) {
    ASSERT_TRUE(send(from, from + 20));
    turn();
  }
  ASSERT_TRUE(run_until_delivered());
  expect_to_read(taken_);
}

// The second record of a key has to wait behind the first, long after its bytes are overwritten.
TEST_P(SinkContract, CopiesTheBytesBeforeProduceReturns) {
  ASSERT_TRUE(send(0, 2 * kKeys));
  ASSERT_TRUE(run_until_delivered());
  expect_to_read(taken_);
}

TEST_P(SinkContract, NoEarlierReportFollowsARestart) {
  ASSERT_TRUE(send(0, 10));
  for (int i = 0; i < 5; ++i) {
    world_->wait();
    ASSERT_TRUE(sink().drive(world_->now()));  // Reports pile up.
  }
  ASSERT_TRUE(send(10, 15));
  ASSERT_TRUE(restart());
  ASSERT_TRUE(send(100, 110));
  ASSERT_TRUE(run_until_delivered());
  idle();
  EXPECT_TRUE(std::ranges::is_permutation(delivered_, taken_));
}

TEST_P(RejectingSinkContract, BusyTakesNothing) {
  if (!world_->asks_the_broker_first()) GTEST_SKIP() << "this sink takes every record";
  world_->set_fault(SinkFault::busy);
  ASSERT_TRUE(offer(0) == ProduceStatus::busy);
  world_->set_fault(SinkFault::none);
  ASSERT_TRUE(send(1, 10));
  ASSERT_TRUE(run_until_delivered());
  expect_to_read(taken_);
}

TEST_P(RejectingSinkContract, AnErrorTakesNothingAndCarriesItsReason) {
  if (!world_->asks_the_broker_first()) GTEST_SKIP() << "this sink takes every record";
  world_->set_fault(SinkFault::forbidden_topic);
  ProduceResult result;
  std::uint64_t next = 0;
  ASSERT_TRUE(run_until([&] {
    // A sink need not know of the fault at once.
    do result = offer(next++);
    while (result == ProduceStatus::accepted && next < 100);
    return !result;
  }));
  EXPECT_EQ(result.error().kind, ErrorKind::configuration);
  EXPECT_EQ(result.error().reason, RejectReason::not_authorised);
  world_->set_fault(SinkFault::none);
  ASSERT_TRUE(send(next, next + kKeys));
  ASSERT_TRUE(run_until_delivered());
  expect_to_read(taken_);
}

TEST_P(RejectingSinkContract, ARejectionIsFollowedByTheLossAndNothingBehindItGetsIn) {
  ASSERT_TRUE(send(0, kRejectedSequence));
  ASSERT_TRUE(run_until_delivered());
  Sequences stored = taken_;
  world_->set_fault(SinkFault::too_large);
  ASSERT_TRUE(send(kRejectedSequence, kRejectedSequence + 1, false));
  for (std::uint64_t i = 1; i < 5; ++i) static_cast<void>(offer(kRejectedSequence + i * kKeys));
  ASSERT_TRUE(run_until([&] { return lost_; }));
  ASSERT_FALSE(refused_.empty());
  EXPECT_EQ(refused_[0].sequence, kRejectedSequence);
  EXPECT_EQ(refused_[0].error.kind, ErrorKind::poison);
  EXPECT_EQ(refused_[0].error.reason, world_->reason_for_size());

  world_->set_fault(SinkFault::none);
  for (std::uint64_t i = 0; i < kKeys; ++i) static_cast<void>(offer(50 + i));
  idle();
  EXPECT_TRUE(lost_);
  EXPECT_EQ(delivered_.size(), stored.size());
  expect_to_read(stored);

  ASSERT_TRUE(restart());
  ASSERT_TRUE(send(100, 110));
  ASSERT_TRUE(run_until_delivered());
  stored.insert(stored.end(), taken_.begin(), taken_.end());
  expect_to_read(stored);
}

TEST_P(RejectingSinkContract, ARecordThatIsTurnedDownHoldsBackOnlyItsKeyUntilItIsDropped) {
  if (sink().refusals() == nullptr) return;  // The previous test is this sink's whole contract.
  halts_ = false;
  world_->set_fault(SinkFault::too_large);
  ASSERT_TRUE(send(kRejectedSequence, kRejectedSequence + 1));
  ASSERT_TRUE(run_until([&] { return !turned_down_.empty(); }));
  EXPECT_EQ(turned_down_[0].error.reason, world_->reason_for_size());
  EXPECT_EQ(turned_down_[0].message->record.value, record_of(kRejectedSequence).value);

  world_->set_fault(SinkFault::none);
  ASSERT_TRUE(send(kRejectedSequence + 1, kRejectedSequence + 1 + kKeys));
  ASSERT_TRUE(run_until([&] { return delivered_.size() == kKeys - 1; }));
  idle();
  EXPECT_FALSE(has(delivered_, kRejectedSequence + kKeys));
  sink().refusals()->drop(kRejectedSequence, world_->now());
  std::erase(taken_, kRejectedSequence);
  ASSERT_TRUE(run_until_delivered());
  expect_to_read(taken_);
  EXPECT_FALSE(lost_);
}

TEST_P(DurableSinkContract, NothingIsDeliveredWhileTheBrokerStoresNothing) {
  world_->set_fault(SinkFault::stalled);
  ASSERT_TRUE(send(0, 10, false));
  mark(9);
  idle();
  EXPECT_EQ(delivered_, Sequences{});
  world_->set_fault(SinkFault::none);
  ASSERT_TRUE(run_until_delivered());
  expect_to_read(taken_);
}

TEST_P(DurableSinkContract, ACheckpointIsDurableOnlyWhenTheNextProcessWouldLoadIt) {
  EXPECT_FALSE(store().loaded());
  world_->set_fault(SinkFault::stalled);
  store().note_snapshot("page 7", world_->now());
  store().save(lsn_after(1), SaveMode::lazy, world_->now());
  idle();
  EXPECT_EQ(store().durable(), Lsn{});
  world_->set_fault(SinkFault::none);
  ASSERT_TRUE(run_until([&] { return store().durable() >= lsn_after(1); }));
  const Lsn durable = store().durable();
  const StoredPosition loaded = load_in_a_new_process();
  EXPECT_GE(loaded.point.lsn, durable);
  EXPECT_EQ(loaded.point.snapshot, "page 7");
}

TEST_P(DurableSinkContract, AnExactCheckpointReplacesOneThatWasWrittenAhead) {
  store().save(lsn_after(1), SaveMode::lazy, world_->now());
  ASSERT_TRUE(run_until([&] { return store().durable() >= lsn_after(1); }));
  store().save(lsn_after(2), SaveMode::exact, world_->now());
  ASSERT_TRUE(run_until([&] { return store().durable() == lsn_after(2); }));
  EXPECT_EQ(load_in_a_new_process().point.lsn, lsn_after(2));
}

TEST_P(DurableSinkContract, AReopenedStoreWritesNothingThatWasAskedBefore) {
  store().save(lsn_after(1), SaveMode::lazy, world_->now());
  ASSERT_TRUE(run_until([&] { return store().durable() >= lsn_after(1); }));
  store().open({"1", "app", "slot", 2}, world_->now());
  ASSERT_TRUE(run_until([&] { return store().is_open(); }));
  idle();
  EXPECT_EQ(store().durable(), Lsn{});
  EXPECT_EQ(load_in_a_new_process().identity.timeline, 1U);
}

TEST_P(DurableSinkContract, AWithdrawnCheckpointIsNotWritten) {
  store().save(lsn_after(1), SaveMode::lazy, world_->now());
  store().withdraw();
  idle();
  world_->replace_process();
  ASSERT_TRUE(open());
  EXPECT_FALSE(store().loaded());
}

TEST_P(TransactionalSinkContract, AcceptsFirstAndDeliversOnlyWhatAMarkCovers) {
  ASSERT_TRUE(send(0, 5, false));
  ASSERT_TRUE(run_until([&] { return accepted_.size() == 5; }));
  idle();
  EXPECT_EQ(delivered_, Sequences{});
  mark(4);
  ASSERT_TRUE(send(5, 10, false));
  ASSERT_TRUE(run_until([&] { return accepted_.size() == 10; }));
  idle();
  EXPECT_LE(delivered_.size(), 5U);
  mark(9);
  ASSERT_TRUE(run_until_delivered());
  EXPECT_EQ(store().durable(), lsn_after(9));
  EXPECT_EQ(load_in_a_new_process().point.lsn, lsn_after(9));
}

}  // namespace outrider::test
