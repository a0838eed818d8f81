#include "sinks/kafka/checkpoints/session.h"

#include <algorithm>
#include <utility>

#include "core/checkpoint/position_record.h"
#include "sinks/kafka/checkpoints/position_topic.h"
#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/transactions/transaction_step.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kInitFirst{2};
constexpr milliseconds kInitMax{100};
constexpr milliseconds kLoadAgainFirst{100};
constexpr milliseconds kLoadAgainMax{2'000};
/// So long a step may take before it is called trouble.
constexpr milliseconds kStepPatience{2'000};
/// Without progress for so long, loading starts over with new connections, and so leaves a frozen
/// or stale broker behind. The timeout doubles, for a link that is merely slow.
constexpr milliseconds kLoadTimeoutFirst{5'000};
constexpr milliseconds kLoadTimeoutMax{40'000};

}  // namespace

Session::Session(EventLoop& loop, std::string writer, LogFunction log)
    : loop_(loop), writer_(std::move(writer)), log_(std::move(log)) {}

void Session::begin(const SlotIdentity& identity, const ProducerSettings& settings,
                    const ClientInstance& client, Now now) {
  client_ = client.client();
  queue_ = client.queue();
  settings_ = settings;
  if (!(identity_ == identity)) stored_.reset();
  identity_ = identity;
  marker_.reset();
  reader_.reset();
  last_trouble_.reset();
  timeout_ = kLoadTimeoutFirst;
  if (!stores()) {
    enter(State::open, now);
    return;
  }
  look_for_topic(now);
}

void Session::look_for_topic(Now now) {
  if (topic_ == nullptr) {
    catalog_.emplace(position_topic_configs(settings_, !topic_seen_), log_,
                     kSecondCatalogQuestions);
    catalog_->attach(client_, queue_);
  }
  enter(State::finding_topic, now);
}

void Session::leave_loop() {
  if (marker_) marker_->leave_loop();
  if (reader_) reader_->leave_loop();
}

void Session::cancel() {
  marker_.reset();
  reader_.reset();
  state_ = State::closed;
}

void Session::detach() {
  cancel();
  catalog_.reset();
  topic_ = nullptr;
  client_ = nullptr;
  queue_ = nullptr;
}

void Session::enter(State state, Now now) {
  state_ = state;
  since_ = now.mono;
  due_ = now.mono;
  delay_ = milliseconds(0);
  entered_ = true;
  wait_logged_ = false;
}

Result<> Session::drive(bool connected, Now now) {
  entered_ = false;
  if (catalog_) {
    catalog_->drive(now, connected);
    if (catalog_->failure()) return fail(*catalog_->failure());
  }
  const bool waits = state_ == State::initialising || state_ == State::loading;
  if (waits && !wait_logged_ && now.mono - since_ >= kStepPatience) {
    wait_logged_ = true;
    log_(LogLevel::info, describe(trouble(now)));
  }
  switch (state_) {
    case State::closed:
    case State::open:
      return {};
    case State::finding_topic:
      return find_topic(connected, now);
    case State::initialising:
      return initialise(now);
    case State::loading:
      return load(now);
  }
  return {};
}

Result<> Session::find_topic(bool connected, Now now) {
  Result<rd_kafka_topic_t*> topic =
      catalog_->use(settings_.delivery.position_topic, now, connected);
  if (!topic) return fail(topic_error(std::move(topic).error()));
  if (*topic == nullptr) return {};
  topic_ = *topic;
  topic_seen_ = true;
  OUTRIDER_TRY(judge_topic());
  enter(exactly_once() ? State::initialising : State::loading, now);
  return drive(connected, now);
}

Error Session::topic_error(Error error) {
  if (error.kind == ErrorKind::poison) {
    return {ErrorKind::configuration, std::move(error.message),
            "name the existing topic, or another one, in delivery.position_topic", error.code};
  }
  if (topic_seen_ && error.code == rd_kafka_err2name(RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART)) {
    topic_vanished_ = true;
    error.message = "the position topic \"" + settings_.delivery.position_topic +
                    "\" vanished while the relay ran";
    error.hint =
        "find out who deleted it; a restart recreates it, but cannot check the slot for missed "
        "events";
    return error;
  }
  error.hint = error.code.find("AUTHORIZATION") != std::string::npos
                   ? "grant the relay's Kafka user READ, WRITE, DESCRIBE and CREATE on the topic"
                   : "set kafka.topics.replication_factor as the broker's rules ask";
  error.hint += ", or create it by hand (1 partition, cleanup.policy=compact)";
  if (!exactly_once()) error.hint += ", or set delivery.witness: false";
  return error;
}

// A topic that is not compacted loses positions once they are old, and the session of an idle
// database with them.
Result<> Session::judge_topic() {
  const std::string& name = settings_.delivery.position_topic;
  const TopicLimits* limits = catalog_->limits(name);
  if (limits != nullptr && limits->settings_denied && !std::exchange(topic_told_, true)) {
    log_(LogLevel::warn,
         "it is unknown whether the position topic \"" + name +
             "\" is compacted: grant the relay's Kafka user DESCRIBE_CONFIGS on it");
  }
  if (limits == nullptr || limits->compacts.value_or(true)) return {};
  Error error{ErrorKind::configuration,
              "the position topic \"" + name + "\" is not compacted",
              "set cleanup.policy=compact on topic \"" + name +
                  "\", or name another one in delivery.position_topic",
              {}};
  if (exactly_once()) return fail(std::move(error));
  if (!std::exchange(topic_told_, true)) log_(LogLevel::error, describe(error));
  return {};
}

Result<> Session::initialise(Now now) {
  if (now.mono < due_) return {};
  std::string why;
  Result<bool> done = init_step(client_, why);
  if (!why.empty()) last_trouble_ = transient(why);
  if (!done) return fail(explained(std::move(done).error()));
  if (*done) {
    enter(State::loading, now);
    return load(now);
  }
  delay_ = std::clamp(delay_ * 3 / 2, kInitFirst, kInitMax);
  due_ = now.mono + delay_;
  return {};
}

Error Session::explained(Error error) const {
  if (error.code == rd_kafka_err2name(RD_KAFKA_RESP_ERR_INVALID_TRANSACTION_TIMEOUT)) {
    error.message = "delivery.transaction_timeout_ms " +
                    std::to_string(settings_.delivery.transaction_timeout_ms) +
                    " is above transaction.max.timeout.ms of the brokers (900000 if nobody set it)";
  }
  return error;
}

Result<> Session::load(Now now) {
  if (now.mono < due_) return {};
  Result<bool> done = mark_and_read(now);
  if (done && *done) return take_checkpoint(now);
  if (done) return now.mono - since_ < timeout_ ? Result<>() : time_out(now);
  marker_.reset();
  reader_.reset();
  Error error = std::move(done).error();
  if (error.kind == ErrorKind::configuration) {
    const bool denied = error.code.find("AUTHORIZATION") != std::string::npos;
    if (denied && !exactly_once()) error.hint += ", or set delivery.witness: false";
    return fail(std::move(error));
  }
  error.hint.clear();
  if (describe(error) != describe(last_trouble_)) {
    log_(LogLevel::warn, describe(error) + ": trying again");
  }
  last_trouble_ = std::move(error);
  wait_logged_ = true;
  delay_ = std::clamp(delay_ * 2, kLoadAgainFirst, kLoadAgainMax);
  due_ = now.mono + delay_;
  return {};
}

Result<bool> Session::mark_and_read(Now now) {
  if (marker_ == nullptr && reader_ == nullptr) {
    const std::string key = encode_position_key(marker_identity(identity_), settings_.source_name);
    OUTRIDER_TRY(marker_,
                 PositionWriter::create(&loop_, settings_, key, encode_session_marker(writer_)));
    since_ = now.mono;
  }
  if (marker_ != nullptr) {
    OUTRIDER_TRY(const bool written, marker_->drive());
    if (!written) return false;
    marked_ = true;
    marked_at_ = marker_->offset();
    const PositionRead mode =
        exactly_once() ? PositionRead::committed : PositionRead::committed_if_needed;
    OUTRIDER_TRY(reader_,
                 PositionReader::create(&loop_, settings_,
                                        PositionSearch(identity_, settings_.source_name, writer_),
                                        mode, marked_at_ + 1));
    marker_.reset();
    last_trouble_.reset();
    wait_logged_ = false;
    since_ = now.mono;
  }
  OUTRIDER_TRY(const bool done, reader_->drive());
  if (reader_->take_progress()) since_ = now.mono;
  return done;
}

Result<> Session::take_checkpoint(Now now) {
  const PositionSearch search = reader_->search();
  reader_.reset();
  OUTRIDER_TRY(stored_, search.checkpoint());
  if (search.tenures().foreign_marker() > std::exchange(loaded_at_, marked_at_)) {
    tenures_.supersede();
  }
  tenures_.loaded(stored_, static_cast<std::uint64_t>(marked_at_));
  earlier_copies_ = search.tenures().earlier_copies();
  const std::string topic = "the position topic \"" + settings_.delivery.position_topic + "\"";
  if (search.foreign_records() > 0) {
    log_(LogLevel::warn, std::to_string(search.foreign_records()) + " records of " + topic +
                             " were not written by Outrider");
  }
  if (stored_ && !search.has_own()) {
    log_(LogLevel::info, "source.name \"" + settings_.source_name +
                             "\" has no checkpoint yet: continuing from this server's unnamed one");
  } else if (const auto other = search.has_own() ? std::nullopt : search.other_name()) {
    log_(LogLevel::warn, topic + " has a checkpoint of this slot under source.name \"" + *other +
                             "\", which is not used: unless that is a clone's, restore the name");
  }
  if (std::exchange(topic_vanished_, false) && !stored_) {
    log_(LogLevel::warn, topic +
                             " is back without this slot's checkpoint: the slot is not "
                             "checked, and rows that were in flight may be repeated");
  }
  last_trouble_.reset();
  enter(State::open, now);
  return {};
}

// The topic is looked for again too: a client of one that is not there says nothing.
Result<> Session::time_out(Now now) {
  const std::optional<Error> refused =
      marker_ ? marker_->connection_error() : reader_->connection_error();
  last_trouble_.reset();
  last_trouble_ = trouble(now);
  marker_.reset();
  reader_.reset();
  if (refused && refused->kind == ErrorKind::configuration) return fail(*refused);
  log_(LogLevel::warn, describe(last_trouble_) + "; trying again after " +
                           std::to_string(timeout_.count() / 1'000) + " s without progress");
  timeout_ = std::min(timeout_ * 2, kLoadTimeoutMax);
  topic_ = nullptr;
  look_for_topic(now);
  return {};
}

bool Session::take_answer(rd_kafka_event_t* event, Now now) {
  return catalog_ && catalog_->take_answer(event, now);
}

Trouble Session::trouble(Now now) const {
  if (state_ == State::closed || state_ == State::open) return {};
  if (last_trouble_) return last_trouble_;
  const Trouble topic = state_ == State::finding_topic ? catalog_->trouble(now) : Trouble();
  return topic ? topic : transient(present_step(now));
}

std::string Session::present_step(Now now) const {
  const std::string topic = "topic \"" + settings_.delivery.position_topic + "\"";
  std::string reading = "reading the stored position from " + topic;
  if (now.mono - since_ < kStepPatience) return reading;
  if (state_ == State::initialising) return "waiting for the transaction coordinator";
  if (reader_ != nullptr) return reading + ": " + reader_->wait_reason();
  if (marker_ == nullptr) return reading;
  return reading + ": " +
         (marker_->connection_error() ? marker_->connection_error()->message
                                      : "its leader does not acknowledge a write");
}

std::optional<MonoTime> Session::deadline() const {
  const std::optional<MonoTime> due = catalog_ ? catalog_->deadline() : std::nullopt;
  if (state_ == State::loading && (marker_ || (reader_ && !reader_->has_more()))) {
    return earliest(due, since_ + (wait_logged_ ? timeout_ : kStepPatience));
  }
  const bool waits = (state_ == State::finding_topic && entered_) ||
                     state_ == State::initialising || state_ == State::loading;
  return waits ? earliest(due, due_) : due;
}

}  // namespace outrider
