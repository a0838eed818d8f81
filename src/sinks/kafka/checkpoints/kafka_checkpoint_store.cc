#include "sinks/kafka/checkpoints/kafka_checkpoint_store.h"

#include <chrono>
#include <utility>

#include "base/hex.h"
#include "core/checkpoint/position_record.h"
#include "core/ports/close_timeout.h"
#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/hand_over.h"
#include "sinks/kafka/record_time.h"
#include "sinks/kafka/transactions/transaction_step.h"

namespace outrider {

KafkaCheckpointStore::KafkaCheckpointStore(EventLoop& loop, KafkaClient& client, LogFunction log)
    : client_(client), writer_(random_hex(8)), session_(loop, writer_, std::move(log)) {}

KafkaCheckpointStore::~KafkaCheckpointStore() {
  begin_unmarking();
  if (unmarking_ != nullptr) static_cast<void>(unmarking_->wait(unmark_until_));
}

void KafkaCheckpointStore::leave_loop() {
  session_.leave_loop();
  begin_unmarking();
}

// Starts writing a tombstone for the session marker, the record that shows the checkpoint is in
// use. This is skipped if the producer has failed, because another relay may have fenced it and now
// own the marker.
void KafkaCheckpointStore::begin_unmarking() {
  if (unmarking_ != nullptr || !session_.marked() || !client_.usable()) return;
  const MonoTime now = std::chrono::steady_clock::now();
  if (client_.link().trouble(now)) return;
  const ProducerSettings& settings = client_.settings();
  const std::string key =
      encode_position_key(marker_identity(session_.identity()), settings.source_name);
  unmark_until_ = now + kSinkCloseTimeout;
  if (auto writer = PositionWriter::create(nullptr, settings, key, std::nullopt)) {
    unmarking_ = std::move(*writer);
  }
}

void KafkaCheckpointStore::open(const SlotIdentity& identity, Now now) {
  client_.set_time(now);
  pending_since_.reset();
  schedule_.reset();
  // The store cannot open until the sink has replaced the failed producer.
  if (!client_.usable()) return;
  if (client_.exactly_once()) {
    if (client_.transactions().busy()) {
      client_.lose(
          {ErrorKind::transient, "the stream restarted within a Kafka transaction", "", ""});
      return;
    }
    // Reopening needs a new producer, because a producer fences older ones with the same
    // transactional.id only once, when it is initialised.
    const std::string id = make_transactional_id(identity.system_id, identity.database,
                                                 identity.slot, client_.settings().source_name);
    if (use_.opened || id != client_.transactional_id()) {
      client_.set_transactional_id(id);
      replace_producer();
    }
  }
  if (client_.start_failure()) return;
  use_.opened = true;
  session_.begin(identity, client_.settings(), client_.instance(), client_.now());
}

void KafkaCheckpointStore::withdraw() {
  schedule_.reset();
  client_.transactions().withdraw();
  if (!session_.opening()) return;
  // A session that opened later would look like a new holder's, and fence the real one.
  client_.exactly_once() ? replace_producer() : session_.cancel();
}

void KafkaCheckpointStore::replace_producer() {
  session_.detach();
  schedule_.lost();
  use_ = {};
  failure_.reset();
  client_.replace_producer();
}

void KafkaCheckpointStore::mark(const ResumePoint& point, bool whole, Now now) {
  client_.set_time(now);
  if (is_open()) client_.transactions().mark(point, whole);
}

void KafkaCheckpointStore::note_snapshot(const std::string& snapshot, Now now) {
  client_.set_time(now);
  if (snapshot == snapshot_) return;
  snapshot_ = snapshot;
  schedule_.changed();
  client_.transactions().note_snapshot(snapshot);
}

void KafkaCheckpointStore::note_catalog(std::string_view catalog, Now now) {
  client_.set_time(now);
  if (catalog == catalog_) return;
  catalog_ = catalog;
  schedule_.hold();
  client_.transactions().catalog_changed();
}

bool KafkaCheckpointStore::persist_catalog() {
  if (client_.exactly_once()) return client_.transactions().persist_catalog();
  return !config().witness || !schedule_.is_held();
}

void KafkaCheckpointStore::save(Lsn lsn, SaveMode mode, Now now) {
  client_.set_time(now);
  if (!is_open()) return;
  if (client_.exactly_once()) {
    client_.transactions().reserve(lsn);
  } else if (config().witness && mode == SaveMode::lazy) {
    schedule_.reserve(lsn);
  } else if (config().witness) {
    schedule_.settle(lsn);
  }
}

Lsn KafkaCheckpointStore::durable() const {
  if (client_.exactly_once()) return client_.transactions().committed();
  return config().witness ? schedule_.limit() : Lsn::max();
}

bool KafkaCheckpointStore::settled_at(Lsn lsn) const {
  if (!client_.exactly_once() && config().witness) return schedule_.settled_at(lsn);
  if (client_.exactly_once() && client_.transactions().snapshot_end_waits()) return false;
  if (client_.exactly_once() && client_.transactions().catalog_waits()) return false;
  return CheckpointStore::settled_at(lsn);
}

Result<> KafkaCheckpointStore::drive(bool records_in_flight) {
  if (failure_) return fail(*failure_);
  if (const KafkaClient::Loss* loss = client_.loss()) {
    // Return a producer failure only if it is a configuration error that occurred while the store
    // was opening under exactly-once delivery, since an operator must then fix it.
    const bool opening = client_.exactly_once() && use_.opened && !session_.open();
    if (!opening || loss->error.kind != ErrorKind::configuration) return {};
    return fail(session_.explained(loss->error));
  }
  if (!session_.open()) {
    if (auto driven = session_.drive(client_.link().connected(), client_.now()); !driven) {
      if (driven.error().kind == ErrorKind::configuration) {
        failure_ = driven.error();
        return driven;
      }
      client_.lose_transaction(std::move(driven).error());
      return {};
    }
    if (!session_.open()) return {};
    // Only a checkpoint of this very slot, with the same guarantee, lets the slot be confirmed.
    const std::optional<StoredPosition>& stored = session_.stored();
    const bool applies = stored && stored->exactly_once == client_.exactly_once() &&
                         stored->identity == session_.identity() && stored->point.lsn.is_valid();
    client_.transactions().open(applies ? stored->point : ResumePoint{});
  }
  return client_.exactly_once() ? drive_transactions(records_in_flight) : write_witness();
}

Result<> KafkaCheckpointStore::write_witness() {
  // Keep at most one checkpoint write in flight, even across open(), so that each delivery report
  // can be matched to its checkpoint.
  if (!config().witness || use_.writes_in_flight > 0) return {};
  const std::optional<Lsn> lsn = schedule_.due(client_.now().mono);
  if (!lsn) return {};
  OUTRIDER_TRY(const bool written, write(ResumePoint{*lsn, Lsn{}, 0, 0, snapshot_}));
  if (written) schedule_.written(client_.now().mono);
  return {};
}

Result<> KafkaCheckpointStore::drive_transactions(bool records_in_flight) {
  Transactions& transactions = client_.transactions();
  const MonoTime now = client_.now().mono;
  OUTRIDER_TRY(const std::optional<ResumePoint> point, transactions.due(now));
  if (point) {
    if (auto begun = transactions.begin(client_.handle(), now); !begun) {
      client_.lose_transaction(std::move(begun).error());
      return {};
    }
    OUTRIDER_TRY(const bool written, write(*point));
    if (written) {
      transactions.position_written();
    } else {
      transactions.position_waits();
    }
  }
  if (!client_.usable()) return {};
  const bool waiting = records_in_flight || use_.writes_in_flight > 0;
  Result<> step = transactions.probe(client_.handle(), waiting, now);
  if (step) step = transactions.commit(client_.handle(), waiting, now);
  if (!step) client_.lose_transaction(std::move(step).error());
  if (!transactions.busy()) pending_since_.reset();
  return {};
}

// Produces a checkpoint record. Returns false if the queue is full or the producer has failed.
Result<bool> KafkaCheckpointStore::write(const ResumePoint& point) {
  StoredPosition position{session_.identity(),    point,   point.lsn,
                          client_.exactly_once(), writer_, catalog_};
  position.tenure = tenure();
  position.receipts_from = receipts_from_;
  const std::string value = encode_position(position, client_.now().wall);
  const auto put = [&](const SlotIdentity& slot) {
    return produce(encode_position_key(slot, client_.settings().source_name), value);
  };
  if (client_.exactly_once()) return put(position.identity);
  Result<bool> written = put(copy_identity(position.identity, position.tenure));
  if (written == true) written = put(position.identity);
  if (written != true) return written;
  for (const std::string& key : session_.take_earlier_copies()) {
    OUTRIDER_TRY(const bool deleted, produce(key, std::nullopt));
    if (!deleted) break;
  }
  return true;
}

Result<bool> KafkaCheckpointStore::produce(std::string_view key,
                                           std::optional<std::string_view> value) {
  Record record;
  record.topic = config().position_topic;
  record.key = key;
  record.value = value;
  record.timestamp_ms = wall_ms(client_.now());
  const ErrorHandle failure =
      hand_over(client_.handle(), session_.topic(), 0, record, kCheckpointOpaque);
  if (failure == nullptr) {
    ++use_.writes_in_flight;
    client_.set_checkpoint_in_flight(true);
    if (!pending_since_) pending_since_ = client_.now().mono;
    return true;
  }
  const rd_kafka_resp_err_t code = rd_kafka_error_code(failure.get());
  if (code == RD_KAFKA_RESP_ERR__QUEUE_FULL || client_.note_fatal_error()) return false;
  if (client_.note_aborted_transaction()) return false;
  Error error = position_write_error(code, config().position_topic);
  if (error.kind == ErrorKind::configuration) return fail(std::move(error));
  client_.lose_transaction(std::move(error));
  return false;
}

void KafkaCheckpointStore::take_answer(rd_kafka_event_t* event) {
  if (session_.take_answer(event, client_.now())) client_.link().note_life();
}

void KafkaCheckpointStore::take_report(const rd_kafka_message_t& message) {
  --use_.writes_in_flight;
  client_.set_checkpoint_in_flight(use_.writes_in_flight > 0);
  client_.transactions().acknowledged(client_.now().mono);
  if (client_.reports()->outcome_unknown()) {
    client_.lose_unknown_outcome(message);
    return;
  }
  if (message.err == RD_KAFKA_RESP_ERR_NO_ERROR) {
    client_.link().note_acknowledgement();
    if (client_.exactly_once() || use_.writes_in_flight > 0) return;
    schedule_.durable();
    pending_since_.reset();
    return;
  }
  schedule_.lost();
  if (is_purge(message.err) && client_.note_aborted_transaction()) return;
  Error error = position_write_error(message.err, config().position_topic);
  error.message += client_.codec_detail(message.err);
  if (error.kind == ErrorKind::configuration) {
    failure_ = std::move(error);
    return;
  }
  client_.lose_unless_fatal(std::move(error));
}

Trouble KafkaCheckpointStore::trouble() const {
  if (Trouble opening = session_.trouble(client_.now())) return opening;
  const std::string commit = client_.transactions().trouble(client_.now().mono);
  return commit.empty() ? Trouble() : transient(commit);
}

std::optional<MonoTime> KafkaCheckpointStore::deadline(bool records_in_flight) const {
  const std::optional<MonoTime> due = session_.deadline();
  if (!session_.open()) return due;
  const bool writing = use_.writes_in_flight > 0;
  if (client_.exactly_once()) {
    return earliest(due, client_.transactions().deadline(records_in_flight || writing));
  }
  return writing ? due : earliest(due, schedule_.deadline());
}

}  // namespace outrider
