// Interprets an SQS response, for the whole request and for each entry of a batch.
//
// Malformed responses are handled safely. An entry counts as stored only if the response lists it
// exactly once, as successful. Only error codes are kept, because SQS's error texts may quote a
// session token or part of the message. These functions do no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/net/http_call.h"
#include "core/ports/sink.h"
#include "sinks/sqs/sqs_target.h"

namespace outrider {

using SqsReply = HttpReply;

struct SqsFault {
  enum class Kind : std::uint8_t {
    entry_failed,  ///< SQS failed internally, or the response omits the entry.
    unavailable,
    throttled,
    expired,  ///< The credentials have expired.
    login,
    not_subscribed,  ///< SQS is not enabled for the AWS account or for this region.
    untrusted,
    not_sqs,
    missing_queue,
    forbidden,
    encryption,  ///< The queue's KMS key cannot be used.
    bad_request,
    bad_message,
    too_large,
  };

  /// Returns true if the error affects the whole sink rather than one queue or message.
  bool concerns_all() const {
    return kind == Kind::unavailable || kind == Kind::throttled || refuses_login() ||
           kind == Kind::untrusted || kind == Kind::not_sqs;
  }
  bool refuses_login() const {
    return kind == Kind::expired || kind == Kind::login || kind == Kind::not_subscribed;
  }
  /// Queues are probed with an empty batch. bars_queue() is true if the queue is missing or access
  /// is denied; only_misses_entries() is true if SQS rejected the batch only for being empty. If
  /// both are false, the probe is inconclusive.
  bool bars_queue() const { return kind == Kind::missing_queue || kind == Kind::forbidden; }
  bool only_misses_entries() const;

  Kind kind = Kind::unavailable;
  std::string code;
  std::string_view network_failure = {};
};

/// Returns the error of the whole request, or nullopt on success. Entries may still have failed.
std::optional<SqsFault> sqs_request_fault(const SqsReply& reply);

struct SqsBatchAnswer {
  /// Set if the whole request failed. Each element of `entries` then holds the same error.
  std::optional<SqsFault> fault;
  /// The error of each batch entry, or nullopt if SQS stored the entry.
  std::vector<std::optional<SqsFault>> entries;
};

/// Parses the response to a batch whose entries have the ids 0 to `entries` - 1.
SqsBatchAnswer read_sqs_batch_answer(const SqsReply& reply, std::size_t entries);

/// Converts the error to a Rejection with a message and a hint.
Rejection explain_sqs_fault(const SqsFault& fault, const SqsTarget& target,
                            std::string_view queue_url);

}  // namespace outrider
