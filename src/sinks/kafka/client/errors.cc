#include "sinks/kafka/client/errors.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/text.h"
#include "sinks/kafka/client/token_failure.h"

namespace outrider {
namespace {

constexpr ErrorKind kTransient = ErrorKind::transient;
constexpr ErrorKind kConfiguration = ErrorKind::configuration;
constexpr ErrorKind kPoison = ErrorKind::poison;

constexpr const char* kTooLarge =
    "raise message.max.bytes in kafka.properties and max.message.bytes of the topic, or make the "
    "payload smaller";
constexpr const char* kTimestamp =
    "correct the event's time, or set message.timestamp.after.max.ms and "
    "message.timestamp.before.max.ms of the topic";
constexpr const char* kBadRecord =
    "compare the record with the topic's settings (a compacted topic needs a key)";
constexpr const char* kPartitionHint =
    "correct the column that names the partition, or add partitions to the topic";
constexpr const char* kTopicMissing =
    "create the topic, or set kafka.topics.create: true to have it created";
constexpr const char* kTopicName =
    "use a topic name of letters, digits, dot, underscore and hyphen that does not collide with "
    "another one by dot and underscore";
constexpr const char* kTopicAcl =
    "grant the relay's Kafka user WRITE and DESCRIBE on the topic, and CREATE if the relay is to "
    "create it";
constexpr const char* kClusterAcl = "grant the relay's Kafka user IDEMPOTENT_WRITE on the cluster";
constexpr const char* kLogin =
    "check security.protocol, sasl.mechanism, sasl.username and sasl.password in kafka.properties";
constexpr const char* kTls =
    "check security.protocol and the ssl.* files and names in kafka.properties";
constexpr const char* kVersion = "use Apache Kafka 2.0 or newer";
constexpr const char* kCodec = "set compression.codec to one that the broker accepts";
constexpr const char* kFormat =
    "set compression.codec: none in kafka.properties if the broker takes no compressed batches, as "
    "Azure Event Hubs Standard; else use Apache Kafka 2.0 or newer";
constexpr const char* kCreate = "correct kafka.topics, or create the topic by hand";
constexpr const char* kSettings = "correct the named property in kafka.properties";
constexpr const char* kWait = "the relay retries by itself; if this lasts, check the brokers";
constexpr const char* kReplicas =
    "bring the partition's replicas back, or lower min.insync.replicas of the topic";
constexpr const char* kRewind =
    "nothing to do: the relay reconnects and resends what was not acknowledged; duplicates are "
    "possible, except under exactly once";
constexpr const char* kAskBrokers =
    "look for the cause in the log of the partition's leader; no event is lost, and the relay "
    "keeps trying";
constexpr const char* kFenced =
    "find out which other process relays this slot; only one may, and this one has stopped";
constexpr const char* kNetwork =
    "check kafka.bootstrap_servers, security.protocol, the brokers and the network between";

// Sorted by meaning: the record's fault, then settings and grants, then what heals.
constexpr KafkaErrorRow kTable[] = {
    {RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, kPoison, kTooLarge},
    {RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE, kPoison, kTooLarge},
    {RD_KAFKA_RESP_ERR_INVALID_RECORD, kPoison, kBadRecord},
    {RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP, kPoison, kTimestamp},
    // Older brokers say this for a null key in a compacted topic; see send_error().
    {RD_KAFKA_RESP_ERR_INVALID_MSG, kPoison, kBadRecord},
    {RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION, kPoison, kPartitionHint},

    {RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED, kConfiguration, kTopicAcl},
    {RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED, kConfiguration, kClusterAcl},
    {RD_KAFKA_RESP_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, kConfiguration,
     "grant the relay's Kafka user WRITE and DESCRIBE on its transactional id"},
    {RD_KAFKA_RESP_ERR_SASL_AUTHENTICATION_FAILED, kConfiguration, kLogin},
    {RD_KAFKA_RESP_ERR_UNSUPPORTED_SASL_MECHANISM, kConfiguration, kLogin},
    {RD_KAFKA_RESP_ERR_ILLEGAL_SASL_STATE, kConfiguration, kLogin},
    {RD_KAFKA_RESP_ERR_SECURITY_DISABLED, kConfiguration, kLogin},
    {RD_KAFKA_RESP_ERR_UNSUPPORTED_VERSION, kConfiguration, kVersion},
    {RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE, kConfiguration, kVersion},
    {RD_KAFKA_RESP_ERR_UNSUPPORTED_FOR_MESSAGE_FORMAT, kConfiguration, kFormat},
    {RD_KAFKA_RESP_ERR_UNSUPPORTED_COMPRESSION_TYPE, kConfiguration, kCodec},
    {RD_KAFKA_RESP_ERR__BAD_COMPRESSION, kConfiguration, kCodec},
    {RD_KAFKA_RESP_ERR_INVALID_REQUIRED_ACKS, kConfiguration, kSettings},
    {RD_KAFKA_RESP_ERR__INVALID_ARG, kConfiguration, kSettings},
    {RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION, kConfiguration, kTopicName},
    {RD_KAFKA_RESP_ERR_INVALID_PARTITIONS, kConfiguration, kCreate},
    {RD_KAFKA_RESP_ERR_INVALID_REPLICA_ASSIGNMENT, kConfiguration, kCreate},
    {RD_KAFKA_RESP_ERR_INVALID_CONFIG, kConfiguration, kCreate},
    {RD_KAFKA_RESP_ERR_INVALID_REQUEST, kConfiguration, kCreate},

    {RD_KAFKA_RESP_ERR_INVALID_TRANSACTION_TIMEOUT, kConfiguration,
     "lower delivery.transaction_timeout_ms, or raise transaction.max.timeout.ms of the brokers"},
    {RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED, kConfiguration, kTopicAcl},

    // Another producer with our transactional id, so another relay of our slot.
    {RD_KAFKA_RESP_ERR__FENCED, ErrorKind::fatal, kFenced},
    {RD_KAFKA_RESP_ERR_PRODUCER_FENCED, ErrorKind::fatal, kFenced},

    // Of a request; see is_login_failure().
    {RD_KAFKA_RESP_ERR__AUTHENTICATION, kTransient, kLogin},
    {RD_KAFKA_RESP_ERR__SSL, kTransient, kTls},

    // Azure Event Hubs throttles with this code; see also topic_admin_error().
    {RD_KAFKA_RESP_ERR_POLICY_VIOLATION, kTransient,
     "no event is lost, and the relay retries by itself; if this lasts, check the broker's quotas "
     "and policies, such as the throughput units of Azure Event Hubs"},

    // Fewer brokers than replicas: true for a moment while a cluster starts.
    {RD_KAFKA_RESP_ERR_INVALID_REPLICATION_FACTOR, kTransient,
     "lower kafka.topics.replication_factor, or start more brokers"},
    {RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART, kTransient, kTopicMissing},
    {RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC, kTransient, kTopicMissing},
    {RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, kTransient, kReplicas},
    {RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND, kTransient, kReplicas},
    {RD_KAFKA_RESP_ERR__ISR_INSUFF, kTransient, kReplicas},
    {RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_BROKER_NOT_AVAILABLE, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_REPLICA_NOT_AVAILABLE, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_NETWORK_EXCEPTION, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_NOT_CONTROLLER, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_REQUEST_TIMED_OUT, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_THROTTLING_QUOTA_EXCEEDED, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_COORDINATOR_LOAD_IN_PROGRESS, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_COORDINATOR_NOT_AVAILABLE, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_NOT_COORDINATOR, kTransient, kWait},
    {RD_KAFKA_RESP_ERR__QUEUE_FULL, kTransient, kWait},
    {RD_KAFKA_RESP_ERR__TRANSPORT, kTransient, kNetwork},
    {RD_KAFKA_RESP_ERR__BAD_MSG, kTransient,
     "check the port in kafka.bootstrap_servers, and security.protocol in kafka.properties"},
    {RD_KAFKA_RESP_ERR__RESOLVE, kTransient, kNetwork},
    {RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN, kTransient, kNetwork},
    {RD_KAFKA_RESP_ERR__TIMED_OUT, kTransient, kNetwork},
    {RD_KAFKA_RESP_ERR__MSG_TIMED_OUT, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR__PURGE_QUEUE, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR__PURGE_INFLIGHT, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR__GAPLESS_GUARANTEE, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR__INCONSISTENT, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR__FATAL, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR__STATE, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR__DESTROY, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR_DUPLICATE_SEQUENCE_NUMBER, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR_INVALID_PRODUCER_EPOCH, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR_UNKNOWN_PRODUCER_ID, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR_INVALID_PRODUCER_ID_MAPPING, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR_INVALID_TXN_STATE, kTransient, kRewind},
    {RD_KAFKA_RESP_ERR_CONCURRENT_TRANSACTIONS, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_TRANSACTION_COORDINATOR_FENCED, kTransient, kWait},
    {RD_KAFKA_RESP_ERR_OFFSET_OUT_OF_RANGE, kTransient, kWait},
};

/// librdkafka has one code for most of these. The first match wins.
constexpr std::pair<std::string_view, std::string_view> kConnectionFailures[] = {
    {"Connection refused", "connection refused"},
    {"Failed to resolve", "unknown host name"},
    {"No route to host", "no route to the host"},
    {"Network is unreachable", "no route to the host"},
    {"timed out", "no answer"},
    {"Timed out", "no answer"},
    {"SSL handshake failed", "connection closed during the SSL handshake"},
    {"Connection reset", "connection closed"},
    {"Disconnected", "connection closed"},
};

/// What librdkafka says of a connection, apart from the broker's name, which a user has chosen.
struct ConnectionText {
  std::string_view address;
  std::string_view rest;
};

// "[thrd:ssl://k:9093/1]: ssl://k:9093/1: Connect to ipv4#10.0.0.1:9093 failed: …"
ConnectionText split_connection_text(std::string_view text) {
  ConnectionText parts{{}, text};
  for (std::size_t end = 0; (end = parts.rest.find(": ")) < parts.rest.find(' ');) {
    std::string_view name = parts.rest.substr(0, end);
    parts.rest.remove_prefix(end + 2);
    if (name.starts_with("[thrd:") || name.find(':') == name.npos) continue;
    if (const std::size_t scheme = name.find("://"); scheme != name.npos) {
      name.remove_prefix(scheme + 3);
    }
    parts.address = name.substr(0, name.find('/'));
  }
  return parts;
}

/// Drops OpenSSL's source location and error number, which would fill a short status line.
std::string without_openssl_place(std::string text) {
  constexpr std::string_view kLibrary = ":SSL routines:";
  const std::size_t library = text.find(kLibrary);
  if (library == text.npos) return text;
  const std::size_t function_end = text.find(':', library + kLibrary.size());
  if (function_end == text.npos) return text;
  const std::size_t clause = text.rfind(": ", library);
  const std::size_t begin = clause == text.npos ? 0 : clause + 2;
  return text.erase(begin, function_end + 1 - begin);
}

/// Under TLS 1.3 a broker refuses our certificate by an alert behind the handshake, and the library
/// calls that a lost connection. The alerts about certificates and protocols: RFC 8446, 6.2.
bool refuses_certificate(std::string_view text) {
  constexpr std::string_view kAlert = "SSL alert number ";
  constexpr std::array<std::string_view, 12> kRefusals = {"40", "42", "43", "44", "45", "46",
                                                          "47", "48", "49", "70", "71", "116"};
  const std::size_t at = text.find(kAlert);
  if (at == text.npos) return false;
  std::string_view number = text.substr(at + kAlert.size());
  number = number.substr(0, number.find_first_not_of("0123456789"));
  return std::find(kRefusals.begin(), kRefusals.end(), number) != kRefusals.end();
}

/// The peer went away in the middle of a handshake, as a balancer without a backend does.
bool handshake_cut(std::string_view text) {
  constexpr std::array<std::string_view, 5> kCuts = {
      "unexpected eof", "Disconnected", "SSL transport error", "Local: Broker transport failure",
      "Local: Timed out"};
  return std::ranges::any_of(kCuts, [text](auto cut) { return text.find(cut) != text.npos; });
}

bool refuses_login(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR__AUTHENTICATION ||
         code == RD_KAFKA_RESP_ERR_SASL_AUTHENTICATION_FAILED ||
         code == RD_KAFKA_RESP_ERR_UNSUPPORTED_SASL_MECHANISM ||
         code == RD_KAFKA_RESP_ERR_ILLEGAL_SASL_STATE ||
         code == RD_KAFKA_RESP_ERR_SECURITY_DISABLED;
}

/// What the broker's words say beyond a wrong password.
std::string login_hint(std::string_view text) {
  const auto has = [text](std::string_view part) { return text.find(part) != text.npos; };
  const auto too_old = [](const char* first, const char* mechanism) {
    return std::string(kLogin) + "; besides, librdkafka before " + first +
           " cannot log in to Kafka 4 by " + mechanism + " at all, and this is " +
           rd_kafka_version_str() + ": use a release of outrider, which carries a current one";
  };
  // It repeats the client's nonce (its pull request 4895), and Kafka 4 looks.
  if (has("mechanism SCRAM") && rd_kafka_version() < 0x02060100) return too_old("2.6.1", "SCRAM");
  // It takes a request that Kafka 4 has dropped for the sign of GSSAPI.
  if (has("GSSAPI authentication not supported") && rd_kafka_version() < 0x020b0000) {
    return too_old("2.11.0", "Kerberos");
  }
  if (has("invalid_token") || has("insufficient_scope")) {
    return "check the token's issuer, audience and scope against the brokers' settings, and that "
           "its source answers: an expired token is refused too";
  }
  if (has("]: Access denied")) return "allow the relay's AWS identity kafka-cluster:Connect";
  return kLogin;
}

}  // namespace

rd_kafka_resp_err_t connection_error_code(rd_kafka_resp_err_t code, std::string_view text) {
  text = split_connection_text(text).rest;
  if (code == RD_KAFKA_RESP_ERR__TRANSPORT && refuses_certificate(text)) {
    return RD_KAFKA_RESP_ERR__SSL;
  }
  const bool handshake =
      code == RD_KAFKA_RESP_ERR__SSL || code == RD_KAFKA_RESP_ERR__AUTHENTICATION;
  return handshake && handshake_cut(text) ? RD_KAFKA_RESP_ERR__TRANSPORT : code;
}

Error connection_error(rd_kafka_resp_err_t code, std::string_view text) {
  if (std::optional<Error> no_token = unpack_token_failure(text)) return std::move(*no_token);
  code = connection_error_code(code, text);
  Error error = kafka_error(code, {});
  const auto [address, rest] = split_connection_text(text);
  error.message = join({std::string(address), without_openssl_place(std::string(rest))}, ": ");
  if (is_login_failure(code)) error.kind = ErrorKind::configuration;
  if (code == RD_KAFKA_RESP_ERR__SSL) {
    error.summary = "the TLS handshake with Kafka fails";
    return caused_by(ErrorCause::tls, std::move(error));
  }
  if (refuses_login(code)) {
    error.hint = login_hint(text);
    error.summary = "Kafka refuses the relay's login";
    return caused_by(ErrorCause::login, std::move(error));
  }
  if (code == RD_KAFKA_RESP_ERR__BAD_MSG) {
    return unreachable("Kafka", address, "it answers in another protocol", error);
  }
  for (const auto& [theirs, ours] : kConnectionFailures) {
    if (rest.find(theirs) != rest.npos) return unreachable("Kafka", address, ours, error);
  }
  return error;
}

void note_connection_error(rd_kafka_event_t* event, std::optional<Error>& last) {
  const rd_kafka_resp_err_t code = rd_kafka_event_error(event);
  if (code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) return;
  last = connection_error(code, rd_kafka_event_error_string(event));
}

// `… Failed to add partition "orders" [0] to transaction: Broker: Topic authorization failed`
std::string forbidden_topic_of(rd_kafka_event_t* event) {
  const char* facility = nullptr;
  const char* line = nullptr;
  if (rd_kafka_event_log(event, &facility, &line, nullptr) != 0 || line == nullptr) return {};
  constexpr std::string_view kBefore = "Failed to add partition \"";
  std::string_view text = line;
  const std::size_t at = text.find(kBefore);
  if (at == text.npos ||
      !text.ends_with(rd_kafka_err2str(RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED))) {
    return {};
  }
  text.remove_prefix(at + kBefore.size());
  return std::string(text.substr(0, text.find('"')));
}

std::span<const KafkaErrorRow> kafka_error_table() { return kTable; }

const KafkaErrorRow* find_kafka_error(rd_kafka_resp_err_t code) {
  const auto* row =
      std::ranges::find_if(kTable, [code](const KafkaErrorRow& r) { return r.code == code; });
  return row == std::end(kTable) ? nullptr : row;
}

std::string kafka_error_text(rd_kafka_resp_err_t code) {
  return replace_all(replace_all(rd_kafka_err2str(code), "Broker: ", ""), "Local: ", "");
}

Error kafka_error(rd_kafka_resp_err_t code, const std::string& what) {
  Error error;
  error.message = what + ": " + kafka_error_text(code);
  error.side = ErrorSide::sink;
  error.code = rd_kafka_err2name(code);
  const KafkaErrorRow* row = find_kafka_error(code);
  error.kind = row == nullptr ? ErrorKind::transient : row->kind;
  error.hint = row == nullptr ? kRewind : row->hint;
  return error;
}

Error send_error(rd_kafka_resp_err_t code, std::string_view topic, bool has_key) {
  Error error = kafka_error(code, "cannot send to " + quoted_topic(topic));
  if (!is_broker_answer(code)) return error;
  // Only the transaction's coordinator can tell that the producer is fenced.
  const bool is_misjudged =
      error.kind == ErrorKind::fatal || (code == RD_KAFKA_RESP_ERR_INVALID_MSG && has_key);
  if (is_misjudged) error.kind = ErrorKind::transient;
  if (is_misjudged || error.hint == kRewind || error.hint == kCreate) error.hint = kAskBrokers;
  if (code == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) error.hint = kAskBrokers;
  return error;
}

Error topic_admin_error(rd_kafka_resp_err_t code, const std::string& what) {
  Error error = kafka_error(code, what);
  if (refuses_topic_settings(code)) {
    error.kind = ErrorKind::configuration;
    error.hint = kCreate;
  }
  return error;
}

Rejection to_rejection(Error error) {
  const std::string& code = error.code;
  RejectReason reason = RejectReason::other;
  if (code == "MSG_SIZE_TOO_LARGE" || code == "_MSG_SIZE_TOO_LARGE" ||
      code == "RECORD_LIST_TOO_LARGE" || code == "_QUEUE_FULL") {
    reason = RejectReason::too_large;
  } else if (code == "INVALID_TIMESTAMP") {
    reason = RejectReason::bad_timestamp;
  } else if (code.find("AUTHORIZATION") != std::string::npos) {
    reason = RejectReason::not_authorised;
  }
  return Rejection{std::move(error), reason};
}

bool is_login_failure(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR__AUTHENTICATION || code == RD_KAFKA_RESP_ERR__SSL;
}

bool is_broker_answer(rd_kafka_resp_err_t code) {
  return code > RD_KAFKA_RESP_ERR__END && code != RD_KAFKA_RESP_ERR_NO_ERROR;
}

bool is_purge(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR__PURGE_QUEUE || code == RD_KAFKA_RESP_ERR__PURGE_INFLIGHT;
}

bool is_too_large(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE ||
         code == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE;
}

bool refuses_topic_settings(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR_POLICY_VIOLATION || code == RD_KAFKA_RESP_ERR_INVALID_CONFIG;
}

bool is_missing_topic(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART ||
         code == RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC;
}

}  // namespace outrider
