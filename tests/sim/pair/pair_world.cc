#include "sim/pair/pair_world.h"

#include <fmt/core.h>

#include <array>
#include <memory>

#include "core/relay/relay.h"
#include "sim/pair/pair_letters.h"
#include "sim/pair/pair_sink.h"
#include "support/cpp/scripted_ports.h"

namespace outrider::sim::pair {
namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds kTick{20};

class EventMapper final : public RecordMapper {
 public:
  explicit EventMapper(const Database& database) : database_(database) {}

  Result<MapOutcome> map(const Insert& /*insert*/, const RowContext& context,
                         MappedRow& row) override {
    const std::size_t event = event_at(context.commit_lsn);
    id_ = std::to_string(event);
    key_ = database_.events.at(event).key;
    row = MappedRow{};
    row.record.topic = "events";
    row.record.key = row.event.aggregate_id = key_;
    row.record.value = row.event.event_id = id_;
    return MapOutcome::event;
  }
  Result<MapOutcome> map_message(const LogicalMessage& /*message*/, const RowContext& /*context*/,
                                 MappedRow& /*row*/) override {
    return MapOutcome::not_outbox;
  }

 private:
  const Database& database_;
  std::string id_;
  std::string key_;
};

RelayOptions options_of(std::uint64_t seed) {
  RelayOptions options;
  options.random_seed = seed;
  options.reconnect_max = 500ms;
  options.shutdown_timeout = 5s;
  options.dead_letters.on_poison = OnPoison::park_key;
  options.dead_letters.automatic_retry = AutomaticRetry::off;
  options.dead_letters.burst = 10'000;
  return options;
}

struct Process {
  Process(Servers& servers, std::uint64_t number)
      : source(servers),
        sink(servers, source, "relay" + std::to_string(number)),
        letters(servers, source),
        mapper(servers.database),
        relay(options_of(servers.random()), {source, sink, sink, mapper, observer, &letters,
                                             &letters, nullptr, nullptr, &source}) {}

  PairSource source;
  PairSink sink;
  PairLetters letters;
  EventMapper mapper;
  testing::Trace trace;
  testing::QuietObserver observer{trace};
  Relay relay;
  MonoTime frozen_until{};
  MonoTime cut_off_until{};
  bool is_terminated = false;  ///< A frozen process handles the signal when it goes on.
};

class PairWorld {
 public:
  PairWorld(std::uint64_t seed, bool narrates) : servers_(seed), narrates_(narrates) {
    servers_.kafka.is_exactly_once = seed % 2 == 1;
    for (auto& process : processes_) start(process);
  }

  std::string run() {
    for (const MonoTime end = now_.mono + 40s; now_.mono < end && servers_.breach.empty();) {
      if (per_second(3)) write_event();
      trouble_the_servers();
      for (auto& process : processes_) trouble(process);
      operate();
      tick();
    }
    mend_and_resume();
    for (const MonoTime end = now_.mono + 2min; !is_done() && servers_.breach.empty();) {
      if (now_.mono > end) return "events are lost, or wait for good";
      if (per_second(1)) retry(either_process());
      tick();
    }
    return servers_.breach;
  }

 private:
  bool per_second(double rate) { return servers_.happens(rate * kTick / 1s); }
  MonoTime within(std::uint64_t milliseconds) {
    return now_.mono + std::chrono::milliseconds(draw(servers_.random, 100, milliseconds));
  }
  Process& either_process() { return *processes_.at(draw(servers_.random, 0, 1)); }
  void start(std::unique_ptr<Process>& process) {
    process = std::make_unique<Process>(servers_, ++started_);
  }

  void tell(std::string_view who, std::string_view what) const {
    if (!narrates_) return;
    fmt::print("{:6} ms, {} events, {} letters: {} {}\n", (now_.mono - kStart.mono) / 1ms,
               database_.events.size(), database_.letters.size(), who, what);
  }
  bool occurs(double rate, std::string_view who, std::string_view what) {
    if (!per_second(rate)) return false;
    tell(who, what);
    return true;
  }

  void write_event() {
    database_.events.push_back({std::to_string(draw(servers_.random, 1, 4)), now_.wall,
                                servers_.happens(0.04), pause_has_returned_});
  }

  void trouble_the_servers() {
    Slot& slot = database_.slot;
    if (per_second(0.05)) slot.saved = slot.confirmed;
    if (occurs(0.1, "PostgreSQL", "restarts")) {
      slot = {slot.saved, slot.saved, slot.server_run + 1};
    }
    if (occurs(0.1, "PostgreSQL", "ends the WAL sender")) slot.holder = 0;
    if (occurs(0.3, "Kafka", "compacts")) servers_.kafka.compact();
  }

  void trouble(std::unique_ptr<Process>& process) {
    const std::string_view name = process->sink.writer();
    if (occurs(0.08, name, "is frozen")) process->frozen_until = within(9'000);
    if (occurs(0.05, name, "is cut off from Kafka")) process->cut_off_until = within(5'000);
    if (occurs(0.04, name, "gets SIGTERM")) process->is_terminated = true;
    if (occurs(0.04, name, "is killed")) start(process);
  }

  void operate() {
    if (database_.pause == 0 && occurs(0.08, "the operator", "pauses")) database_.pause = ++pauses_;
    if (occurs(0.2, "the operator", "mends and resumes")) mend_and_resume();
    const int holder = database_.slot.holder;
    pause_has_returned_ |= database_.pause != 0 &&
                           (holder == 0 || database_.obeyed == std::pair(holder, database_.pause));
    if (per_second(0.8)) retry(either_process());
    if (per_second(0.8)) discard(either_process());
  }

  void mend_and_resume() {
    database_.pause = 0;
    pause_has_returned_ = false;
    for (Event& event : database_.events) event.is_refused = event.is_held = false;
  }

  bool takes_commands(const Process& process) const {
    return now_.mono >= process.frozen_until && process.letters.ready() &&
           !process.source.another_relay_holds() && !database_.letters.empty();
  }

  void retry(Process& process) {
    if (takes_commands(process) && process.relay.start_retry({})) {
      tell(process.sink.writer(), "retries");
    }
  }

  void discard(Process& process) {
    if (!takes_commands(process) || process.relay.retry_progress().running) return;
    if (!process.relay.hold_retries(true) || process.letters.unresolved() > 0) return;
    const StoredLetter& oldest = database_.letters.begin()->second;
    tell(process.sink.writer(), "discards event " + oldest.event_id);
    process.letters.discard(oldest.number, now_);
  }

  void tick() {
    now_.mono += kTick;
    now_.wall += kTick;
    Slot& slot = database_.slot;
    if (now_.mono - slot.last_heard > PairSource::kSenderTimeout) slot.holder = 0;
    for (auto& process : processes_) {
      process->source.fill_socket();
      if (now_.mono < process->frozen_until) continue;
      turn(*process);
      if (process->relay.phase() == Phase::stopped) start(process);
    }
  }

  void turn(Process& process) {
    Relay& relay = process.relay;
    if (process.is_terminated) relay.request_stop(now_);
    if (process.letters.unresolved() == 0) relay.hold_retries(false);
    relay.turn(now_);
    if (now_.mono >= process.cut_off_until) process.sink.carry_requests();
    for (const std::string& line : process.trace) tell(process.sink.writer(), line);
    process.trace.clear();
    if (const auto& error = relay.stop_error()) servers_.breach = "a relay ends: " + error->message;
  }

  bool is_done() const {
    return database_.letters.empty() && database_.slot.confirmed == database_.wal_end() &&
           std::ranges::all_of(database_.events, [](const Event& event) {
             return event.arrivals > 0 || event.is_discarded;
           });
  }

  static constexpr Now kStart{MonoTime{} + 1h, WallTime{500'000h}};

  Servers servers_;
  Database& database_ = servers_.database;
  const bool narrates_;
  Now now_ = kStart;
  std::array<std::unique_ptr<Process>, 2> processes_;
  std::uint64_t started_ = 0;
  std::uint64_t pauses_ = 0;
  bool pause_has_returned_ = false;
};

}  // namespace

std::string run_seed(std::uint64_t seed, bool narrates) { return PairWorld(seed, narrates).run(); }

}  // namespace outrider::sim::pair
