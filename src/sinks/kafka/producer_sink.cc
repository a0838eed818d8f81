#include "sinks/kafka/producer_sink.h"

#include <chrono>
#include <utility>

#include "base/check.h"
#include "base/murmur2.h"
#include "core/model/record_headers.h"
#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/record_size.h"
#include "sinks/kafka/record_time.h"
#include "sinks/kafka/transactions/transaction_step.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

/// Events other than delivery reports taken in one go; the rest waits for the next turn.
constexpr int kEventsPerTurnMax = 64;
/// Purged records come back within this time of a loss, the real cause among them.
constexpr milliseconds kPurgeTime{500};
/// The client looks for requests that have timed out once a second.
constexpr milliseconds kTimeoutScan{1'000};
/// How often a lost producer is purged again: it queues what a broker turns down for a retry.
constexpr milliseconds kPurgeInterval{100};
/// A topic's retention may be lowered, so for a record of this age it must have been read since.
constexpr milliseconds kRetentionTrusted{600'000};
constexpr milliseconds kAgeCheckInterval{1'000};
constexpr const char* kOriginalTimestamp = "outrider.original_timestamp";

std::uint64_t sequence_of(const rd_kafka_message_t& message) {
  return reinterpret_cast<std::uintptr_t>(message._private);
}

}  // namespace

Result<std::unique_ptr<KafkaProducerSink>> KafkaProducerSink::create(EventLoop& loop,
                                                                     SettingsProvider provider,
                                                                     LogFunction log) {
  OUTRIDER_TRY(ProducerSettings settings, provider());
  OUTRIDER_TRY(check_producer_settings(settings));
  auto sink = std::make_unique<ProducerSink>(loop, std::move(settings), std::move(provider),
                                             std::move(log));
  OUTRIDER_TRY(sink->start());
  return std::unique_ptr<KafkaProducerSink>(std::move(sink));
}

ProducerSink::ProducerSink(EventLoop& loop, ProducerSettings settings, SettingsProvider provider,
                           LogFunction log)
    : log_(log),
      client_(loop, std::move(settings), std::move(provider), log),
      store_(loop, client_, std::move(log)) {}

void ProducerSink::restart(Now now) {
  client_.set_time(now);
  reporting_ = {};
  report_pace_ = {};
  probes_.end_round();
  waiting_.drop_records();
  store_.replace_producer();
}

void ProducerSink::forget_faults() {
  client_.topics().forget_faults();
  waiting_.make_all_due();
}

bool ProducerSink::leave_loop() {
  store_.leave_loop();
  if (!client_.start_failure()) client_.instance().leave_loop();
  return true;
}

const TopicLimits* ProducerSink::topic_limits(std::string_view topic) const {
  return client_.topics().limits(topic);
}

std::optional<std::int32_t> ProducerSink::partition_of(std::string_view topic,
                                                       std::uint32_t key_hash) const {
  const TopicLimits* limits = topic_limits(topic);
  if (limits == nullptr || !client_.partitions_by_murmur2()) return std::nullopt;
  return murmur2_partition(key_hash, limits->partitions.count);
}

Result<> ProducerSink::drive(Now now) {
  client_.set_time(now);
  Result<> driven = drive_parts();
  // The caller replaces the producer after a failure too, so that waits like a loss.
  if (!driven && !reporting_.failure && !client_.exactly_once() && answers_due()) {
    reporting_.failure = driven.error();
    client_.lose(driven.error());
  }
  if (reporting_.failure) driven = awaits_answers() ? Result<>() : fail(*reporting_.failure);
  if (awaits_answers() && now.mono >= reporting_.purge_at) {
    reporting_.purge_at = now.mono + kPurgeInterval;
    client_.pool().purge_unsent();
    probes_.purge_unsent();
  }
  reporting_.drive_failed = !driven;
  if (!driven || !client_.usable()) store_.suspend();
  return driven;
}

Result<> ProducerSink::drive_parts() {
  if (client_.start_failure()) return fail(*client_.start_failure());
  client_.take_wake();
  pump();
  OUTRIDER_TRY(client_.drive());
  give_up_aged_records();
  serve_waiting_topics();
  OUTRIDER_TRY(store_.drive(reports_due()));
  // After the store, which decides whether the transaction ends, and so whether its batches go.
  client_.send_batches();
  return {};
}

// A record keeps its timestamp while it waits out an outage in the producer, so Kafka might delete
// it on arrival. Its row comes again for the next producer, which judges its age anew.
void ProducerSink::give_up_aged_records() {
  const MonoTime now = client_.now().mono;
  if (reporting_.open == 0 || now < reporting_.check_age_at || !client_.usable()) return;
  reporting_.check_age_at = now + kAgeCheckInterval;
  const rd_kafka_topic_t* const topic = client_.queues().topic_of_aged_batch(now);
  if (topic == nullptr || client_.settings().delivery.on_expired == OnExpired::warn) return;
  client_.lose_unless_fatal(transient(
      "records for " + quoted_topic(rd_kafka_topic_name(topic)) +
          " have waited for a quarter of its retention",
      "no event is lost: they are sent anew when Kafka answers, so that it does not delete them"));
}

// Off means that the relay reads again within milliseconds, and takes reports then.
void ProducerSink::set_waking(bool on) {
  if (client_.start_failure()) return;
  client_.instance().set_waking((on && !report_pace_.deadline()) || client_.queues().congested());
}

void ProducerSink::set_next_tick(std::optional<MonoTime> at) {
  if (!client_.start_failure()) client_.queues().pace().set_next_tick(at, client_.now().mono);
}

void ProducerSink::expect_more(bool on) {
  if (client_.start_failure()) return;
  PartitionQueues& queues = client_.queues();
  queues.pace().set_reading(on);
  // The records of a thin stream or of a tick are due at once, so sending them here saves a turn.
  const bool is_prompt =
      queues.pace().is_prompt() && !client_.exactly_once() && !reporting_.drive_failed;
  if (is_prompt && queues.has_queued()) client_.send_batches();
  const bool is_awaited = !on || !is_prompt || queues.awaits_report();
  report_pace_.end_turn(is_awaited, queues.pace().next_tick(), client_.now().mono);
}

SinkPath ProducerSink::path() const {
  return client_.start_failure() ? SinkPath{} : client_.queues().path();
}

std::size_t ProducerSink::producers() const {
  return client_.start_failure() ? 0 : client_.pool().in_use();
}

void ProducerSink::pump() {
  for (int i = 0; i < kEventsPerTurnMax && client_.has_events(); ++i) {
    if (const EventHandle answer = client_.serve_event()) store_.take_answer(answer.get());
  }
}

// Whether librdkafka has yet to report on some record.
bool ProducerSink::reports_due() const {
  const KafkaClient::Loss* loss = client_.loss();
  return reporting_.open > (loss == nullptr ? 0 : loss->unsent);
}

bool ProducerSink::answers_due() const {
  return reports_due() || probes_.has_probes() ||
         (!client_.exactly_once() && client_.checkpoint_in_flight());
}

// A request of a lost producer may still be carried out. Its records would then be repeated, and
// might land behind their successors, so the next producer waits until the client itself gives the
// request up. Under exactly once the next producer fences such requests.
bool ProducerSink::awaits_answers() const {
  const KafkaClient::Loss* loss = client_.loss();
  if (loss == nullptr || !answers_due()) return false;
  milliseconds patience = kPurgeTime;
  if (!client_.exactly_once()) {
    patience += kTimeoutScan +
                milliseconds(get_number(rd_kafka_conf(client_.handle()), "socket.timeout.ms"));
  }
  return client_.now().mono - loss->since < patience;
}

// What can be refused before the library sees it.
Result<> ProducerSink::check_size(const KafkaRecord& record, const TopicLimits& limits) const {
  if (!limits.message_bytes_max) return {};
  const std::int64_t most = *limits.message_bytes_max;
  // Compressed it may still fit, and then only the broker can tell. Its refusal would be final, so
  // that is not risked for headers that yield.
  const auto fits_without_members = [&] {
    return has_yielding_members(record) &&
           lone_batch_bytes(without_yielding_headers(record).value_or(record)) <= most;
  };
  if (lone_batch_bytes(record) > most && (!client_.compresses() || fits_without_members())) {
    return fail(ErrorKind::poison,
                "the record takes " + std::to_string(lone_batch_bytes(record)) + " bytes, " +
                    quoted_topic(record.topic) + " takes at most " + std::to_string(most),
                "raise max.message.bytes of the topic, or make the payload smaller",
                rd_kafka_err2name(RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE));
  }
  return {};
}

Result<ProducerSink::Stamp> ProducerSink::stamp_for(const KafkaRecord& record,
                                                    const TopicLimits& limits,
                                                    ProduceOptions options) {
  const std::int64_t now_ms = wall_ms(client_.now());
  const OnExpired policy = client_.settings().delivery.on_expired;
  const bool may_restamp = options.stamp_expired || policy == OnExpired::stamp_now;
  const bool expired = is_expired(record.timestamp_ms, limits, now_ms);
  if (expired && policy == OnExpired::stop) return fail(expired_error(record, limits, now_ms));
  if (may_restamp && nears_expiry(record.timestamp_ms, limits, now_ms)) {
    return Stamp::present_for_retention;
  }
  OUTRIDER_TRY(check_time(record, limits, now_ms, may_restamp));
  if (windows_.needs_present_time(record, limits, now_ms)) return Stamp::present_for_limit;
  return expired ? Stamp::own_expired : Stamp::own;
}

ProduceResult ProducerSink::produce(const KafkaRecord& record, std::uint64_t sequence,
                                    ProduceOptions options, Now now) {
  Result<ProduceStatus> status = try_produce(record, sequence, options, now);
  if (status) return *status;
  return tl::unexpected<Rejection>(to_rejection(std::move(status).error()));
}

Result<ProduceStatus> ProducerSink::try_produce(const KafkaRecord& record, std::uint64_t sequence,
                                                ProduceOptions options, Now now) {
  client_.set_time(now);
  OUTRIDER_TRY(check_record(record, client_.settings().delivery.position_topic));
  if (!client_.usable()) return ProduceStatus::busy;
  if (!client_.exactly_once()) return send_or_keep(record, sequence, options);
  if (!store_.is_open() || !client_.transaction_takes_records()) return ProduceStatus::busy;
  return send(record, sequence, options, Way::batch);
}

Result<ProduceStatus> ProducerSink::send(const KafkaRecord& record, std::uint64_t sequence,
                                         ProduceOptions options, Way way) {
  const Now now = client_.now();
  OUTRIDER_TRY(rd_kafka_topic_t* const topic,
               client_.topics().use(record.topic, now, client_.link().connected()));
  if (topic == nullptr) return ProduceStatus::busy;
  const TopicLimits& limits = *client_.topics().limits(record.topic);
  if (record.partition && *record.partition >= limits.partitions.count) {
    if (client_.topics().look_again(record.topic, now)) return ProduceStatus::busy;
    Error error = kafka_error(RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION, {});
    error.message = "partition " + std::to_string(*record.partition) + " of " +
                    quoted_topic(record.topic) + " does not exist";
    return fail(std::move(error));
  }
  if (const Result<> fitting = check_size(record, limits); !fitting) {
    if (client_.topics().look_again(record.topic, now)) return ProduceStatus::busy;
    return fail(fitting.error());
  }
  const bool is_late = record.timestamp_ms < wall_ms(now) - kRetentionTrusted.count();
  if (is_late && client_.topics().look_again(record.topic, kRetentionTrusted, now)) {
    return ProduceStatus::busy;
  }
  const Result<Stamp> stamp = stamp_for(record, limits, options);
  const bool obeys_limit = !stamp || *stamp == Stamp::present_for_limit;
  if (obeys_limit && client_.topics().look_again(record.topic, now)) return ProduceStatus::busy;
  if (!stamp) return fail(stamp.error());
  OUTRIDER_TRY(const ProduceStatus status,
               *stamp == Stamp::own || *stamp == Stamp::own_expired
                   ? enqueue(record, sequence, topic, limits, way)
                   : enqueue_stamped_now(record, sequence, topic, limits, way));
  if (*stamp != Stamp::own && status == ProduceStatus::accepted) note_late(record, limits, *stamp);
  return status;
}

void ProducerSink::note_late(const KafkaRecord& record, const TopicLimits& limits, Stamp stamp) {
  ++expired_;
  if (stamp == Stamp::present_for_retention) return;
  const std::string warning =
      stamp == Stamp::own_expired
          ? describe(expired_error(record, limits, wall_ms(client_.now())))
          : quoted_topic(record.topic) +
                " does not accept the timestamps of some records any more: they are sent with the "
                "present time, and their own in the header " +
                kOriginalTimestamp;
  client_.link().warn("expired " + std::string(record.topic), warning, client_.now().mono);
}

Result<ProduceStatus> ProducerSink::enqueue_stamped_now(const KafkaRecord& record,
                                                        std::uint64_t sequence,
                                                        rd_kafka_topic_t* topic,
                                                        const TopicLimits& limits, Way way) {
  const std::string original = std::to_string(record.timestamp_ms);
  KafkaRecord stamped = record;
  stamped.timestamp_ms = wall_ms(client_.now());
  set_header(stamped.headers, {kOriginalTimestamp, original});
  return enqueue(stamped, sequence, topic, limits, way);
}

Result<ProduceStatus> ProducerSink::enqueue(const KafkaRecord& record, std::uint64_t sequence,
                                            rd_kafka_topic_t* topic, const TopicLimits& limits,
                                            Way way) {
  if (way == Way::probe) return send_probe(record, limits);
  if (client_.exactly_once()) {
    if (auto begun = client_.transactions().begin(client_.handle(), client_.now().mono); !begun) {
      client_.lose_transaction(std::move(begun).error());
      return ProduceStatus::busy;
    }
  }
  const auto added = client_.stats().produce_time.run(
      [&] { return client_.queues().add(topic, limits, record, sequence, client_.now().mono); });
  if (!added) return not_enqueued(added.error().get(), record);
  if (!*added) return ProduceStatus::busy;
  const bool old = record.timestamp_ms < wall_ms(client_.now()) - stream_rate::kBacklogAge.count();
  client_.queues().pace().added(old, client_.now().mono);
  report_pace_.added(client_.now().mono);
  ++reporting_.open;
  if (client_.exactly_once()) {
    client_.transactions().produced(sequence, static_cast<std::uint64_t>(lone_batch_bytes(record)),
                                    client_.queues().pace().rate(), client_.now().mono);
  }
  return ProduceStatus::accepted;
}

Result<ProduceStatus> ProducerSink::not_enqueued(const rd_kafka_error_t* failure,
                                                 const KafkaRecord& record) {
  const rd_kafka_resp_err_t code = rd_kafka_error_code(failure);
  if (code == RD_KAFKA_RESP_ERR__QUEUE_FULL) {
    if (reports_due()) return ProduceStatus::busy;
    // Nothing is in the queue and still it does not fit: it never will.
    return fail(
        ErrorKind::poison,
        "the record for " + quoted_topic(record.topic) + " is larger than the client's queue",
        "raise kafka.properties.queue.buffering.max.kbytes, or limits.in_flight_bytes_max",
        rd_kafka_err2name(code));
  }
  if (client_.note_fatal_error()) return ProduceStatus::busy;
  Error error = kafka_error(code, "cannot send to " + quoted_topic(record.topic));
  if (code == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION) error.kind = ErrorKind::transient;
  if (code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE) {
    error.message += ": the record takes " + std::to_string(lone_batch_bytes(record)) +
                     " bytes, message.max.bytes in kafka.properties is " +
                     get_property(rd_kafka_conf(client_.handle()), "message.max.bytes");
  }
  if (error.kind == ErrorKind::poison || error.kind == ErrorKind::configuration) {
    return fail(std::move(error));
  }
  error.message =
      "cannot send to " + quoted_topic(record.topic) + ": " + rd_kafka_error_string(failure);
  client_.lose(std::move(error));
  return ProduceStatus::busy;
}

bool ProducerSink::next_report(SinkReport& report) {
  if (client_.start_failure()) return false;
  if (const auto sequence = client_.transactions().take_finished()) {
    report = Delivered{*sequence};
    return true;
  }
  if (take_probe_answer(report)) return true;
  while (true) {
    pump();
    DeliveryReports* const reports = client_.reports();
    if (reports == nullptr) return take_loss(report);
    const rd_kafka_message_t* message = reports->next();
    if (message == nullptr) {
      client_.release_reports();
    } else if (take_report(*message, report)) {
      return true;
    }
  }
}

bool ProducerSink::take_report(const rd_kafka_message_t& message, SinkReport& report) {
  if (reinterpret_cast<std::uintptr_t>(message._private) == kCheckpointOpaque) {
    store_.take_report(message);
    return false;
  }
  OUTRIDER_CHECK(reports_due(), "a report comes once, and only for a record handed over");
  --reporting_.open;
  if (message.err != RD_KAFKA_RESP_ERR_NO_ERROR) return take_failure(message, report);
  if (client_.reports()->outcome_unknown()) {
    note_refusing_topic(message, send_error(kReportedWithoutOffset, topic_of(message), true));
    client_.lose_unknown_outcome(message);
    return false;
  }
  client_.acknowledged(message);
  client_.stats().delivered(client_.pool().first_handle(message.rkt), topic_of(message),
                            message.len + message.key_len,
                            static_cast<double>(rd_kafka_message_latency(&message)) / 1e6);
  if (client_.topics().denies()) client_.topics().allow(topic_of(message));
  const BrokerPlace place{message.partition, message.offset};
  if (client_.exactly_once()) {
    client_.transactions().acknowledged(client_.now().mono);
    report = Accepted{sequence_of(message), place};  // Delivered when the transaction is committed.
  } else {
    report = Delivered{sequence_of(message), place};
  }
  return true;
}

// Purged records are no culprits, except where the broker named a topic and not its records.
bool ProducerSink::take_failure(const rd_kafka_message_t& message, SinkReport& report) {
  const bool purged = is_purge(message.err) || message.err == RD_KAFKA_RESP_ERR__FATAL;
  if (purged && client_.note_aborted_transaction() && client_.loss()->of_topic) {
    return take_forbidden(message, report);
  }
  if (is_login_failure(message.err)) {
    client_.lose_unless_fatal(kafka_error(message.err, "records were dropped with a connection"));
    return false;
  }
  if (purged || (client_.exactly_once() && ends_transactions(message.err))) {
    const std::string what =
        purged ? "records were dropped from the producer's queue"
               : "the Kafka transaction cannot go on in " + quoted_topic(topic_of(message));
    if (client_.usable()) client_.lose_unless_fatal(kafka_error(message.err, what));
    return false;
  }
  if (is_too_large(message.err) &&
      !client_.queues().refused_for_size(message, client_.now().mono)) {
    return false;
  }
  if (message.err == RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP && take_late(message)) return false;
  Refused refused = refusal(message);
  // A record without a key may yet be reported as the cause of a corrupt message.
  const bool may_have_culprit = message.err == RD_KAFKA_RESP_ERR_INVALID_MSG;
  if (refused.error.kind == ErrorKind::transient && (!client_.exactly_once() || may_have_culprit)) {
    if (!reporting_.unknown_outcome) reporting_.unknown_outcome = std::move(refused);
    return false;
  }
  report = std::move(refused);
  return true;
}

// Returns true if no row is to blame for a refused timestamp. The rows then come again for the next
// producer, which gives them the present time.
bool ProducerSink::take_late(const rd_kafka_message_t& message) {
  const std::string_view topic = topic_of(message);
  if (!windows_.learn(topic, client_.queues().timestamps_of(message), wall_ms(client_.now()))) {
    return false;
  }
  client_.stats().failed(rd_kafka_err2name(message.err));
  client_.topics().forget_settings(topic);
  Error error = kafka_error(message.err, "cannot send to " + quoted_topic(topic));
  error.kind = ErrorKind::transient;
  error.hint =
      "no event is lost, and they are sent again with the present time; if this lasts, compare the "
      "clocks of the relay and the brokers";
  reporting_.late = error;
  client_.lose_unless_fatal(std::move(error));
  return true;
}

// If the client has not named the forbidden topic, every purged record is a suspect, and the relay
// finds the topic by sending them alone.
bool ProducerSink::take_forbidden(const rd_kafka_message_t& message, SinkReport& report) {
  const KafkaClient::Loss& loss = *client_.loss();
  const std::string_view topic = topic_of(message);
  if (!loss.topic.empty() && topic != loss.topic) return false;
  const Error error = kafka_error(RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED,
                                  "cannot send to " + quoted_topic(topic));
  const bool only_one = !std::exchange(reporting_.has_suspect, true) && !reports_due();
  if (only_one || !loss.topic.empty()) client_.topics().deny(topic, error, client_.now());
  report =
      Refused{sequence_of(message), to_rejection(error), event_id_of(message), std::string(topic)};
  return true;
}

// What the broker's error code leaves out.
std::string ProducerSink::refusal_detail(const rd_kafka_message_t& message) const {
  if (!is_too_large(message.err)) return client_.codec_detail(message.err);
  const TopicLimits* limits = topic_limits(topic_of(message));
  return ": key and value take " + std::to_string(message.key_len + message.len) +
         " bytes before compression, max.message.bytes of the topic is " +
         (limits != nullptr && limits->message_bytes_max
              ? std::to_string(*limits->message_bytes_max)
              : "unknown (the relay cannot read the topic's settings)");
}

// Under exactly once no topic can wait by itself, because a transaction commits one position.
void ProducerSink::note_refusing_topic(const rd_kafka_message_t& message, const Error& error) {
  if (client_.exactly_once() || error.kind == ErrorKind::poison) return;
  waiting_.refused(topic_of(message), message.partition, error, client_.now().mono);
}

Refused ProducerSink::refusal(const rd_kafka_message_t& message) {
  client_.stats().failed(rd_kafka_err2name(message.err));
  Error error = send_error(message.err, topic_of(message), message.key != nullptr);
  error.message += refusal_detail(message);
  client_.topics().forget_settings(topic_of(message));
  if (message.err == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION) {
    // It existed when the record was taken: the topic was deleted, or recreated smaller.
    error.kind = ErrorKind::transient;
    error.hint = "nothing to do if the topic is recreated: the relay retries by itself";
  }
  if (error.kind == ErrorKind::configuration) {
    client_.topics().deny(topic_of(message), error, client_.now());
  }
  if (is_broker_answer(message.err)) note_refusing_topic(message, error);
  const bool will_wait = error.kind == ErrorKind::configuration && !client_.exactly_once();
  if (reporting_.first_cause.empty()) reporting_.first_cause = error.message;
  // After a record that it refused by itself the client goes on; the relay must not.
  client_.lose_unless_fatal(
      kafka_error(RD_KAFKA_RESP_ERR__GAPLESS_GUARANTEE, "the Kafka producer is being replaced"));
  return Refused{.sequence = sequence_of(message),
                 .error = to_rejection(std::move(error)),
                 .event_id = event_id_of(message),
                 .topic = std::string(topic_of(message)),
                 .will_wait = will_wait};
}

bool ProducerSink::take_loss(SinkReport& report) {
  const KafkaClient::Loss* loss = client_.loss();
  if (loss == nullptr || reporting_.loss_told || reporting_.failure || awaits_answers()) {
    return false;
  }
  if (auto refused = std::exchange(reporting_.unknown_outcome, std::nullopt)) {
    report = std::move(*refused);
    return true;
  }
  Error error = loss->error;
  // The client's own error only says that it cannot go on after a refusal.
  if (reporting_.late && error.kind != ErrorKind::fatal) error = *reporting_.late;
  if (loss->of_topic) error.kind = ErrorKind::transient;  // The refused records say the rest.
  if (!reporting_.first_cause.empty()) error.message += "; first cause: " + reporting_.first_cause;
  reporting_.loss_told = true;
  report = SinkLost{std::move(error)};
  return true;
}

Trouble ProducerSink::trouble() const {
  if (client_.usable() && !client_.link().trouble(client_.now().mono)) {
    if (Trouble topic = waiting_.trouble()) return topic;
  }
  if (Trouble client = client_.trouble()) return client;
  return store_.trouble();
}

Trouble ProducerSink::stall_reason() const {
  if (Trouble batch = client_.stall_reason()) return batch;
  return waiting_.trouble();
}

std::optional<MonoTime> ProducerSink::deadline() const {
  if (reporting_.drive_failed) return std::nullopt;  // The caller decides when to restart.
  if (client_.has_work()) return client_.now().mono;
  std::optional<MonoTime> due = earliest(client_.deadline(reports_due()), report_pace_.deadline());
  due = earliest(due, probes_.deadline(client_.now().mono));
  const KafkaClient::Loss* loss = client_.loss();
  if (loss == nullptr) {
    return earliest(earliest(due, waiting_.deadline()), store_.deadline(reports_due()));
  }
  return reporting_.loss_told ? due : earliest(due, reporting_.purge_at);
}

}  // namespace outrider
