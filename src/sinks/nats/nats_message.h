// How a record becomes a NATS message, and what a stream's answer means.
//
// The server takes headers and subjects as commands, so nothing from a row may look like one. Pure.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "config/config.h"
#include "sinks/keyed/transport.h"

namespace outrider {

inline constexpr char kNatsSubjectHint[] =
    "use words between single dots, without white space, * or >, and no $ at the start";

/// False also for wildcards, and for the server's own subjects, by which streams are deleted.
bool is_nats_subject(std::string_view subject);

/// Passes each header to `add`. Neither name nor value has a control character.
void nats_headers(const Message& message, const NatsConfig& config,
                  const std::function<void(const std::string&, const std::string&)>& add);

/// Returns nothing for an answer that is not a stream's, since any subscriber may answer.
std::optional<SendOutcome> read_nats_ack(std::string_view body, std::string_view subject);

/// Returns the subject of a call of JetStream's API. An empty `domain` is the server's own.
std::string nats_api_subject(std::string_view domain, std::string_view call);
MessagePtr nats_request(std::string_view subject, std::string_view body = {});
/// Returns the request for the names of the streams that store `subject`.
MessagePtr nats_stream_lookup(std::string_view domain, std::string_view subject);
/// Returns the name in the answer to it, or an empty one if there is no such stream.
Result<std::string> read_nats_stream_name(std::string_view body);
Error no_nats_stream(std::string_view subject);

/// True if the server's notice of a missing permission quotes `subject`. nats.c cuts a long one.
bool nats_denial_names(std::string_view notice, std::string_view subject);

}  // namespace outrider
