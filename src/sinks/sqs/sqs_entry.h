// Converts a record to a SendMessageBatch entry, by the rules in docs/guides/sinks/sqs.md.
//
// Content that SQS cannot carry is encoded reversibly; nothing is truncated. A record can be
// rejected only for its size. These functions do no I/O.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "core/model/kafka_record.h"
#include "sinks/sqs/sqs_target.h"

namespace outrider {

inline constexpr std::size_t kSqsMessageBytesMax = std::size_t{1} << 20U;
inline constexpr std::size_t kSqsAttributesMax = 10;

struct SqsEntry {
  std::string members;  ///< The members of the entry's JSON object, except Id.
  /// The size as SQS counts it: the body, plus each attribute's name, type and value.
  std::size_t size = 0;
};

/// Encodes a record as a batch entry, with `identity` as its deduplication id.
SqsEntry make_sqs_entry(const Record& record, std::string_view identity, const SqsTarget& target);

/// Returns true if the encoded record fits SQS's message size limit. Small records pass without
/// being encoded.
bool fits_sqs(const Record& record, const SqsTarget& target);

}  // namespace outrider
