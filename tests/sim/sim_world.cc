#include "sim/sim_world.h"

#include <algorithm>
#include <array>
#include <utility>

#include "sim/chance.h"
#include "sim/fake_receiver.h"
#include "sinks/keyed/keyed_sink.h"

namespace outrider::sim {
namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;

}  // namespace

SimWorld::SimWorld(std::uint64_t seed, bool keyed, bool receipts)
    : seed_(seed), keyed_(keyed), has_receipts_(receipts), random_(seed), key_numbers_(7, 0) {
  now_ = Now{MonoTime{} + std::chrono::hours(1), WallTime{microseconds{1'800'000'000'000'000}}};
  draw_odds();
  if (keyed_) {
    invariants_.expect_order_across_topics();
    odds_.transactional = false;
    odds_.fatal_producer = odds_.idle_clone = 0;
    odds_.handler_fails = chance(0.5) ? 0.95 : 0;
  } else {
    draw_path();
  }
  odds_.streaming = seed % 3 == 0;
  // As for a restore, no order is defined between the parked keys of two histories.
  if ((seed % 7 == 0 || seed % 7 == 3) && !odds_.snapshot &&
      odds_.policy.on_poison != OnPoison::park_key) {
    odds_.restore = odds_.idle_clone = 0;
    odds_.failover = 0.02;
    odds_.remake_slot = chance(0.5) ? 0.02 : 0;
  }
  invariants_.expect_transactions(odds_.transactional);
  if (odds_.random_keys) {
    invariants_.expect_older_rows_in_any_order();
  }
  decoder_ = make_pgoutput_decoder();
  OutboxConfig outbox;
  outbox.messages = {{"outrider"}, true};
  mapper_ = std::move(make_record_mapper(outbox, RouteConfig{}).value());
  db_.has_slot = !odds_.snapshot;
  db_.receipts.pipeline.position = db_.has_slot ? db_.confirmed : Lsn();
  for (std::uint64_t older = odds_.snapshot ? pick(0, 20) : 0; older > 0; --older) {
    commit_transaction();
  }
  start_relay();
}

SimWorld::~SimWorld() = default;

bool SimWorld::chance(double probability) { return happens(random_, probability); }
std::uint64_t SimWorld::pick(std::uint64_t from, std::uint64_t to) {
  return draw(random_, from, to);
}

void SimWorld::draw_odds() {
  auto sometimes = [this](double odds) { return chance(0.5) ? odds : 0.0; };
  odds_.cut_link = sometimes(0.02);
  odds_.refuse_connection = sometimes(0.3);
  odds_.restart_server = sometimes(0.01);
  odds_.broker_outage = sometimes(0.02);
  odds_.lose_outcome = sometimes(0.01);
  odds_.fatal_producer = sometimes(0.003);
  odds_.crash = sometimes(0.01);
  odds_.clean_stop = sometimes(0.02);
  odds_.busy = sometimes(0.1);
  odds_.poison = sometimes(0.05);
  odds_.unroutable = sometimes(0.05);
  odds_.place_outage = sometimes(0.02);
  odds_.cure = sometimes(0.5);
  odds_.transactional = chance(0.3);
  odds_.snapshot = chance(0.4);
  odds_.random_keys = odds_.snapshot && chance(0.3);
  odds_.records_max = pick(2, 40);
  odds_.bytes_max = pick(1'000, 30'000);
  odds_.transactions = static_cast<int>(pick(5, 60));
  draw_policy();
  odds_.retry_command = sometimes(0.02);
  // As in rows_may_be_bad(): no dead letters of rows that a snapshot may show.
  if (!odds_.snapshot || odds_.policy.on_topic_error != OnTopicError::dead_letter) {
    odds_.topic_outage = sometimes(0.02);
  }
  // The letters outlive a restore here, and no order is defined between two histories.
  if (!odds_.snapshot && odds_.policy.on_poison != OnPoison::park_key && chance(0.4)) {
    odds_.restore = 0.02;
  } else if (!odds_.snapshot && odds_.transactional && chance(0.4)) {
    odds_.idle_clone = 0.5;
  } else {
    odds_.unmarked_position = sometimes(0.5);
  }
  if (!odds_.policy.topic.empty()) {
    odds_.lose_dead_letter = 0.3;
    odds_.long_outage = odds_.topic_outage > 0 ? sometimes(0.8) : 0;
  }
  if (odds_.long_outage > 0) {
    odds_.crash = odds_.clean_stop = 0;  // Else no process would live to see its end.
  }
}

/// Every fifth seed has a window that is too large for its path.
void SimWorld::draw_path() {
  if (seed_ % 5 != 0) {
    return;
  }
  odds_.path = {chance(0.5) ? PathLimit::Kind::link : PathLimit::Kind::quota,
                static_cast<std::int64_t>(pick(15'000, 40'000))};
  odds_.records_max = 100;
  odds_.bytes_max = 50'000;
}

void SimWorld::draw_policy() {
  const auto number = [this](std::uint64_t from, std::uint64_t to) {
    return static_cast<std::int64_t>(pick(from, to));
  };
  DeadLetterConfig& policy = odds_.policy;
  policy.on_poison =
      std::array{OnPoison::dead_letter, OnPoison::park_key, OnPoison::stop}[pick(0, 4) / 2];
  policy.on_topic_error =
      std::array{OnTopicError::dead_letter, OnTopicError::wait, OnTopicError::stop}[pick(0, 4) / 2];
  policy.automatic_retry =
      std::array{AutomaticRetry::automatic, AutomaticRetry::on, AutomaticRetry::off}[pick(0, 2)];
  if (policy.on_poison != OnPoison::park_key && chance(0.4)) {
    policy.topic = "dead";
  }
  policy.burst = chance(0.5) ? number(1, 4) : 1'000'000;
  policy.per_minute = number(300, 3'000);
  if (chance(0.3)) {
    policy.parked_keys_max = number(1, 3);
  }
  policy.max_attempts = number(1, 5);
  policy.retry_first_ms = number(1, 300);
  policy.retry_max_ms = policy.retry_first_ms * number(1, 8);
}

namespace {

RelayOptions options_for(const Odds& odds, std::uint64_t seed) {
  RelayOptions options;
  options.in_flight_records_max = odds.records_max;
  options.in_flight_bytes_max = odds.bytes_max;
  options.status_interval = milliseconds(500);
  options.confirm_interval = milliseconds(5);
  SourceConfig source;
  source.watch_interval_ms = seed % 4 == 0 ? 1'000 : 100;
  source.names_confirm_interval = seed % 4 == 1;
  options.checkpoint_pace = WritePace(source);
  options.reconnect_first = milliseconds(10);
  options.reconnect_max = milliseconds(200);
  options.shutdown_timeout = milliseconds(60'000);
  options.sink_losses_max = 1'000'000;
  options.random_seed = seed;
  options.dead_letters = odds.policy;
  return options;
}

}  // namespace

void SimWorld::start_relay() {
  source_ = std::make_unique<FakeSource>(random_, db_, odds_, invariants_, *decoder_);
  sink_ = std::make_unique<FakeSink>(random_, broker_, odds_, invariants_);
  place_ = std::make_unique<FakePlace>(random_, letters_, odds_.policy, invariants_);
  ChangeSource* source = source_.get();
  if (odds_.snapshot) {
    snapshot_ = std::make_unique<SnapshotSource>(
        SnapshotMode::initial, "slot",
        std::make_unique<FakeReader>(random_, db_, odds_, invariants_), [](const SourceNote&) {},
        *source_);
    source = snapshot_.get();
  }
  FakePlace* const place = odds_.policy.topic.empty() ? place_.get() : nullptr;
  RelayOptions options = options_for(odds_, seed_);
  if (std::exchange(slot_.accepting, false)) {
    options.slot.on_slot_lost = OnSlotLost::recreate;
  }
  if (keyed_) {
    auto receiver = std::make_unique<FakeReceiver>(random_, broker_, odds_, invariants_);
    receiver_ = receiver.get();
    keyed_sink_ = std::make_unique<KeyedSink>(std::move(receiver), nullptr, odds_.policy);
  }
  EventSink& sink = keyed_ ? *keyed_sink_ : *sink_;
  receipts_ = std::make_unique<FakeReceipts>(random_, db_, invariants_);
  RelayPorts ports{*source, sink, *sink_, *mapper_, *this, place, place};
  ports.receipts = has_receipts_ ? receipts_.get() : nullptr;
  ports.tracer = seed_ % 4 == 0 ? &tracer_ : nullptr;
  relay_ = std::make_unique<Relay>(options, ports);
  invariants_.process_started(odds_.policy, now_);
  slot_at_start_ = db_.confirmed;
}

void SimWorld::stop_relay() {
  const bool clean =
      relay_->phase() == Phase::stopped && relay_->confirmed_all() && !relay_->stop_error();
  if (!clean && !odds_.transactional) {
    invariants_.excuse_duplicates();
  }
  if (source_->state() != SourceState::closed) {
    source_->close();
  }
  sink_->abandon();
  if (keyed_) receiver_->restart(now_);
  if (chance(odds_.cure)) {
    invariants_.cure();
  }
  if (broker_.stored && chance(odds_.unmarked_position)) {
    broker_.stored->point.history = {};
  }
  if (broker_.stored && broker_.stored->point.partial_rows == 0 && chance(odds_.idle_clone)) {
    broker_.stored->point.lsn = broker_.stored->flushed = db_.wal_end;
    invariants_.position_stored(db_.wal_end);
    clone_position_ = db_.wal_end;
  }
  if (relay_->stop_error()) {
    answer_stop(*relay_->stop_error());
  }
  relay_.reset();
  snapshot_.reset();
  start_relay();
}

bool SimWorld::policy_stops_for(const Error& error) const {
  return (error.kind == ErrorKind::poison && odds_.policy.on_poison == OnPoison::stop) ||
         (error.code == "TOPIC_AUTHORIZATION_FAILED" && error.kind == ErrorKind::configuration &&
          odds_.policy.on_topic_error == OnTopicError::stop);
}

/// What an operator does before the next start; now and then nothing.
void SimWorld::answer_stop(const Error& error) {
  answer_gap(error);
  if (error.code == "SERVER_RESTORED" && chance(0.7)) {
    broker_.stored.reset();
    restored_ = false;
  } else if (error.kind == ErrorKind::poison && chance(0.4)) {
    odds_.policy.on_poison = OnPoison::dead_letter;
  }
}

/// The first call takes the backup. The restored server may be far ahead before a relay sees it.
void SimWorld::restore_backup() {
  if (!backup_) {
    backup_ = db_;
    return;
  }
  source_->cut_for_good();
  receipts_->server_replaced();
  const Database lost = std::exchange(db_, *std::exchange(backup_, std::nullopt));
  db_.saved_confirmed = db_.confirmed;
  invariants_.restored(db_.confirmed, db_.wal_end);
  db_.receipts.skip_to(slot_at_start_);
  restored_ = true;
  slot_.replaced = db_.confirmed > lost.confirmed;
  odds_.restore = 0;
  now_.wall += std::chrono::seconds(2);
  if (chance(0.5)) {  // The same work again: other transactions at the very same positions.
    for (std::size_t i = db_.wal.size(); i < lost.wal.size(); ++i) {
      Transaction twin = lost.wal[i];
      twin.commit_time = now_.wall;
      twin.annotated_from.reset();
      for (Row& row : twin.rows) {
        row = make_row();
        row.message = row.message || twin.alone;
      }
      db_.wal_end = twin.commit_end_lsn;
      tell_committed(twin);
      db_.wal.push_back(std::move(twin));
    }
  }
  for (std::uint64_t n = pick(0, 3); n > 0; --n) {
    commit_transaction();
  }
  if (chance(0.8)) {
    db_.wal_end = std::max(db_.wal_end, lost.wal_end);
  }
}

/// No more faults, and room for every key that has to be parked.
void SimWorld::calm_down() {
  calm_ = true;
  odds_ = Odds{               .transactional = odds_.transactional,
               .policy = odds_.policy,
               .snapshot = odds_.snapshot,
               .random_keys = odds_.random_keys,
               .records_max = odds_.records_max,
               .bytes_max = odds_.bytes_max,
               .transactions = odds_.transactions,
               .path = odds_.path,
               .streaming = odds_.streaming};
  const std::int64_t room = DeadLetterConfig{}.parked_keys_max;
  if (odds_.policy.on_poison == OnPoison::park_key &&
      std::exchange(odds_.policy.parked_keys_max, room) < room) {
    stop_relay();
  }
}

void SimWorld::commit_something() {
  if (committed_ >= odds_.transactions || !chance(0.3)) {
    return;
  }
  ++committed_;
  // Sometimes foreign WAL lies between; sometimes a commit record begins exactly at the WAL end
  // that a keepalive has just named.
  if (chance(0.4)) {
    db_.wal_end = Lsn::from_wire(db_.wal_end.to_wire() + pick(1, 500));
  }
  if (chance(0.15) && db_.has_slot) {
    commit_message();
  } else {
    commit_transaction();
  }
}

/// A dead letter is known by its place, and rows that a snapshot gives have several.
bool SimWorld::rows_may_be_bad() const { return db_.has_slot; }

Row SimWorld::make_row() {
  Row row;
  row.outbox = chance(0.8);
  row.message = chance(0.3) && db_.has_slot;
  row.id = std::to_string(next_id_++);
  const std::size_t key = pick(0, key_numbers_.size() - 1);
  row.key = "k" + std::to_string(key);
  // The first two keys have events in both topics.
  row.topic = "t" + std::to_string((key + (key < 2 ? key_numbers_[key] / 2 : 0)) % 2);
  if (row.outbox) {
    row.number = ++key_numbers_[key];
    row.poison = chance(odds_.poison) && rows_may_be_bad();
    row.unroutable = !row.poison && chance(odds_.unroutable) && rows_may_be_bad();
  }
  return row;
}

/// The end of its record is all that is known of its place, and a commit record may begin there.
void SimWorld::commit_message() {
  Transaction transaction;
  transaction.alone = true;
  transaction.rows.push_back(make_row());
  transaction.rows.front().message = true;
  transaction.commit_end_lsn = Lsn::from_wire(db_.wal_end.to_wire() + pick(24, 100));
  transaction.commit_lsn = Lsn::from_wire(transaction.commit_end_lsn.to_wire() - 1);
  db_.wal_end = transaction.commit_end_lsn;
  tell_committed(transaction);
  db_.wal.push_back(std::move(transaction));
}

void SimWorld::commit_transaction() {
  Transaction transaction;
  const std::uint64_t size = chance(0.1) ? pick(20, 80) : pick(0, 4);
  std::uint64_t position = db_.wal_end.to_wire();
  if (size > 0 && chance(0.3) && rows_may_be_bad()) {  // A table knows no annotations.
    transaction.annotated_from = pick(0, size - 1);
  }
  for (std::uint64_t i = 0; i < size; ++i) {
    transaction.rows.push_back(make_row());
    if (transaction.annotated_from && i >= *transaction.annotated_from) {
      transaction.rows.back().note = "noted";
    }
    position += chance(0.5) ? pick(0, 100) : 0;
  }
  transaction.commit_lsn = Lsn::from_wire(position);
  transaction.commit_end_lsn = Lsn::from_wire(position + 40);
  transaction.commit_time = now_.wall;
  db_.wal_end = transaction.commit_end_lsn;
  tell_committed(transaction);
  db_.wal.push_back(std::move(transaction));
}

void SimWorld::tell_committed(const Transaction& transaction) {
  std::uint64_t index = 0;
  for (const Row& row : transaction.rows) {
    if (row.outbox) {
      invariants_.committed(row.id, "outbox.event." + row.topic, row.key, row.number,
                            RowPlace{transaction.commit_lsn, index++});
      invariants_.annotated(row.id, row.note);
      if (row.poison || row.unroutable) {
        invariants_.bad_row(row.id, row.poison);
      }
    }
    if (row.outbox && !row.message && has_receipts_) {
      db_.receipts.outbox[row.id] = transaction.commit_lsn;
    }
    if (row.outbox && !row.message && odds_.snapshot) {
      const std::string id = std::string(8 - row.id.size(), '0') + row.id;
      db_.table.push_back({(odds_.random_keys ? std::to_string(pick(10, 99)) : "") + id, row});
    }
  }
}

void SimWorld::faults() {
  if (chance(odds_.cut_link)) {
    source_->cut();
  }
  if (chance(odds_.restart_server)) {
    source_->cut();
    ++db_.restarts;
    db_.confirmed = db_.saved_confirmed;
    db_.down_until = now_.mono + milliseconds(pick(0, 300));
  }
  if (chance(0.05)) {
    db_.saved_confirmed = db_.confirmed;  // A checkpoint.
  }
  if (chance(odds_.broker_outage)) {
    broker_.down_until = now_.mono + milliseconds(pick(0, 1'000));
  }
  if (chance(odds_.place_outage)) {
    letters_.down_until = now_.mono + milliseconds(pick(0, 500));
  }
  if (chance(odds_.topic_outage)) {
    const char* topic = std::array{"outbox.event.t0", "outbox.event.t1", "dead"}[pick(0, 2)];
    const bool lasts = topic != odds_.policy.topic && chance(odds_.long_outage);
    MonoTime& until = broker_.topic_down_until[topic];
    until = std::max(until, now_.mono + milliseconds(lasts ? 15'000 : pick(0, 1'500)));
    invariants_.topic_failed(topic);
  }
  if (chance(odds_.retry_command)) {
    if (chance(0.3)) {
      invariants_.cure();
    }
    relay_->start_retry({});
  }
  if (chance(odds_.restore)) {
    restore_backup();
  }
  if (odds_.failover > 0) {
    slot_faults();
  }
  if (has_receipts_) {
    receipt_faults();
  }
  if (chance(odds_.crash)) {
    stop_relay();
  } else if (chance(odds_.clean_stop)) {
    relay_->request_stop(now_);
  }
}

void SimWorld::step() {
  if (!calm_) {
    commit_something();
    faults();
  }
  source_->exchange(now_);
  sink_->exchange(now_);
  if (keyed_) receiver_->exchange(now_);
  place_->exchange(now_);
  if (calm_ || chance(0.9)) {
    relay_->turn(now_);
  }
  if (relay_->phase() == Phase::streaming && tracer_.outlasts(relay_->tracker())) {
    invariants_.breach("a span stays open although its row is no longer awaited");
  }
  invariants_.after_step(*relay_, options_for(odds_, seed_), now_);
  if (relay_->phase() == Phase::stopped) {
    // A server that forgets confirmed positions while no relay lives makes honest repeats.
    if (db_.confirmed > db_.saved_confirmed && chance(odds_.restart_server)) {
      if (!odds_.transactional) {
        invariants_.excuse_duplicates();
      }
      db_.confirmed = db_.saved_confirmed;
    } else {
      db_.saved_confirmed = db_.confirmed;
    }
    stop_relay();
  }
  microseconds passed{pick(0, 20'000)};
  now_.mono += passed;
  now_.wall += passed;
}

bool SimWorld::finished() const {
  return calm_ && invariants_.missing() == 0 && relay_->phase() == Phase::streaming &&
         relay_->tracker().idle() && relay_->confirmed_lsn() >= db_.wal_end &&
         !relay_->receipts().has_unwritten() && tracer_.under_way().empty();
}

std::string SimWorld::run() {
  constexpr int kStepsMax = 20'000;
  constexpr int kCalmStepsMax = 5'000;
  int calm_steps = 0;
  for (int steps = 0; steps < kStepsMax && invariants_.first_breach().empty(); ++steps) {
    step();
    if (!calm_ && committed_ >= odds_.transactions && steps > odds_.transactions * 8) {
      calm_down();
    }
    if (finished()) {
      break;
    }
    // Until a restored server writes again, the relay cannot tell it from a standby that lags.
    if (restored_ && calm_steps > kCalmStepsMax / 2 &&
        db_.wal_end < relay_->tracker().furthest_lsn()) {
      commit_transaction();
    }
    if (calm_ && ++calm_steps > kCalmStepsMax) {
      invariants_.breach("no end is reached although every fault is over: phase " +
                         std::string(to_string(relay_->phase())) + ", confirmed " +
                         relay_->confirmed_lsn().to_string() + " of " + db_.wal_end.to_string() +
                         ", waiting for: " + describe(relay_->trouble()) +
                         ", open spans: " + std::to_string(tracer_.under_way().size()) +
                         ", last lost link: " + last_loss_);
    }
  }
  invariants_.at_end();
  db_.receipts.clean_up(invariants_);
  db_.receipts.expect_no_delivered_row(invariants_);
  return invariants_.first_breach();
}

void SimWorld::on_phase(Phase, Phase to) {
  invariants_.trace(static_cast<std::uint64_t>(to));
  if (to == Phase::finishing) {
    sink_->expect_no_more();
  }
}

void SimWorld::on_source_lost(const Error& error, std::chrono::milliseconds delay) {
  last_loss_ = error.message;
  invariants_.trace(static_cast<std::uint64_t>(delay.count()));
}
void SimWorld::on_sink_restart(const Error&, Lsn rewind_to) {
  if (chance(odds_.long_outage)) {
    db_.down_until = now_.mono + milliseconds(10'500);
  }
  invariants_.trace(rewind_to.to_wire());
}
void SimWorld::on_isolation(const Error&, std::size_t suspects) {
  invariants_.trace(suspects);
  const DeadLetterConfig& policy = odds_.policy;
  if (keyed_ && policy.on_poison != OnPoison::stop && policy.topic.empty() &&
      policy.on_topic_error == OnTopicError::dead_letter) {
    invariants_.breach("the stream is restarted for a record that becomes a dead letter");
  }
}
void SimWorld::on_row_refused(const OutboxEvent&, Lsn, const Error& error) {
  if (!policy_stops_for(error)) {
    invariants_.breach("a row was refused: " + describe(error));
  }
}
void SimWorld::on_dead_letter(const OutboxEvent& event, const RowPlace& row,
                              DeadLetterReason reason, const Error&) {
  invariants_.left(std::string(event.event_id), only_waits(reason), now_);
  invariants_.trace(row.commit_lsn.to_wire() + row.index);
}
void SimWorld::on_transaction_acked(WallTime, std::uint64_t records, Now) {
  invariants_.trace(records);
}
void SimWorld::on_stop_reason(const Error& error) {
  // A slot that a crash has moved back replays events that a clone's checkpoint denies.
  const bool shows_clone = broker_.stored && broker_.stored->point.lsn == clone_position_ &&
                           db_.confirmed < slot_at_start_;
  const bool justified =
      ((restored_ || shows_clone) && error.code == "SERVER_RESTORED") || slot_justifies(error);
  if (!policy_stops_for(error) && !justified) {
    invariants_.breach("the relay wants to stop: " + describe(error));
  }
}

}  // namespace outrider::sim
