// What an answer of SQS means, for a whole request and for each entry of a batch.
//
// Any bytes are valid input. An entry is stored only if the answer says so of it, once. Of an error
// only the code is kept: SQS's texts may quote a session token or a part of the message. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "outrider/ports/sink.h"
#include "sinks/sqs/sqs_target.h"

namespace outrider {

struct SqsReply {
  long status = 0;         ///< 0: there was no answer.
  std::string body;        ///< Without an answer, why.
  bool untrusted = false;  ///< The server's certificate was not accepted.
  bool timed_out = false;
};

struct SqsFault {
  enum class Kind : std::uint8_t {
    entry_failed,  ///< On SQS's side, or the answer leaves the entry out.
    unavailable,
    throttled,
    expired,  ///< The credentials.
    login,
    not_subscribed,  ///< The account may not use SQS, or not in this region.
    untrusted,
    not_sqs,
    missing_queue,
    forbidden,
    encryption,  ///< The queue's KMS key cannot be used.
    bad_request,
    bad_message,
    too_large,
  };

  /// It is neither a queue's nor a message's.
  bool concerns_all() const {
    return kind == Kind::unavailable || kind == Kind::throttled || refuses_login() ||
           kind == Kind::untrusted || kind == Kind::not_sqs;
  }
  bool refuses_login() const {
    return kind == Kind::expired || kind == Kind::login || kind == Kind::not_subscribed;
  }
  /// These two are for a batch without entries. Of an answer that is neither, only a real message
  /// can tell what it means.
  bool bars_queue() const { return kind == Kind::missing_queue || kind == Kind::forbidden; }
  bool only_misses_entries() const;

  Kind kind = Kind::unavailable;
  std::string code;
};

/// Nothing: the request was carried out, which says nothing of its entries yet.
std::optional<SqsFault> sqs_request_fault(const SqsReply& reply);

struct SqsBatchAnswer {
  std::optional<SqsFault> fault;  ///< Of the whole request; then it is also each entry's.
  std::vector<std::optional<SqsFault>> entries;  ///< Nothing: stored.
};

/// For a batch whose entries have the ids 0 to `entries` - 1.
SqsBatchAnswer read_sqs_batch_answer(const SqsReply& reply, std::size_t entries);

/// For people and for the core.
Rejection explain_sqs_fault(const SqsFault& fault, const SqsTarget& target,
                            std::string_view queue_url);

}  // namespace outrider
