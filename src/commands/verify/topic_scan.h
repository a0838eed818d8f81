// Reads each partition of the given topics up to its high watermark at the start of the scan.
//
// Committed records may lie behind another producer's open transaction, so the scan waits up to
// Options::wait_seconds for it to end. The scan also records signs of retention and compaction:
// nonzero start offsets and offset gaps. It fails if KafkaReader or the visitor fails, or if a
// partition makes no progress.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "commands/verify/kafka_reader.h"
#include "core/model/kafka_record.h"

namespace outrider::verify {

/// Receives each Kafka record. Its string views are valid only during the call.
using RecordVisitor = std::function<Result<>(const KafkaRecord&, RecordPlace)>;

/// Lets a scan begin at the records of the rows that are asked about. A row's time only suggests
/// where its record is, so the rest of a topic is read after all if a row is not found.
struct Shortcut {
  /// For the first topics, the lowest RowFacts::time_ms of their rows. Others are read whole.
  std::vector<std::int64_t> since_ms;
  /// Returns the indexes of the topics that have not yet shown a wanted record.
  std::function<Result<std::set<std::uint32_t>>()> lacking;
};

/// Passes records of `topics`, which must be distinct, to `visit`, each at most once. Returns the
/// topics' states in the same order. The part of a topic that was left out counts as trimmed.
Result<std::vector<TopicState>> scan_topics(const std::vector<std::string>& topics,
                                            const Options& options, KafkaReader& client,
                                            Activity& activity, const RecordVisitor& visit,
                                            const Shortcut& shortcut = {});

/// Rereads the topics that have offset gaps, and keeps only the gaps that transactions do not
/// explain: aborted records and transaction markers skip offsets just as compaction does.
Result<> rule_out_transactions(std::vector<TopicState>& topics, const ProducerSettings& settings,
                               const Options& options, Activity& activity);

}  // namespace outrider::verify
