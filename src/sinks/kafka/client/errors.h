// What a librdkafka error means for the relay: one table from code to kind and hint.
//
// A code without a row is transient: the outcome is unknown, so the record is sent again by another
// producer, and never becomes a dead letter.
#pragma once

#include <librdkafka/rdkafka.h>

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "core/ports/sink.h"

namespace outrider {

struct KafkaErrorRow {
  rd_kafka_resp_err_t code;
  ErrorKind kind;
  const char* hint;  ///< One sentence, never empty.
};

/// Every row, for the test that walks the table.
std::span<const KafkaErrorRow> kafka_error_table();

/// The row of a code, nullptr if it has none.
const KafkaErrorRow* find_kafka_error(rd_kafka_resp_err_t code);

/// librdkafka's text for the code, without its label "Broker:" or "Local:".
std::string kafka_error_text(rd_kafka_resp_err_t code);

/// "what: librdkafka's text", with the kind, the hint and the name of the code.
Error kafka_error(rd_kafka_resp_err_t code, const std::string& what);

/// As kafka_error(), for a record that was not stored, with a hint for an error that lasts. A
/// corrupt message is the record's own fault only if it lacks a key.
Error send_error(rd_kafka_resp_err_t code, std::string_view topic, bool has_key);

/// As kafka_error(), for a request that creates a topic or reads its settings. There a policy's
/// refusal is final, while a write gets the same code from a broker that throttles.
Error topic_admin_error(rd_kafka_resp_err_t code, const std::string& what);

/// What a failed connection really was. librdkafka calls a handshake that was merely closed a TLS
/// or login error, and a refused certificate a lost connection.
rd_kafka_resp_err_t connection_error_code(rd_kafka_resp_err_t code, std::string_view text);

/// What an error event about a connection or its login means; the message is its cause alone.
Error connection_error(rd_kafka_resp_err_t code, std::string_view text);

/// Keeps an error event in `last`, unless it only repeats that no broker is connected.
void note_connection_error(rd_kafka_event_t* event, std::optional<Error>& last);

/// The topic that a log event says was not let into a transaction for want of a grant, or nothing.
/// The client's error about that transaction names none.
std::string forbidden_topic_of(rd_kafka_event_t* event);

inline std::string quoted_topic(std::string_view name) {
  return "topic \"" + std::string(name) + "\"";
}

/// The error as the core takes it: with the reason that its code stands for.
Rejection to_rejection(Error error);

/// A connection was refused its login. A request that fails by it, as one does that waits behind
/// the renewal of a login, says nothing about its record or topic: only connection_error() calls it
/// a wrong setting.
bool is_login_failure(rd_kafka_resp_err_t code);

/// The error is from a broker's response, and not from the client library.
bool is_broker_answer(rd_kafka_resp_err_t code);

/// The record left the client because another one failed or a purge was asked for: never a cause.
bool is_purge(rd_kafka_resp_err_t code);

/// A batch or a record was refused for its size.
bool is_too_large(rd_kafka_resp_err_t code);

/// The broker would create the topic, but perhaps not with these settings.
bool refuses_topic_settings(rd_kafka_resp_err_t code);

/// The broker or the client says that the topic does not exist.
bool is_missing_topic(rd_kafka_resp_err_t code);

}  // namespace outrider
