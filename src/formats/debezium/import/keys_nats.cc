// Imports the settings of Debezium Server's sink nats-jetstream (NatsJetStreamChangeConsumer),
// which sends neither keys nor tombstones.
#include "formats/debezium/import/import_sink.h"

namespace outrider {
namespace {

KeyVerdict take_create_stream(ImportDraft& /*draft*/, const std::string& value) {
  return {kIgnored, "the relay creates no stream: keep the one that exists, or create it",
          is_true(value)};
}

KeyVerdict refuse_nats_keystore(ImportDraft& /*draft*/, const std::string& /*value*/) {
  return {kRejected,
          "is a Java key store; remove it, and set nats.certificate_file and nats.ca_file to PEM "
          "files"};
}

constexpr std::string_view kNatsStream = "the relay creates no stream";

constexpr KeyRule kNatsKeys[] = {
    hidden_key(secret_key("url", kHonoured, "nats.servers")),
    secret_key("auth.user", kHonoured, "nats.username"),
    hidden_key(secret_key("auth.password", kHonoured, "nats.password")),
    hidden_key(secret_key("auth.jwt", kHonoured, "nats.jwt")),
    hidden_key(secret_key("auth.seed", kHonoured, "nats.seed")),
    custom_key("auth.tls.*", kRejected, "use PEM files", refuse_nats_keystore),
    number_key("async.timeout.ms", kHonoured, "nats.timeout_ms"),
    ignored_key("async.enabled", "keys are sent side by side"),
    ignored_key("sync.*", "an outage is waited out"),
    custom_key("create-stream", kIgnored, kNatsStream, take_create_stream),
    ignored_key("stream-name", kNatsStream),
    ignored_key("subjects", kNatsStream),
    ignored_key("storage", kNatsStream),
    custom_key("*", kIgnored, "is not a key that Debezium Server's sink reads", warn_of_key),
};

}  // namespace

std::span<const KeyRule> nats_keys() { return kNatsKeys; }

void finish_nats(ImportDraft& draft) {
  draft.yaml.set_text("nats.key_header", "", "Debezium Server sends no key");
  draft.yaml.set_plain("nats.tombstones", "false", "nor a record without a value");
}

}  // namespace outrider
