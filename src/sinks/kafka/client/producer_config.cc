#include "sinks/kafka/client/producer_config.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdlib>
#include <initializer_list>
#include <string_view>

#include "base/ca_certificates.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "sinks/kafka/client/client_conf.h"
#include "sinks/kafka/client/metadata_request.h"
#include "sinks/kafka/record_size.h"

namespace outrider {
namespace {

constexpr std::int64_t kMaxInFlightRequests = 5;  // More, and idempotence does not hold.

// A batch at a frozen broker goes to the partition's next leader only after this timeout.
constexpr std::int64_t kSocketTimeoutMs = 15'000;

struct Setting {
  const char* name;
  const char* value;
};

// Set before the operator's own properties, which may change them.
constexpr Setting kDefaults[] = {
    {"client.id", "outrider"},
    {"partitioner", "murmur2_random"},  // The Java client's choice of partition.
    {"message.max.bytes", "1048576"},   // And its largest record, which a stock broker takes.
    {"compression.codec", "lz4"},
    // Or a request waits until the one before it is acknowledged.
    {"socket.nagle.disable", "true"},
    {"max.in.flight.requests.per.connection", "5"},
    // An outage of minutes must not cost another ten seconds after its end. The library asks for a
    // producer id twice a second while it has no connection, and each time the pause begins anew:
    // a shorter first one would be ten attempts a second at a broker that refuses us.
    {"reconnect.backoff.ms", "250"},
    {"reconnect.backoff.max.ms", "1000"},
    {"socket.connection.setup.timeout.ms", "10000"},
    {"socket.keepalive.enable", "true"},
    // How soon the leaders of a topic made a moment ago are looked up again.
    {"topic.metadata.refresh.fast.interval.ms", "100"},
    // Brokers close idle connections; that is no event (field reports of false alarms).
    {"log.connection.close", "false"},
    {"statistics.interval.ms", "5000"},  // For the metrics of client_statistics.h.
};

// Set after the operator's properties: the delivery contract stands on these.
constexpr Setting kContract[] = {
    {"enable.idempotence", "true"},
    {"acks", "all"},
    // A refused batch stops the producer instead of letting later records of a key overtake it.
    {"enable.gapless.guarantee", "true"},
    {"message.timeout.ms", "0"},  // No local expiry: the backlog waits in the WAL.
    // The sink hands over finished batches, so a wait in the client would only delay them.
    {"linger.ms", "0"},
    {"delivery.report.only.error", "false"},
    {"allow.auto.create.topics", "false"},
    {"log.queue", "true"},
};

// For the reader of the position topic, after the operator's properties.
constexpr Setting kReader[] = {
    {"isolation.level", "read_committed"},
    {"enable.partition.eof", "true"},
    {"enable.auto.commit", "false"},
    {"enable.auto.offset.store", "false"},
    {"auto.offset.reset", "earliest"},
    {"allow.auto.create.topics", "false"},
    {"check.crcs", "true"},
    // The end of the topic is told by an answer that brings nothing, and that waits so long.
    {"fetch.wait.max.ms", "5"},
    {"fetch.error.backoff.ms", "50"},
    {"reconnect.backoff.ms", "50"},
    {"reconnect.backoff.max.ms", "1000"},
    {"topic.metadata.refresh.fast.interval.ms", "50"},
    {"log.connection.close", "false"},
    {"statistics.interval.ms", "0"},
    {"log.queue", "true"},
};

// The value is the only one allowed (several with |); an empty one: never.
struct Refusal {
  const char* name;
  const char* allowed;
  const char* reason;
};

constexpr Refusal kRefusals[] = {
    {"acks", "all|-1", "an acknowledgement of fewer replicas can lose acknowledged records"},
    {"request.required.acks", "all|-1",
     "an acknowledgement of fewer replicas can lose acknowledged records"},
    {"enable.idempotence", "true", "without it retries reorder and repeat records"},
    {"enable.gapless.guarantee", "true",
     "without it later records of a key overtake one that was refused"},
    {"delivery.report.only.error", "false",
     "without reports of success no position could ever be confirmed"},
    {"message.timeout.ms", "0", "a record that expires locally would be a gap"},
    {"delivery.timeout.ms", "0", "a record that expires locally would be a gap"},
    {"retries", "2147483647", "a record must be retried until the broker decides"},
    {"message.send.max.retries", "2147483647", "a record must be retried until the broker decides"},
    {"queuing.strategy", "fifo", "any other order breaks the order per key"},
    {"partitioner", "murmur2_random|murmur2|consistent|consistent_random|fnv1a|fnv1a_random",
     "records of one key must go to one partition"},
    {"allow.auto.create.topics", "false", "topics are created by kafka.topics.create"},
    {"log.queue", "true", "log lines come through the relay's loop"},
    {"api.version.request", "true", "idempotence needs the broker's versions"},
    {"transactional.id", "", "it is made from the names of system, database and slot"},
    {"transaction.timeout.ms", "", "set delivery.transaction_timeout_ms instead"},
    {"group.id", "", "the relay consumes in no group"},
    {"isolation.level", "read_committed", "positions are read only when they are committed"},
    {"bootstrap.servers", "", "set kafka.bootstrap_servers instead"},
    {"metadata.broker.list", "", "set kafka.bootstrap_servers instead"},
    {"topic.blacklist", "", "records of such a topic would wait for ever"},
    {"plugin.library.paths", "", "foreign code must not run in the relay"},
    {"interceptors", "", "foreign code must not run in the relay"},
    {"internal.termination.signal", "", "signals belong to the relay's loop"},
    {"enabled_events", "", "events belong to the relay's loop"},
    {"opaque", "", "it belongs to the relay"},
    {"produce.request.max.partitions", "", "the relay merges requests wherever the library can"},
    {"default_topic_conf", "", "set topic properties by their own name"},
    {"msg_order_cmp", "", "any other order breaks the order per key"},
    {"ssl_engine_callback_data", "", "it belongs to the relay"},
};

bool uses_oauth(const ProducerSettings& settings) {
  const auto is_it = [&settings](const char* name) {
    const auto found = settings.properties.find(name);
    return found != settings.properties.end() && found->second == "OAUTHBEARER";
  };
  return is_it("sasl.mechanism") || is_it("sasl.mechanisms");
}

bool contains(std::string_view list, std::string_view value) {
  return !list.empty() && std::ranges::count(split_at(list, '|'), value) > 0;
}

tl::unexpected<Error> refuse(const std::string& name, std::string_view reason) {
  return fail(ErrorKind::configuration,
              "kafka property \"" + name + "\" cannot be set like that: " + std::string(reason),
              "remove \"" + name + "\" from kafka.properties");
}

Result<> check_property(const std::string& name, const std::string& value) {
  const std::string word = to_lower(value);
  // The library takes a topic's properties with this prefix too.
  constexpr std::string_view kTopicPrefix = "topic.";
  const std::string bare = name.starts_with(kTopicPrefix) ? name.substr(kTopicPrefix.size()) : name;
  for (const Refusal& row : kRefusals) {
    if ((name == row.name || bare == row.name) && !contains(row.allowed, word)) {
      return refuse(name, row.reason);
    }
  }
  if (name.starts_with("test.")) return refuse(name, "records would go nowhere");
  if (name.ends_with("_cb")) return refuse(name, "callbacks would run outside the relay's loop");
  if (name == "max.in.flight" || name == "max.in.flight.requests.per.connection") {
    const auto number = parse_number(value);
    if (number && (*number < 1 || *number > kMaxInFlightRequests)) {
      return refuse(name, "only 1 to 5 requests under way keep the order of records");
    }
  }
  if (name == "enable.sasl.oauthbearer.unsecure.jwt" && word == "true") {
    return refuse(name, "a token that the client makes up itself proves nothing");
  }
  return {};
}

Result<> set_all(rd_kafka_conf_t* conf,
                 std::initializer_list<std::pair<const char*, std::int64_t>> settings) {
  for (const auto& [name, value] : settings) {
    OUTRIDER_TRY(set_property(conf, name, std::to_string(value)));
  }
  return {};
}

// The flow gate is the limit, so the client's own queue gets twice its room: records count there
// until their report is taken. The gate may overshoot by one record of any size the client sends.
Result<> set_queue_limits(rd_kafka_conf_t* conf, const ProducerSettings& settings) {
  constexpr std::int64_t kSlackRecords = 1'000;
  constexpr std::int64_t kSlackKbytes = 8 * 1024;
  constexpr std::int64_t kRecordsMax = 10'000'000;
  constexpr std::int64_t kKbytesMax = 2'000'000'000;
  const std::int64_t records =
      std::min(2 * settings.in_flight_records_max + kSlackRecords, kRecordsMax);
  const auto raised = settings.properties.find("message.max.bytes");
  const std::int64_t largest_bytes =
      raised == settings.properties.end() ? 0 : parse_number(raised->second).value_or(0);
  const std::int64_t kbytes = std::min(
      2 * (settings.in_flight_bytes_max / 1024) + largest_bytes / 1024 + kSlackKbytes, kKbytesMax);
  return set_all(
      conf, {{"queue.buffering.max.messages", records}, {"queue.buffering.max.kbytes", kbytes}});
}

// The library refuses a first pause above the longest one, so our default gives way to the user's.
Result<> fit_reconnect_pauses(rd_kafka_conf_t* conf, const ProducerSettings& settings) {
  constexpr char kFirst[] = "reconnect.backoff.ms";
  constexpr char kLongest[] = "reconnect.backoff.max.ms";
  const std::int64_t first = get_number(conf, kFirst);
  const std::int64_t longest = get_number(conf, kLongest);
  if (first <= longest) return {};
  if (!settings.properties.contains(kLongest)) return set_all(conf, {{kLongest, first}});
  if (!settings.properties.contains(kFirst)) return set_all(conf, {{kFirst, longest}});
  return refuse(kFirst, "it is more than reconnect.backoff.max.ms");
}

// When the client's metadata of a topic expires, its records go to a queue that cannot be paused,
// and a batch is cut in two. So metadata.max.age.ms gets the meaning that it has in the Java
// client, a time between refreshes, and the client keeps what it knows for as long as it can.
Result<> keep_metadata_fresh(rd_kafka_conf_t* conf, const ProducerSettings& settings) {
  constexpr char kAge[] = "metadata.max.age.ms";
  constexpr char kInterval[] = "topic.metadata.refresh.interval.ms";
  constexpr std::int64_t kFromAgeMinMs = 1'000;  // The client looked for expired topics so often.
  std::int64_t longest = kMetadataKept.count() / 3;
  if (settings.properties.contains(kAge)) {
    longest = std::clamp(get_number(conf, kAge), kFromAgeMinMs, longest);
  }
  const std::int64_t interval = get_number(conf, kInterval);
  return set_all(conf, {{kInterval, interval > 0 ? std::min(interval, longest) : longest},
                        {kAge, kMetadataKept.count()}});
}

Result<> check_servers(const ProducerSettings& settings) {
  if (!settings.bootstrap_servers.empty()) return {};
  return fail(ErrorKind::configuration, "\"kafka.bootstrap_servers\" is empty",
              "set kafka.bootstrap_servers to host:port of one or more brokers");
}

// libcurl, which fetches the token, ignores SSL_CERT_FILE, and the packages' has no CA file of its
// own. librdkafka before 2.11 lacks the property, and then it is the distribution's libcurl.
void set_token_endpoint_ca(rd_kafka_conf_t* conf, const ProducerSettings& settings) {
  if (!uses_oidc(settings) || settings.properties.contains("https.ca.location") ||
      settings.properties.contains("https.ca.pem")) {
    return;
  }
  const CaCertificates certificates = default_ca_certificates();
  const std::string& path = certificates.file.empty() ? certificates.directory : certificates.file;
  if (!path.empty()) (void)set_property(conf, "https.ca.location", path);
}

// A record may not outlive its transaction. The gapless guarantee means nothing to a producer with
// transactions: a refused batch makes the whole transaction one to be aborted.
Result<> set_transactions(rd_kafka_conf_t* conf, const ProducerSettings& settings,
                          const std::string& transactional_id) {
  const std::string timeout = std::to_string(settings.delivery.transaction_timeout_ms);
  OUTRIDER_TRY(set_property(conf, "transactional.id", transactional_id));
  OUTRIDER_TRY(set_property(conf, "transaction.timeout.ms", timeout));
  return set_property(conf, "message.timeout.ms", timeout);
}

// The library refuses a request timeout above the transaction's.
std::int64_t within_transaction(const ProducerSettings& settings, std::int64_t timeout_ms) {
  return std::clamp<std::int64_t>(settings.delivery.transaction_timeout_ms - 100, 900, timeout_ms);
}

// The kernel would go on sending a request that has timed out. On a slow link it would take the
// place of its own repeat, and might land after it.
int close_discarding(int socket, void* /*opaque*/) {
  int unsent = 0;
  if (ioctl(socket, SIOCOUTQ, &unsent) == 0 && unsent > 0) {
    const linger at_once = {1, 0};
    static_cast<void>(setsockopt(socket, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once)));
  }
  return close(socket);
}

}  // namespace

std::optional<std::chrono::microseconds> linger_of(const ProducerSettings& settings) {
  for (const char* name : {"queue.buffering.max.ms", "linger.ms"}) {
    const auto found = settings.properties.find(name);
    if (found == settings.properties.end()) continue;
    const std::chrono::duration<double, std::milli> time(
        std::strtod(found->second.c_str(), nullptr));
    if (time.count() > 0) return std::chrono::duration_cast<std::chrono::microseconds>(time);
    return std::chrono::microseconds(0);
  }
  return std::nullopt;
}

std::chrono::milliseconds request_timeout(const ProducerSettings& settings, int timeouts) {
  std::int64_t timeout_ms = kSocketTimeoutMs << std::max(timeouts - 1, 0);
  if (settings.delivery.guarantee == Delivery::exactly_once) {
    timeout_ms = within_transaction(settings, timeout_ms);
  }
  const auto own = settings.properties.find("socket.timeout.ms");
  if (own != settings.properties.end()) timeout_ms = parse_number(own->second).value_or(timeout_ms);
  return std::chrono::milliseconds(timeout_ms);
}

bool uses_oidc(const ProducerSettings& settings) {
  const auto method = settings.properties.find("sasl.oauthbearer.method");
  return method != settings.properties.end() && to_lower(method->second) == "oidc";
}

Result<> set_property(rd_kafka_conf_t* conf, const std::string& name, const std::string& value) {
  std::array<char, 512> text{};
  if (rd_kafka_conf_set(conf, name.c_str(), value.c_str(), text.data(), text.size()) ==
      RD_KAFKA_CONF_OK) {
    return {};
  }
  return fail(ErrorKind::configuration,
              "kafka property \"" + name + "\" is not accepted: " + text.data(),
              "correct or remove \"" + name + "\" in kafka.properties");
}

std::string get_property(const rd_kafka_conf_t* conf, const char* name) {
  std::array<char, 512> value{};
  std::size_t size = value.size();
  if (rd_kafka_conf_get(conf, name, value.data(), &size) != RD_KAFKA_CONF_OK) return {};
  return value.data();
}

std::int64_t get_number(const rd_kafka_conf_t* conf, const char* name) {
  return parse_number(get_property(conf, name)).value_or(0);
}

Result<ConfHandle> make_producer_conf(const ProducerSettings& settings,
                                      const std::string& transactional_id) {
  OUTRIDER_TRY(check_servers(settings));
  ConfHandle conf(rd_kafka_conf_new());
  for (const Setting& setting : kDefaults) {
    OUTRIDER_TRY(set_property(conf.get(), setting.name, setting.value));
  }
  const std::int64_t socket_ms =
      transactional_id.empty() ? kSocketTimeoutMs : within_transaction(settings, kSocketTimeoutMs);
  OUTRIDER_TRY(set_all(conf.get(), {{"socket.timeout.ms", socket_ms}}));
  rd_kafka_conf_set_closesocket_cb(conf.get(), close_discarding);
  OUTRIDER_TRY(set_queue_limits(conf.get(), settings));
  OUTRIDER_TRY(check_oauth(settings));
  for (const auto& [name, value] : settings.properties) {
    OUTRIDER_TRY(check_property(name, value));
    OUTRIDER_TRY(set_property(conf.get(), name, value));
  }
  OUTRIDER_TRY(fit_reconnect_pauses(conf.get(), settings));
  OUTRIDER_TRY(keep_metadata_fresh(conf.get(), settings));
  set_token_endpoint_ca(conf.get(), settings);
  for (const Setting& setting : kContract) {
    OUTRIDER_TRY(set_property(conf.get(), setting.name, setting.value));
  }
  OUTRIDER_TRY(set_property(conf.get(), "bootstrap.servers", settings.bootstrap_servers));
  if (!transactional_id.empty()) {
    OUTRIDER_TRY(set_transactions(conf.get(), settings, transactional_id));
  }
  return conf;
}

Result<ConfHandle> make_waiting_conf(const ProducerSettings& settings) {
  OUTRIDER_TRY(ConfHandle conf, make_producer_conf(settings));
  OUTRIDER_TRY(set_property(conf.get(), "enable.gapless.guarantee", "false"));
  OUTRIDER_TRY(set_property(conf.get(), "enable.idempotence", "false"));
  return conf;
}

Result<ConfHandle> make_writer_conf(const ProducerSettings& settings) {
  OUTRIDER_TRY(ConfHandle conf, make_waiting_conf(settings));
  OUTRIDER_TRY(set_property(conf.get(), "compression.codec", "none"));
  OUTRIDER_TRY(set_all(conf.get(), {{"retries", 3}, {"statistics.interval.ms", 0}}));
  return conf;
}

Result<ConfHandle> make_reader_conf(const ProducerSettings& settings) {
  OUTRIDER_TRY(check_servers(settings));
  ConfHandle conf(rd_kafka_conf_new());
  OUTRIDER_TRY(check_oauth(settings));
  OUTRIDER_TRY(set_property(conf.get(), "client.id", "outrider"));
  for (const auto& [name, value] : settings.properties) {
    OUTRIDER_TRY(set_property(conf.get(), name, value));
  }
  set_token_endpoint_ca(conf.get(), settings);
  for (const Setting& setting : kReader) {
    OUTRIDER_TRY(set_property(conf.get(), setting.name, setting.value));
  }
  OUTRIDER_TRY(set_property(conf.get(), "bootstrap.servers", settings.bootstrap_servers));
  return conf;
}

// Where the token of a login by OAUTHBEARER is to come from; librdkafka's own way to fetch one
// (OIDC) is there only if it was built with it (Debian 12's was not).
Result<> check_oauth(const ProducerSettings& settings) {
  const bool oidc = uses_oidc(settings);
  const ConfHandle conf(rd_kafka_conf_new());
  if (oidc && get_property(conf.get(), "builtin.features").find("oidc") == std::string::npos) {
    return fail(
        ErrorKind::configuration,
        std::string("kafka property \"sasl.oauthbearer.method\" cannot be \"oidc\": "
                    "librdkafka ") +
            rd_kafka_version_str() + " of this machine was built without it",
        "use a release of outrider, whose librdkafka has OIDC, or let somebody else fetch the "
        "token and name its file in kafka.oauth.token_file");
  }
  if (uses_oauth(settings) && !oidc && !settings.oauth.read) {
    return fail(ErrorKind::configuration,
                "kafka property \"sasl.mechanism\" is OAUTHBEARER, and there is no token",
                "set sasl.oauthbearer.method: oidc, kafka.aws_iam or kafka.oauth.token_file");
  }
  if (settings.oauth.read && (oidc || !uses_oauth(settings))) {
    return fail(
        ErrorKind::configuration, settings.oauth.option + " is set, and the login does not use it",
        oidc ? "remove " + settings.oauth.option + " or the property sasl.oauthbearer.method"
             : "set sasl.mechanism: OAUTHBEARER in kafka.properties");
  }
  return {};
}

Result<> check_user_property(const std::string& name, const std::string& value) {
  OUTRIDER_TRY(check_property(name, value));
  const ConfHandle conf(rd_kafka_conf_new());
  return set_property(conf.get(), name, value);
}

Result<> check_producer_settings(const ProducerSettings& settings) {
  const bool exactly_once = settings.delivery.guarantee == Delivery::exactly_once;
  OUTRIDER_TRY(const ConfHandle conf, make_producer_conf(settings, exactly_once ? "check" : ""));
  if (!exactly_once && !settings.delivery.witness) return {};
  if (!is_legal_topic(settings.delivery.position_topic)) {
    return fail(ErrorKind::configuration,
                "delivery.position_topic \"" + settings.delivery.position_topic +
                    "\" is not a valid topic name",
                "use a name of at most 249 letters, digits, dots, underscores and hyphens");
  }
  if (exactly_once &&
      settings.delivery.transaction_timeout_ms <= settings.delivery.transaction_max_ms) {
    return fail(ErrorKind::configuration,
                "delivery.transaction_timeout_ms " +
                    std::to_string(settings.delivery.transaction_timeout_ms) +
                    " is not above delivery.transaction_max_ms " +
                    std::to_string(settings.delivery.transaction_max_ms),
                "raise delivery.transaction_timeout_ms, or lower delivery.transaction_max_ms");
  }
  return {};
}

}  // namespace outrider
