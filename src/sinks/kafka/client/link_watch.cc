#include "sinks/kafka/client/link_watch.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>

#include "sinks/kafka/client/errors.h"
#include "sinks/kafka/client/metadata_request.h"
#include "sinks/kafka/client/token_failure.h"

namespace outrider {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kLogInterval{30'000};
/// Shorter outages are reconnects: brokers close idle connections.
constexpr milliseconds kOutageGrace{1'000};
/// The first questions to a broker wait for a sign of life, so it is looked for soon, then rarer.
constexpr milliseconds kFirstLook{10};
constexpr milliseconds kLookInterval{1'000};
/// While a token's source is down it is reported at least this often, the library's retries
/// included.
constexpr milliseconds kTokenOutageMemory{90'000};
/// A failure that preceded an outage by more than this is not its cause.
constexpr milliseconds kFailureMemory{35'000};
constexpr char kNoConnection[] = "no connection to Kafka: ";
constexpr int kSyslogError = 3;
constexpr int kSyslogWarning = 4;
constexpr int kSyslogInfo = 6;

LogLevel to_log_level(int syslog_level) {
  if (syslog_level <= kSyslogError) return LogLevel::error;
  if (syslog_level <= kSyslogWarning) return LogLevel::warn;
  return syslog_level <= kSyslogInfo ? LogLevel::info : LogLevel::debug;
}

std::string text_of(const char* text) { return text == nullptr ? "" : text; }

std::string suppressed(std::uint64_t held_back) {
  return held_back == 0 ? "" : "; suppressed=" + std::to_string(held_back);
}

}  // namespace

LinkWatch::LinkWatch(LogFunction log) : log_(std::move(log)), limiter_(kLogInterval) {}

void LinkWatch::reset(MonoTime now) {
  outage_.reset();
  outage_told_ = false;
  login_.reset();
  token_outage_.reset();
  waits_for_token_ = false;
  last_failure_.reset();
  answered_ = false;
  look_soon(now);
}

void LinkWatch::take_client_error(rd_kafka_event_t* event, MonoTime now) {
  take_client_error(rd_kafka_event_error(event), text_of(rd_kafka_event_error_string(event)), now);
}

void LinkWatch::take_client_error(rd_kafka_resp_err_t code, const std::string& text, MonoTime now) {
  Error error = connection_error(code, text);
  if (code != RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
    if (take_token_outage(error, now)) return;
    last_failure_ = Complaint{error, now};
  }
  error.message.insert(0, kNoConnection);
  if (error.kind == ErrorKind::configuration) {
    // The latest cause: a handshake that a restart cut short must not hide a refused password.
    login_ = Complaint{error, login_ ? login_->since : now};
  }
  if (error.kind == ErrorKind::configuration || code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
    if (!outage_) {
      outage_ = Complaint{error, now};
      look_soon(now);
    } else {
      outage_->error = error;
    }
  }
  if (code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) return;  // Told if it lasts: drive().
  warn(error.code, outrider::describe(error), now);
}

// While the source of tokens is down the old token serves. Once that has expired the brokers refuse
// it, which is part of the outage and no wrong setting.
bool LinkWatch::take_token_outage(const Error& error, MonoTime now) {
  if (error.code == kNoTokenCode && error.kind == ErrorKind::transient) {
    token_outage_ = Complaint{error, now};
    warn(error.code, outrider::describe(error), now);
    if (answered_ && !login_ && !outage_) return true;
  } else if (!answered_ || error.code == kNoTokenCode) {
    token_outage_.reset();  // No broker is tried without a token.
    waits_for_token_ = false;
    return false;
  } else if (error.code != rd_kafka_err2name(RD_KAFKA_RESP_ERR__AUTHENTICATION) || !token_outage_ ||
             now - token_outage_->since > kTokenOutageMemory) {
    waits_for_token_ = waits_for_token_ && error.kind == ErrorKind::transient;
    return false;
  }
  waits_for_token_ = true;
  login_.reset();
  if (!outage_) {
    outage_ = Complaint{token_outage_->error, now};
    look_soon(now);
  }
  return true;
}

void LinkWatch::warn(const std::string& key, const std::string& line, MonoTime now) {
  if (const auto held_back = limiter_.pass(key, now)) {
    log_(LogLevel::warn, line + suppressed(*held_back));
  }
}

void LinkWatch::take_log_line(rd_kafka_event_t* event, MonoTime now) {
  const char* facility = nullptr;
  const char* text = nullptr;
  int level = 0;
  if (rd_kafka_event_log(event, &facility, &text, &level) != 0) return;
  const std::string_view name = facility == nullptr ? "" : facility;
  if (name == "FAIL") {
    // Comes as an error event as well, but for a peer that just hangs up.
    last_failure_ = Complaint{connection_error(RD_KAFKA_RESP_ERR__TRANSPORT, text_of(text)), now};
    return;
  }
  // Our own choice is called experimental at each start.
  if (name == "CONFWARN" && text_of(text).find("enable.gapless.guarantee") != std::string::npos) {
    return;
  }
  // Any refused record ends the producer by design, and the relay's own message says what follows.
  if (name == "FATAL" && text_of(text).find(rd_kafka_err2str(
                             RD_KAFKA_RESP_ERR__GAPLESS_GUARANTEE)) != std::string::npos) {
    return;
  }
  if (const auto held_back = limiter_.pass(name, now)) {
    log_(to_log_level(level),
         "librdkafka: " + text_of(facility) + ": " + text_of(text) + suppressed(*held_back));
  }
}

void LinkWatch::note_life() {
  answered_ = ever_answered_ = true;
  waits_for_token_ = false;
  login_.reset();
  if (!outage_) return;
  if (outage_told_) log_(LogLevel::info, "Kafka answers again");
  outage_.reset();
  last_failure_.reset();
  outage_told_ = false;
}

void LinkWatch::note_acknowledgement() {
  acknowledged_ = true;
  if (!answered_ || outage_ || login_) note_life();
}

void LinkWatch::drive(rd_kafka_t* client, MonoTime now) {
  look(client, now);
  // Brokers close idle connections, and the client calls that "all brokers are down".
  if (outage_told_ || !in_outage(now)) return;
  if (const auto held_back = limiter_.pass(outage_->error.code, now)) {
    outage_told_ = true;
    log_(LogLevel::warn, outrider::describe(outage()) + suppressed(*held_back));
  }
}

void LinkWatch::look_soon(MonoTime now) {
  look_delay_ = kFirstLook;
  look_at_ = now + look_delay_;
}

// The library tells of brokers lost, not of brokers back.
void LinkWatch::look(rd_kafka_t* client, MonoTime now) {
  if (now < look_at_ || (answered_ && !outage_)) return;
  look_delay_ = std::clamp(look_delay_ * 3 / 2, kFirstLook, kLookInterval);
  look_at_ = now + look_delay_;
  if (answered_ ? has_connected_broker(client) : cluster_id_of(client).has_value()) {
    note_life();
  } else if (!answered_ && look_delay_ == kLookInterval) {
    // A cluster names no brokers while all of them are fenced. librdkafka drops such a response,
    // and would ask again only after minutes.
    static_cast<void>(fetch_metadata(client, kTopicsInUse, 0));
  }
}

bool LinkWatch::in_outage(MonoTime now) const {
  return outage_ && now - outage_->since >= kOutageGrace;
}

std::optional<Error> LinkWatch::refused(milliseconds patience, MonoTime now) const {
  if (!login_ || acknowledged_ || now - login_->since < patience) return std::nullopt;
  Error error = login_->error;
  error.stops = !ever_answered_;  // A login that has never worked is our own setting.
  return error;
}

Trouble LinkWatch::trouble(MonoTime now) const {
  if (login_) return login_->error;
  return in_outage(now) ? Trouble(outage()) : std::nullopt;
}

// librdkafka's count of the brokers that are down explains nothing, and may even be zero.
Error LinkWatch::outage() const {
  Error error = waits_for_token_ ? token_outage_->error : outage_->error;
  if (waits_for_token_) error.message.insert(0, kNoConnection);
  if (error.code != rd_kafka_err2name(RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN)) return error;
  error = unreachable("Kafka", "", "no broker answers", error);
  error.message = std::string(kNoConnection) + "no broker answers";
  error.hint =
      "start Kafka, or check kafka.bootstrap_servers, security.protocol and the network; the relay "
      "reconnects by itself";
  if (last_failure_ && last_failure_->since + kFailureMemory >= outage_->since) {
    const Error& last = last_failure_->error;
    error.message += "; last: " + last.message;
    if (!last.summary.empty()) error.summary = last.summary;
    const bool answered = last.cause == ErrorCause::tls || last.cause == ErrorCause::login ||
                          last.code == rd_kafka_err2name(RD_KAFKA_RESP_ERR__BAD_MSG);
    if (answered) error.hint = last.hint;
  }
  return error;
}

std::optional<MonoTime> LinkWatch::deadline(milliseconds patience, MonoTime now) const {
  std::optional<MonoTime> due;
  if (!answered_ || outage_) due = look_at_;
  if (outage_ && !in_outage(now)) due = earliest(due, outage_->since + kOutageGrace);
  if (login_ && !acknowledged_) due = earliest(due, login_->since + patience);
  return due;
}

}  // namespace outrider
