#include "sinks/sqs/sqs_answer.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/json.h"
#include "base/parse_number.h"
#include "base/text.h"

namespace outrider {
namespace {

using FaultKind = SqsFault::Kind;

struct CodeMeaning {
  std::string_view part;
  FaultKind kind;
};

// SQS error codes have several spellings (AccessDenied, AccessDeniedException,
// KMS.AccessDeniedException), so they are matched by a lower-case substring. The first match wins.
constexpr CodeMeaning kCodeMeanings[] = {
    {"throttl", FaultKind::throttled},
    {"requestlimitexceeded", FaultKind::throttled},
    {"overlimit", FaultKind::throttled},
    {"kms", FaultKind::encryption},
    {"internal", FaultKind::unavailable},
    {"unavailable", FaultKind::unavailable},
    {"requesttimeout", FaultKind::unavailable},
    {"expired", FaultKind::expired},
    {"signature", FaultKind::login},
    {"clienttokenid", FaultKind::login},
    {"unrecognizedclient", FaultKind::login},
    {"authenticationtoken", FaultKind::login},
    {"invalidsecurity", FaultKind::login},
    {"accesskey", FaultKind::login},
    {"authfailure", FaultKind::login},
    {"optinrequired", FaultKind::not_subscribed},
    {"subscriptionrequired", FaultKind::not_subscribed},
    {"queuedoesnotexist", FaultKind::missing_queue},
    {"nonexistentqueue", FaultKind::missing_queue},
    {"invalidaddress", FaultKind::missing_queue},
    {"accessdenied", FaultKind::forbidden},
    {"notauthorized", FaultKind::forbidden},
    {"toolong", FaultKind::too_large},
    {"invalidmessagecontents", FaultKind::bad_message},
};

/// Strips the namespace from an error type such as "com.amazonaws.sqs#QueueDoesNotExist". Returns
/// an empty string if the rest does not look like an error code.
std::string plain_code(const std::string& type) {
  constexpr std::size_t kCodeMax = 80;
  std::string code = type.substr(type.rfind('#') + 1);
  return code.size() <= kCodeMax && is_alnum_or(code, "._-") ? code : std::string();
}

FaultKind meaning_of(const std::string& code, const JsonDom& error, FaultKind otherwise) {
  const std::string lower = to_lower(code);
  for (const auto& [part, kind] : kCodeMeanings) {
    if (lower.find(part) != lower.npos) return kind;
  }
  // SQS has no distinct error code for a message above the queue's size limit, so match the text.
  const std::string text = error[error.has("message") ? "message" : "Message"].text();
  const bool too_large = text.find("must be shorter than") != text.npos || text == "MessageTooLong";
  return too_large ? FaultKind::too_large : otherwise;
}

std::optional<SqsFault> request_fault(const SqsReply& reply, const JsonDom& body) {
  if (reply.status == 0) {
    return SqsFault{reply.untrusted ? FaultKind::untrusted : FaultKind::unavailable, reply.body,
                    reply.network_failure};
  }
  if (reply.status == 200 && body.kind() == JsonKind::object) return std::nullopt;
  std::string code = plain_code(body["__type"].text());
  FaultKind kind = FaultKind::unavailable;
  if (reply.status == 429) {
    kind = FaultKind::throttled;
  } else if (reply.status == 413) {
    kind = FaultKind::too_large;
  } else if (reply.status >= 300 && reply.status < 500 && reply.status != 408) {
    kind = code.empty() ? FaultKind::not_sqs : meaning_of(code, body, FaultKind::bad_request);
  } else if (meaning_of(code, body, kind) == FaultKind::throttled) {
    kind = FaultKind::throttled;
  }
  return SqsFault{kind, code.empty() ? "HTTP " + std::to_string(reply.status) : std::move(code)};
}

SqsFault entry_fault(const JsonDom& failure) {
  std::string code = plain_code(failure["Code"].text());
  const FaultKind kind = meaning_of(
      code, failure,
      failure["SenderFault"].is_true() ? FaultKind::bad_message : FaultKind::entry_failed);
  return {kind == FaultKind::unavailable ? FaultKind::entry_failed : kind, std::move(code)};
}

}  // namespace

// Returns true if a batch was rejected only for being empty. SQS reports that as EmptyBatchRequest,
// and SQS-compatible servers as an invalid parameter.
bool SqsFault::only_misses_entries() const {
  const std::string lower = to_lower(code);
  return std::ranges::any_of(std::array{"empty", "parameter", "validation"},
                             [&](const char* part) { return lower.find(part) != lower.npos; });
}

std::optional<SqsFault> sqs_request_fault(const SqsReply& reply) {
  return request_fault(reply, JsonDom::parse(reply.body).value_or(JsonDom{}));
}

SqsBatchAnswer read_sqs_batch_answer(const SqsReply& reply, std::size_t entries) {
  const JsonDom body = JsonDom::parse(reply.body).value_or(JsonDom{});
  const SqsFault unclear{FaultKind::entry_failed, "no result"};
  SqsBatchAnswer answer{request_fault(reply, body), {}};
  answer.entries.assign(entries, answer.fault.value_or(unclear));
  if (answer.fault) return answer;

  std::vector<bool> named(entries);
  const auto note = [&](const JsonDom& result, std::optional<SqsFault> fault) {
    const std::string id = result["Id"].text();
    const std::size_t index = parse_number<std::size_t>(id).value_or(entries);
    if (index >= entries || id != std::to_string(index)) return;
    if (named[index]) fault = unclear;
    named[index] = true;
    answer.entries[index] = std::move(fault);
  };
  for (const JsonDom& result : body["Successful"].elements()) {
    note(result, result["MessageId"].text().empty() ? std::optional(unclear) : std::nullopt);
  }
  for (const JsonDom& result : body["Failed"].elements()) note(result, entry_fault(result));
  return answer;
}

Rejection explain_sqs_fault(const SqsFault& fault, const SqsTarget& target,
                            std::string_view queue_url) {
  const std::string server = "SQS at \"" + target.endpoint + "\"";
  const std::string queue = "queue \"" + std::string(sqs_queue_name(queue_url)) + "\"";
  const auto error = [&fault](ErrorKind kind, std::string message, std::string hint,
                              RejectReason reason = RejectReason::other) {
    return Rejection{{kind, std::move(message), std::move(hint), fault.code}, reason};
  };
  switch (fault.kind) {
    case FaultKind::entry_failed:
      return error(ErrorKind::transient, queue + " did not confirm a message", {});
    case FaultKind::unavailable:
      break;
    case FaultKind::throttled:
      return error(ErrorKind::transient, "SQS throttles " + queue,
                   "if it lasts, turn on high throughput for the queue or raise the quota");
    case FaultKind::expired:
      return error(ErrorKind::transient, server + " says that the credentials have expired",
                   "use a source that renews them, such as a role, and check this machine's clock");
    case FaultKind::login:
      return error(ErrorKind::configuration, server + " does not accept the credentials",
                   "check the keys, sqs.aws_region and this machine's clock");
    case FaultKind::not_subscribed:
      return error(ErrorKind::configuration, server + " is not enabled for the AWS account",
                   "finish the account's sign-up, and enable region " + target.region + " for it");
    case FaultKind::untrusted:
      return error(ErrorKind::configuration, "the certificate of " + server + " is not trusted",
                   "check the host's name, or name its authority's PEM file in AWS_CA_BUNDLE");
    case FaultKind::not_sqs:
      return error(ErrorKind::configuration, "\"" + target.endpoint + "\" does not answer as SQS",
                   "check sqs.queue_url and sqs.endpoint");
    case FaultKind::missing_queue:
      return error(ErrorKind::configuration, queue + " does not exist",
                   "create it, or correct sqs.queue_url");
    case FaultKind::forbidden:
      return error(ErrorKind::configuration, "not authorised to send to " + queue,
                   "allow the AWS identity sqs:SendMessage on it", RejectReason::not_authorised);
    case FaultKind::encryption:
      return error(ErrorKind::configuration, "the KMS key of " + queue + " cannot be used",
                   "enable the key, and allow kms:GenerateDataKey and kms:Decrypt on it");
    case FaultKind::bad_request:
      return error(ErrorKind::configuration, "SQS refuses the request for " + queue,
                   "check sqs.queue_url and the queue's settings");
    case FaultKind::bad_message:
      return error(ErrorKind::poison, queue + " refuses the message",
                   "correct or discard the event");
    case FaultKind::too_large:
      return error(ErrorKind::poison, "the message is too large for " + queue,
                   "keep body and attributes within the queue's MaximumMessageSize, at most 1 MiB",
                   RejectReason::too_large);
  }
  Error down = transient(server + " is not available",
                         "check the network, sqs.queue_url and sqs.endpoint", fault.code);
  if (fault.network_failure.empty()) return {caused_by(ErrorCause::unreachable, std::move(down))};
  const std::string_view endpoint = target.endpoint;
  return {unreachable("SQS", endpoint.substr(endpoint.find('/') + 2), fault.network_failure,
                      std::move(down))};
}

}  // namespace outrider
