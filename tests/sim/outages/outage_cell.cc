#include "sim/outages/outage_cell.h"

#include <algorithm>
#include <deque>
#include <memory>
#include <vector>

#include "base/parse_number.h"
#include "core/relay/relay.h"
#include "sim/outages/memory_letters.h"
#include "sim/outages/simulated_webhook.h"
#include "sinks/keyed/keyed_sink.h"
#include "support/cpp/scripted_ports.h"

namespace outrider::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kBacklog = 3'000;
constexpr std::uint64_t kLsnStep = 100;
constexpr std::size_t kNoEvent = SIZE_MAX;

Lsn commit_of(std::size_t event) { return Lsn::from_wire((event + 2) * kLsnStep); }
Lsn end_of(std::size_t event) { return Lsn::from_wire(commit_of(event).to_wire() + 10); }
std::size_t number_in(std::string_view id) {
  return parse_number<std::size_t>(id).value_or(kNoEvent);
}

/// Each transaction has one event. Keys take turns, and the even ones share a path.
class RotatingMapper final : public RecordMapper {
 public:
  explicit RotatingMapper(std::size_t keys) : keys_(keys) {}

  Result<MapOutcome> map(const Insert& /*insert*/, const RowContext& context,
                         MappedRow& row) override {
    const std::size_t event = context.commit_lsn.to_wire() / kLsnStep - 2;
    id_ = std::to_string(event);
    key_ = std::to_string(event % keys_);
    row = MappedRow{};
    row.record.topic = event % keys_ % 2 == 0 ? "even" : "odd";
    row.record.key = row.event.aggregate_id = key_;
    row.record.value = row.event.event_id = id_;
    return MapOutcome::event;
  }
  Result<MapOutcome> map_message(const LogicalMessage& /*message*/, const RowContext& /*context*/,
                                 MappedRow& /*row*/) override {
    return MapOutcome::not_outbox;
  }

 private:
  std::size_t keys_;
  std::string id_;
  std::string key_;
};

RelayOptions options_of(const Cell& cell) {
  RelayOptions options;
  options.slot.witness = false;
  options.slot.sink = SinkKind::webhook;
  options.random_seed = cell.seed;
  if (cell.policy == Policy::stop) options.dead_letters.on_poison = OnPoison::stop;
  if (cell.policy == Policy::overtaking) options.dead_letters.on_poison = OnPoison::dead_letter;
  return options;
}

WebhookAccess access_of(const Cell& cell) {
  WebhookAccess access;
  access.per_topic =
      cell.reach == Reach::path || (cell.reach == Reach::everything && cell.seed % 2 == 0);
  access.config.batch_events_max = cell.batches ? 100 : 1;
  return access;
}

/// With few keys, a slow receiver could not keep up with the load.
std::chrono::milliseconds work_of(const Cell& cell) {
  return cell.keys > 3 && cell.load != Load::backlog && cell.seed % 3 == 0 ? 1'500ms : 0ms;
}

class CellRun {
 public:
  explicit CellRun(const Cell& cell) : cell_(cell), newest_of_key_(cell.keys) {
    source_.server_end = Lsn::from_wire(kLsnStep << 20U);
    source_.on_open = [this] {
      source_.changes.clear();
      for (std::size_t event = 0; event < arrived_.size(); ++event) {
        if (commit_of(event) >= source_.start) stream(event);
      }
    };
  }

  CellResult run() {
    write_for(2min);
    bad_event_ = arrived_.size();
    if (cell_.load == Load::backlog) {
      bad_event_ += cell_.seed % kBacklog;
      for (std::size_t i = 0; i < kBacklog; ++i) write();
      // The outage begins while requests are in flight.
      if (cell_.is_outage()) run_for(std::chrono::milliseconds(cell_.seed % 200));
    }
    broken_ = true;
    if (cell_.stops) return stop_in_failure();
    write_for(1h);
    judge_failure();
    broken_ = false;
    for (int minutes = 0; minutes < 90 && !is_done(); ++minutes) run_for(1min);
    judge_end();
    return result_;
  }

 private:
  void require(bool holds, const char* breach) {
    if (!holds && result_.breach.empty()) result_.breach = breach;
  }

  /// The stop comes before the patience has ended, so no verdict helps it.
  CellResult stop_in_failure() {
    write_for(cell_.load == Load::backlog ? 20s : 5s);
    const std::size_t postponed = letters_.postponed();
    const MonoTime began = now_.mono;
    relay_.request_stop(now_);
    while (relay_.phase() != Phase::stopped && now_.mono < began + 1min) run_for(100ms);
    require(relay_.phase() == Phase::stopped, "the stop does not end");
    require(!cell_.is_outage() || letters_.postponed() == postponed, "a stop parks in an outage");
    const bool waits_alone = !cell_.is_outage() && cell_.keys > 1 && cell_.failure->may_blame &&
                             cell_.policy == Policy::defaults && cell_.load == Load::steady;
    if (!waits_alone) return result_;
    const bool hangs = cell_.failure->reply.timed_out;
    const auto answer = hangs ? std::chrono::milliseconds(access_.config.timeout_ms) : 0ms;
    require(relay_.confirmed_all(), "a waiting key leaves a stop unconfirmed");
    require(now_.mono - began <= 2s + 2 * (answer + work_of(cell_)), "a stop waits for one key");
    return result_;
  }

  void stream(std::size_t event) {
    source_.changes.emplace_back(Begin{1, commit_of(event), now_.wall});
    source_.changes.emplace_back(Insert{&relation_, nullptr, {}});
    source_.changes.emplace_back(Commit{commit_of(event), end_of(event)});
  }

  void write() {
    stream(arrived_.size());
    arrived_.push_back(false);
  }

  void write_for(std::chrono::milliseconds time) {
    const std::chrono::milliseconds gap = cell_.load == Load::each_minute ? 1min : 500ms;
    for (; time > 0ms; time -= gap) {
      write();
      run_for(gap);
    }
  }

  /// Time jumps to the relay's deadline, so a part that forgets to ask for a turn stalls.
  void run_for(std::chrono::milliseconds time) {
    for (const MonoTime end = now_.mono + time; now_.mono < end;) {
      relay_.turn(now_);
      trace_.clear();
      if (first_failure_ && !released_ && relay_.confirmed_lsn() >= end_of(bad_event_)) {
        released_ = now_.mono - *first_failure_ - timeouts_;
      }
      const MonoTime due = std::min(relay_.deadline(now_).value_or(end), end);
      const MonoTime::duration step = std::max<MonoTime::duration>(due - now_.mono, 1ms);
      now_.mono += step;
      now_.wall += std::chrono::duration_cast<WallTime::duration>(step);
    }
  }

  bool is_affected(std::size_t event) const {
    switch (cell_.reach) {
      case Reach::event:
        return event == bad_event_;
      case Reach::key:
        return event >= bad_event_ && event % cell_.keys == bad_event_ % cell_.keys;
      case Reach::path:
        return event % cell_.keys % 2 == 0;
      case Reach::everything:
        break;
    }
    return true;
  }

  HttpReply receive(const std::vector<MessagePtr>& messages) {
    bool fails = false;
    for (const MessagePtr& message : messages) {
      const std::size_t event = number_in(message->row.event.event_id);
      fails = fails || (broken_ && is_affected(event));
      if (!broken_ || event != bad_event_ || cell_.is_outage()) continue;
      first_failure_ = first_failure_.value_or(now_.mono);
      if (cell_.failure->reply.timed_out)
        timeouts_ += std::chrono::milliseconds(access_.config.timeout_ms);
    }
    if (fails) return cell_.failure->reply;
    for (const MessagePtr& message : messages) {
      const std::size_t event = number_in(message->row.event.event_id);
      require(!arrived_.at(event), "an event was taken twice");
      require(event >= std::exchange(newest_of_key_[event % cell_.keys], event),
              "a key is out of order");
      arrived_[event] = true;
    }
    return {200, ""};
  }

  void judge_failure() {
    const FailureKind& failure = *cell_.failure;
    if (relay_.stop_error()) return;
    // Only the waiting events show it if all keys are parked, or all of one path.
    const bool parks_all = cell_.reach == Reach::path || cell_.keys <= FailureJudge::kInvalidRunMax;
    const bool may_be_parked = failure.listed && parks_all && cell_.policy == Policy::defaults;
    if (cell_.is_outage()) return require(sink_.trouble() || may_be_parked, "ready in an outage");
    if (cell_.keys == 1 || !failure.may_blame) return;
    if (cell_.reach == Reach::event) {
      const std::size_t late = arrived_.size() - 5;
      require(arrived_[late] || arrived_[late - 1], "one bad event holds up other keys");
    }
    if (cell_.policy == Policy::stop || (failure.needs_retry && cell_.policy != Policy::defaults))
      return;
    require(released_.has_value(), "a bad event holds the slot for an hour");
    if (!released_ || cell_.load == Load::each_minute) return;
    const double held_for =
        to_seconds(*released_) * 1e3 / static_cast<double>(access_.config.patience_ms);
    result_.held_for = held_for;
    require(held_for <= 2, "a bad event holds the slot for more than twice the patience");
  }

  bool is_done() const {
    return relay_.confirmed_lsn() >= end_of(arrived_.size() - 1) &&
           (cell_.policy != Policy::defaults || letters_.size() == 0);
  }

  void judge_end() {
    const FailureKind& failure = *cell_.failure;
    const std::size_t letters = result_.dead_letters = letters_.blamed().size();
    if (relay_.stop_error()) {
      return require(cell_.policy == Policy::stop && failure.may_stop &&
                         (failure.listed || !cell_.is_outage()),
                     "the relay has stopped");
    }
    for (const std::string& id : letters_.blamed()) {
      require(is_affected(number_in(id)), "a sound event is a dead letter");
    }
    require(!cell_.is_outage() || letters <= (failure.listed ? 5U : 0U),
            "an outage has made dead letters");
    const bool may_make_letters =
        failure.may_blame && (!failure.needs_retry || cell_.policy == Policy::defaults);
    require(letters == 0 || may_make_letters, "this failure must make no dead letter");
    require(is_done(), "events still wait after the repair");
    require(std::cmp_equal(std::count(arrived_.begin(), arrived_.end(), false), letters_.size()),
            "an event is lost");
    require(!sink_.trouble(), "not ready after the repair");
  }

  const Cell cell_;
  const RelayOptions options_ = options_of(cell_);
  const WebhookAccess access_ = access_of(cell_);
  const Relation relation_{1, {"public", "outbox"}, {}};
  Now now_{MonoTime{} + 1h, WallTime{500'000h}};
  CellResult result_;

  std::deque<bool> arrived_;  ///< For each event that was written.
  std::vector<std::size_t> newest_of_key_;
  bool broken_ = false;
  std::size_t bad_event_ = kNoEvent;
  std::optional<MonoTime> first_failure_;
  MonoTime::duration timeouts_{};
  std::optional<MonoTime::duration> released_;

  testing::Trace trace_;
  testing::Failures no_failures_;
  testing::QuietObserver observer_{trace_};
  testing::ScriptedSource source_{trace_, no_failures_};
  RotatingMapper mapper_{cell_.keys};
  MemoryLetters letters_;
  KeyedSink sink_{std::make_unique<SimulatedWebhook>(
                      access_, [this](const auto& messages) { return receive(messages); },
                      work_of(cell_), cell_.seed),
                  nullptr, options_.dead_letters};
  Relay relay_{options_,
               {source_, sink_, sink_.checkpoints(), mapper_, observer_, &letters_, &letters_}};
};

}  // namespace

CellResult run_cell(const Cell& cell) { return CellRun(cell).run(); }

}  // namespace outrider::sim
