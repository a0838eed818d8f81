// What a dead letter records about the rejection that caused it.
//
// A row's first failure and a failed retry are worded alike. Thread: any. Pure.
#pragma once

#include <string>

#include "core/ports/dead_letter_store.h"
#include "core/ports/sink.h"
#include "core/relay/outlet.h"

namespace outrider {

inline DeadLetterReason reason_of(const Rejection& error, DeadLetterReason otherwise) {
  if (error.reason == RejectReason::too_large) return DeadLetterReason::too_large;
  if (error.reason == RejectReason::bad_timestamp) return DeadLetterReason::bad_timestamp;
  return otherwise;
}

/// Of a row that has no record.
inline DeadLetterReason reason_of_fault(const OutgoingRow& row) {
  return row.source.undecodable ? DeadLetterReason::undecodable : DeadLetterReason::unroutable;
}

inline DeadLetterReason reason_of_destination(const Rejection& error) {
  return error.reason == RejectReason::not_authorised ? DeadLetterReason::not_authorised
                                                      : DeadLetterReason::topic_missing;
}

inline DeadLetterReason reason_of_refusal(const Rejection& error) {
  return error.kind == ErrorKind::poison ? reason_of(error, DeadLetterReason::refused)
                                         : reason_of_destination(error);
}

inline DeadLetterReason reason_of_refusal(const TurnedDown& report) {
  return report.blame == Blame::postponed ? DeadLetterReason::postponed
                                          : reason_of_refusal(report.error);
}

inline bool is_topic_fault(DeadLetterReason reason) {
  return reason == DeadLetterReason::topic_missing || reason == DeadLetterReason::not_authorised;
}

/// Returns the message for a dead letter. Unlike the error's own, it must not be logged.
inline std::string with_answer(const Rejection& error) {
  return error.answer.empty() ? error.message : error.message + "; its answer: " + error.answer;
}

}  // namespace outrider
