#include "sinks/kafka/kafka_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "sinks/kafka/checkpoints/position_topic.h"
#include "sinks/kafka/checkpoints/position_writer.h"
#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/transactions/transaction_step.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kCredentialInterval{2'000};
/// How long to wait for the abort of a discarded producer's transaction. Without an abort,
/// read_committed consumers stall until the transaction times out or a new producer fences it.
constexpr milliseconds kAbortTimeout{300};
constexpr milliseconds kRecentMetadata{7'000};
/// How long the pool stays at one producer after an additional one failed to reach a leader.
constexpr std::chrono::minutes kOneProducerFor{10};
/// Batches are not made smaller after a timeout if fewer bytes than this were in flight, because
/// their size cannot have caused the timeout.
constexpr std::int64_t kSlowBytesLeast = std::int64_t{8} * 1024;
/// Batches are sized to be acknowledged within the Kafka transaction timeout divided by this
/// number, so that the transaction can commit in time.
constexpr int kDrainsInTransaction = 4;
constexpr int kAbortPollMs = 2;
constexpr std::array kCodecRefusals{RD_KAFKA_RESP_ERR_UNSUPPORTED_FOR_MESSAGE_FORMAT,
                                    RD_KAFKA_RESP_ERR_UNSUPPORTED_COMPRESSION_TYPE};

}  // namespace

KafkaClient::KafkaClient(EventLoop& loop, ProducerSettings settings, SettingsProvider provider,
                         LogFunction log)
    : loop_(loop),
      settings_(std::move(settings)),
      provider_(std::move(provider)),
      log_(std::move(log)),
      link_(log_),
      topics_({settings_.topics}, log_),
      transactions_(settings_.delivery) {
  topics_.limit_creation(static_cast<std::size_t>(settings_.created_topics_max));
}

template <typename Visit>
void KafkaClient::for_each_producer(Visit visit) const {
  for (std::size_t number = 0; number < pool().numbers(); ++number) {
    if (rd_kafka_t* const client = pool().client(number)) visit(client);
  }
}

Result<ConfHandle> KafkaClient::make_conf(const ProducerSettings& settings) const {
  const bool waits = exactly_once() && transactional_id_.empty();
  OUTRIDER_TRY(ConfHandle conf, waits ? make_waiting_conf(settings)
                                      : make_producer_conf(settings, transactional_id_));
  const milliseconds timeout = request_timeout(settings, last_pace_.timeouts());
  OUTRIDER_TRY(set_property(conf.get(), "socket.timeout.ms", std::to_string(timeout.count())));
  return conf;
}

// Returns the linger time and timeout for batches. With exactly-once delivery the linger time is
// zero, because records already accumulate until their transaction ends.
BatchPace::Settings KafkaClient::pace_settings() const {
  const milliseconds timeout = request_timeout(settings_);
  if (!exactly_once()) return {linger_of(settings_), timeout};
  const milliseconds transaction(settings_.delivery.transaction_timeout_ms);
  return {milliseconds(0), std::min(timeout, transaction / kDrainsInTransaction)};
}

Result<> KafkaClient::start() {
  OUTRIDER_TRY(ConfHandle conf, make_conf(settings_));
  const bool compressed = get_property(conf.get(), "compression.codec") != "none";
  const std::string partitioner = get_property(conf.get(), "partitioner");
  const milliseconds sticky_for(get_number(conf.get(), "sticky.partitioning.linger.ms"));
  const std::optional<int> log_level = StallDiagnosis::configure(conf.get());
  const std::optional<RequestMerging> merging = RequestMerging::enable(conf.get());
  OUTRIDER_TRY(auto created, ClientInstance::create(&loop_, std::move(conf), settings_.oauth));
  rd_kafka_t* const client = created->client();
  topics_.attach(client, created->queue());
  auto pool = std::make_unique<ProducerPool>(
      *created, exactly_once() || merging ? 1 : static_cast<std::size_t>(settings_.producers_max));
  ProducerPool& producers = *pool;
  BatchPace pace = last_pace_;
  pace.configure(pace_settings());
  producer_.reset(
      new Producer{.instance = std::move(created),
                   .pool = std::move(pool),
                   .queues = {producers, Partitioner(partitioner, sticky_for), pace, merging},
                   .refresh = MetadataRefresh(client),
                   .stall = StallDiagnosis(log_level),
                   .compresses = compressed,
                   .murmur2 = partitioner.starts_with("murmur2")});
  producer_->stall.set_log_level(client);
  return {};
}

void KafkaClient::stop() {
  if (producer_ == nullptr) return;
  abort_open_transaction();
  last_pace_ = queues().pace();
  // Destroy requests, events and topic handles before the librdkafka client that they belong to.
  const std::unique_ptr<ClientInstance> old = std::move(producer_->instance);
  producer_.reset();
  topics_.detach();
  stats_.client_gone();
  transactions_.reset();
}

void KafkaClient::abort_open_transaction() {
  if (!transactions_.abortable() || !link_.connected()) return;
  if (rd_kafka_fatal_error(handle(), nullptr, 0) != RD_KAFKA_RESP_ERR_NO_ERROR) return;
  producer_->reports.reset();
  const MonoTime end = std::chrono::steady_clock::now() + kAbortTimeout;
  std::string last_error;
  while (std::chrono::steady_clock::now() < end) {
    const ErrorHandle error(rd_kafka_abort_transaction(handle(), kStepMs));
    const Result<bool> done = finish_step(error, "cannot abort a Kafka transaction", last_error);
    if (!done || *done) return;
    // Drain the event queue: the abort waits for the delivery reports of the records it purges.
    const EventHandle event(rd_kafka_queue_poll(instance().queue(), kAbortPollMs));
  }
}

void KafkaClient::replace_producer() {
  stop();
  link_.reset(now_.mono);
  start_failure_.reset();
  reload_settings();
  if (auto started = start(); !started) start_failure_ = std::move(started).error();
}

void KafkaClient::reload_settings() {
  Result<ProducerSettings> fresh = provider_();
  Result<> checked = fresh ? check_producer_settings(*fresh) : Result<>{};
  if (fresh && checked) return use_settings(std::move(*fresh));
  const Error& error = fresh ? checked.error() : fresh.error();
  log_(LogLevel::warn,
       "the kafka settings cannot be read again, the old ones stay in force: " + error.message);
}

// A rotation is logged here, because a producer that is replaced for another reason may read the
// new password or certificate before poll_credentials() does.
void KafkaClient::use_settings(ProducerSettings fresh) {
  const Credentials::Change change = credentials_.compare(fresh);
  settings_ = std::move(fresh);
  credentials_ = Credentials(settings_);
  if (change == Credentials::Change::password) {
    log_(LogLevel::info, "the Kafka login has changed: the next connection uses the new one");
  } else if (change == Credentials::Change::other) {
    log_(LogLevel::info,
         "the Kafka settings or certificates have changed: the next connection uses the new ones");
  }
}

// Backpressure on unacknowledged bytes applies only between PostgreSQL transactions: waiting inside
// one could exceed delivery.transaction_max_ms and split it across Kafka transactions. After a
// request timeout the relay buffers less, so backpressure then starts at a third of the usual
// bytes, to leave room for the whole next PostgreSQL transaction.
bool KafkaClient::transaction_takes_records() const {
  if (!transactions_.takes_records(now_.mono)) return false;
  const BatchPace& pace = queues().pace();
  const std::int64_t most = pace.open_bytes_max() / (pace.timeouts() > 0 ? 3 : 1);
  return !transactions_.at_boundary() || queues().open_bytes() < most;
}

void KafkaClient::acknowledged(const rd_kafka_message_t& message) {
  queues().acknowledged(message, now_.mono);
  link_.note_acknowledgement();
  producer_->stall.note_progress();
}

Result<> KafkaClient::drive() {
  drive_pool();
  link_.drive(handle(), now_.mono);
  poll_credentials();
  topics_.drive(now_, link_.connected());
  if (usable() && producer_->stall.check_due(now_.mono)) watch_stall();
  if (usable()) {
    auto refreshed = producer_->refresh.drive(topics_, queues(), link_.connected(),
                                              producer_->stall.stalled(), now_.mono);
    if (!refreshed) lose(std::move(refreshed).error());
  }
  if (topics_.failure()) return fail(*topics_.failure());
  if (auto refused = link_.refused(milliseconds(settings_.login_patience_ms), now_.mono)) {
    return fail(std::move(*refused));
  }
  return {};
}

void KafkaClient::drive_pool() {
  if (!usable() || producer_->reports) return;
  const std::size_t wanted = now_.mono < one_producer_until_ ? 1 : queues().producers_wanted();
  if (wanted == 1 && pool().numbers() == 1) return;
  const std::size_t before = pool().in_use();
  const Result<> driven = producer_->pool->drive(
      {wanted, topics_.topics_used(), topics_.partitions_used()}, [this] { return pool_recipe(); },
      now_.mono);
  if (!driven) warn_of_pool(driven.error());
  if (pool().in_use() != before) {
    for_each_producer([this](rd_kafka_t* client) { producer_->stall.set_log_level(client); });
  }
}

// Returns the configuration for an additional producer. The password is read again, because it may
// have been rotated since the first producer logged in.
Result<ProducerPool::Recipe> KafkaClient::pool_recipe() const {
  const Result<ProducerSettings> fresh = provider_();
  const bool rotated = fresh && credentials_.compare(*fresh) == Credentials::Change::password;
  OUTRIDER_TRY(ConfHandle conf, make_conf(rotated ? *fresh : settings_));
  static_cast<void>(StallDiagnosis::configure(conf.get()));
  return ProducerPool::Recipe{std::move(conf), settings_.oauth};
}

void KafkaClient::watch_stall() {
  StallDiagnosis& stall = producer_->stall;
  const std::optional<BatchInFlight> oldest = oldest_in_flight();
  stall.watch(oldest, now_.mono);
  for_each_producer([&stall](rd_kafka_t* client) { stall.set_log_level(client); });
  if (!oldest) return;
  const TopicLimits* limits = topics_.limits(oldest->topic);
  if (stall.stranded(producer_->refresh.answer_since(now_.mono - kRecentMetadata),
                     limits == nullptr ? std::nullopt : limits->in_sync_min, now_.mono)) {
    one_producer_until_ = now_.mono + kOneProducerFor;
    lose({ErrorKind::transient,
          "an additional Kafka producer does not reach the leader of " +
              quoted_topic(oldest->topic) + stall.connection_note(now_.mono),
          "if the brokers limit connections, lower kafka.producers_max", ""});
  }
}

void KafkaClient::send_batches() {
  if (!usable()) return;
  queues().pace().set_transaction_filling(transactions_.filling());
  const ErrorHandle failure = queues().send_batches(now_.mono);
  if (failure == nullptr) return;
  // Treat a failure to send queued records as transient, because it cannot be traced to an outbox
  // row here. The rows are replayed, and a permanent error recurs in produce(), which knows the
  // row.
  Error error = kafka_error(rd_kafka_error_code(failure.get()), "cannot send queued records");
  error.kind = ErrorKind::transient;
  if (!note_aborted_transaction()) lose_unless_fatal(std::move(error));
}

// Fails the producer and reduces the batch size if a batch keeps timing out. librdkafka would retry
// the same batch forever, and only a new producer can send a smaller one.
void KafkaClient::shrink_if_timing_out() {
  if (!usable() || !producer_->stall.keeps_timing_out()) return;
  const std::int64_t bytes = queues().in_flight_bytes();
  const milliseconds timeout(get_number(rd_kafka_conf(handle()), "socket.timeout.ms"));
  const bool can_wait_longer = request_timeout(settings_, BatchPace::kTimeoutsCounted) > timeout;
  if (bytes < kSlowBytesLeast || !(queues().divisible() || can_wait_longer)) return;
  queues().pace().timed_out(bytes, now_.mono);
  lose({ErrorKind::transient,
        fmt::format("Kafka is reachable, but requests with {} bytes of records keep timing out "
                    "after {} ms (socket.timeout.ms)",
                    bytes, timeout.count()),
        "no event is lost, and they are sent again in smaller batches; look for a slow link or a "
        "quota",
        rd_kafka_err2name(RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT)});
}

// Picks up a rotated password or certificate while disconnected. A new password is set on the
// running producer, which keeps its records.
void KafkaClient::poll_credentials() {
  if (!usable() || now_.mono < poll_credentials_at_ || !link_.trouble(now_.mono)) return;
  poll_credentials_at_ = now_.mono + kCredentialInterval;
  Result<ProducerSettings> fresh = provider_();
  // Ignore invalid settings for now: a credential rotation may be half done.
  if (!fresh || !check_producer_settings(*fresh)) return;
  const Credentials::Change change = credentials_.compare(*fresh);
  if (change == Credentials::Change::none) {
    // Reload the OAuth token, in case there is a newer one than the broker has rejected.
    if (!fresh->oauth.read) return;
    for_each_producer(
        [&](rd_kafka_t* client) { static_cast<void>(give_oauth_token(client, fresh->oauth)); });
    return;
  }
  const auto user = fresh->properties.find("sasl.username");
  const auto password = fresh->properties.find("sasl.password");
  if (change == Credentials::Change::password && user != fresh->properties.end() &&
      password != fresh->properties.end()) {
    bool taken = true;
    for_each_producer([&](rd_kafka_t* client) {
      const ErrorHandle refused(
          rd_kafka_sasl_set_credentials(client, user->second.c_str(), password->second.c_str()));
      taken = taken && refused == nullptr;
    });
    if (taken) {
      use_settings(std::move(*fresh));
      link_.expect_login();
      return;
    }
  }
  if (!can_start(*fresh)) return;
  lose({ErrorKind::transient,
        "the Kafka settings or certificates have changed: a new producer uses them", "", ""});
}

// Tests new settings by creating a throwaway producer. A certificate and its key are not replaced
// atomically, and a mismatch during their rotation must not stop the relay.
bool KafkaClient::can_start(const ProducerSettings& fresh) {
  Result<ConfHandle> conf = make_producer_conf(fresh);
  if (!conf) return false;
  const auto trial = ClientInstance::create(&loop_, std::move(*conf), fresh.oauth);
  if (!trial) link_.warn("login", describe(trial.error()), now_.mono);
  return trial.has_value();
}

EventHandle KafkaClient::serve_event() {
  std::size_t producer = 0;
  EventHandle event = producer_->pool->poll(producer);
  if (event == nullptr) {
    producer_->events_pending = false;
    return nullptr;
  }
  switch (rd_kafka_event_type(event.get())) {
    case RD_KAFKA_EVENT_DR:
      producer_->reports.emplace(std::move(event));
      break;
    case RD_KAFKA_EVENT_ERROR:
      take_error(event.get(), producer);
      break;
    case RD_KAFKA_EVENT_LOG:
      take_log_line(event.get(), producer);
      break;
    case RD_KAFKA_EVENT_STATS:
      take_statistics(event.get(), producer);
      break;
    default:
      const auto question = reinterpret_cast<std::uintptr_t>(rd_kafka_event_opaque(event.get()));
      if (question > kSecondCatalogQuestions) return event;
      if (topics_.take_answer(event.get(), now_)) link_.note_life();
  }
  return nullptr;
}

void KafkaClient::take_log_line(rd_kafka_event_t* event, std::size_t producer) {
  // Log only the first producer's lines; the additional producers would repeat them.
  if (!producer_->stall.take_log_line(event, now_.mono) && producer == 0) {
    link_.take_log_line(event, now_.mono);
  }
  if (producer_->stall.take_repeated_hang_up()) queues().hung_up(now_.mono);
  shrink_if_timing_out();
  if (producer_->forbidden_topic.empty()) producer_->forbidden_topic = forbidden_topic_of(event);
  name_forbidden_topic();
}

// Only errors of the pool's first producer affect the connection status. The exception is a refused
// login of an additional producer that has batches in flight.
void KafkaClient::take_error(rd_kafka_event_t* event, std::size_t producer) {
  const rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  stats_.failed(rd_kafka_err2name(code));
  if (note_fatal_error()) return;
  if (producer == 0) return link_.take_client_error(event, now_.mono);
  const ProducerPool::Failure failure = producer_->pool->note_failure(producer, code, now_.mono);
  if (failure.holds_batches && is_login_failure(code)) {
    link_.take_client_error(event, now_.mono);
  } else if (!failure.ever_served && link_.connected()) {
    warn_of_pool({ErrorKind::transient, rd_kafka_event_error_string(event),
                  "check that the login is still valid and that the brokers allow more "
                  "connections, or lower kafka.producers_max",
                  ""});
  }
}

void KafkaClient::warn_of_pool(const Error& error) {
  link_.warn("pool", "going on with fewer Kafka producers: " + describe(error), now_.mono);
}

void KafkaClient::take_statistics(rd_kafka_event_t* event, std::size_t producer) {
  const char* json = rd_kafka_event_stats(event);
  if (json == nullptr) return;
  if (auto statistics = read_client_statistics(json)) {
    producer_->stall.take_statistics(*statistics, now_.mono);
    if (producer > 0) {
      producer_->pool->take_statistics(producer, std::move(*statistics));
      return;
    }
    pool().add_statistics(*statistics);
    stats_.take(std::move(*statistics), now_.mono);
  }
}

void KafkaClient::release_reports() {
  producer_->reports.reset();
  queues().room_freed();
}

// Unsent records are purged, so that none overtakes the failed one. Records already sent still get
// their delivery reports.
void KafkaClient::lose(Error error) {
  if (producer_->loss) return;
  const milliseconds transaction_timeout(settings_.delivery.transaction_timeout_ms);
  if (transactions_.busy() && now_.mono - transactions_.begun_at() >= transaction_timeout) {
    queues().pace().timed_out(BatchPace::kFirstAllowance, now_.mono);
  }
  producer_->loss = Loss{std::move(error), now_.mono, queues().queued()};
  pool().purge_unsent();
}

std::string KafkaClient::codec_detail(rd_kafka_resp_err_t code) const {
  if (std::ranges::count(kCodecRefusals, code) == 0) return {};
  return "; compression.codec is " + get_property(rd_kafka_conf(handle()), "compression.codec");
}

// Query each producer with rd_kafka_fatal_error(), because a fatal error's event carries only the
// code of the underlying cause.
bool KafkaClient::note_fatal_error() {
  std::array<char, 512> text{};
  rd_kafka_resp_err_t cause = RD_KAFKA_RESP_ERR_NO_ERROR;
  for_each_producer([&](rd_kafka_t* client) {
    if (cause == RD_KAFKA_RESP_ERR_NO_ERROR) {
      cause = rd_kafka_fatal_error(client, text.data(), text.size());
    }
  });
  if (cause == RD_KAFKA_RESP_ERR_NO_ERROR) return false;
  Error error = kafka_error(cause, {});
  error.message = std::string("the Kafka producer cannot go on: ") + text.data();
  // Search the fatal error's text for an unsupported compression codec. If the rejected record was
  // a checkpoint, the producer may fail before we read the delivery report with the error code.
  for (const rd_kafka_resp_err_t code : kCodecRefusals) {
    if (std::string_view(text.data()).find(rd_kafka_err2str(code)) == std::string::npos) continue;
    error.message += codec_detail(code);
    error.hint = kafka_error(code, {}).hint;
  }
  lose(explain_fencing(std::move(error)));
  return true;
}

void KafkaClient::lose_unless_fatal(Error error) {
  if (usable() && !note_fatal_error()) lose(std::move(error));
}

// Marks the producer as failed after a transaction error. Such an error may be caused by a topic's
// ACL, but is never blamed on a single record.
void KafkaClient::lose_transaction(Error error) {
  if (note_fatal_error() || !usable()) return;
  const bool of_topic =
      error.code == rd_kafka_err2name(RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED);
  if (!of_topic && error.kind == ErrorKind::poison) error.kind = ErrorKind::transient;
  lose(std::move(error));
  producer_->loss->of_topic = of_topic;
  name_forbidden_topic();
}

// Adds the topic's name to the authorisation error that aborted a transaction. The name comes from
// a librdkafka log line, which may arrive before or after the abort.
void KafkaClient::name_forbidden_topic() {
  std::optional<Loss>& loss = producer_->loss;
  const std::string& topic = producer_->forbidden_topic;
  if (!loss || !loss->of_topic || !loss->topic.empty() || topic.empty()) return;
  constexpr rd_kafka_resp_err_t kCode = RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
  loss->topic = topic;
  loss->error = topic == settings_.delivery.position_topic
                    ? position_write_error(kCode, topic)
                    : kafka_error(kCode, "cannot send to " + quoted_topic(topic));
}

bool KafkaClient::note_aborted_transaction() {
  if (usable() && transactions_.busy()) {
    if (auto reason = abort_reason(handle())) lose_transaction(std::move(*reason));
  }
  return !usable();
}

// Fails the producer after a success report without an offset. The record stays unacknowledged, so
// it is sent again; an open Kafka transaction is aborted.
void KafkaClient::lose_unknown_outcome(const rd_kafka_message_t& message) {
  Error error = kafka_error(RD_KAFKA_RESP_ERR__INCONSISTENT, {});
  error.message = "a record for " + quoted_topic(topic_of(message)) +
                  " was reported as delivered without an offset: its outcome is unknown";
  stats_.failed(error.code.c_str());
  lose(std::move(error));
}

// Rewrites a fencing error to give its cause: a transaction timeout, or a takeover by another
// relay.
Error KafkaClient::explain_fencing(Error error) const {
  if (error.code != rd_kafka_err2name(RD_KAFKA_RESP_ERR__FENCED)) return error;
  const auto open_for =
      std::chrono::duration_cast<milliseconds>(now_.mono - transactions_.begun_at());
  if (transactions_.busy() && open_for >= milliseconds(settings_.delivery.transaction_timeout_ms)) {
    return Error{ErrorKind::transient,
                 "the broker ended a Kafka transaction that was open for " +
                     std::to_string(open_for.count()) + " ms",
                 "nothing to do: the relay reconnects and resends what was not acknowledged",
                 rd_kafka_err2name(RD_KAFKA_RESP_ERR_INVALID_PRODUCER_EPOCH)};
  }
  error.message = "another relay took over the slot's Kafka transactions: " + error.message;
  return error;
}

bool KafkaClient::has_work() const {
  return producer_ == nullptr || producer_->reports || producer_->events_pending;
}

std::optional<MonoTime> KafkaClient::deadline(bool records_in_flight) const {
  const milliseconds login_timeout(settings_.login_patience_ms);
  auto due = earliest(topics_.deadline(), link_.deadline(login_timeout, now_.mono));
  if (!usable()) return due;
  if (const auto batches = queues().deadline()) due = earliest(due, std::max(*batches, now_.mono));
  due = earliest(due, pool().deadline());
  if (link_.trouble(now_.mono)) due = earliest(due, poll_credentials_at_);
  const bool waiting = records_in_flight || producer_->checkpoint_sent_at;
  return earliest(due, producer_->refresh.deadline(waiting));
}

std::optional<BatchInFlight> KafkaClient::oldest_in_flight() const {
  std::optional<BatchInFlight> oldest = producer_->queues.oldest_in_flight();
  const std::optional<MonoTime> checkpoint = producer_->checkpoint_sent_at;
  if (!checkpoint || (oldest && oldest->since <= *checkpoint)) return oldest;
  return BatchInFlight{settings_.delivery.position_topic, kPositionPartition, *checkpoint};
}

Trouble KafkaClient::stall_reason() const {
  if (!usable()) return {};
  const StallDiagnosis& stall = producer_->stall;
  const std::optional<BatchInFlight> batch = stall.stalled() ? oldest_in_flight() : std::nullopt;
  if (batch && now_.mono - batch->since >= StallDiagnosis::kOverdue) {
    const TopicLimits* limits = topics_.limits(batch->topic);
    return stall.reason(*batch, producer_->refresh.answer_since(batch->since),
                        limits == nullptr ? std::nullopt : limits->in_sync_min, now_.mono);
  }
  if (batch || transactions_.trouble(now_.mono).empty()) return {};
  return stall.silence(RD_KAFKA_RESP_ERR_COORDINATOR_NOT_AVAILABLE,
                       "the transaction coordinator does not complete the commit", now_.mono);
}

Trouble KafkaClient::trouble() const {
  if (start_failure_) return start_failure_;
  if (const Loss* lost = loss()) return lost->error;
  if (Trouble outage = link_.trouble(now_.mono)) return outage;
  if (Trouble topic = topics_.trouble(now_)) return topic;
  if (link_.answered()) return {};
  return transient(std::string("no Kafka broker has answered yet") +
                   (uses_oidc(settings_) ? ", or the OIDC token endpoint has not" : ""));
}

}  // namespace outrider
